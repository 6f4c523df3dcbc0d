/** Reads the mount table of the agent's mount namespace. */

import { readFile, realpath } from 'node:fs/promises';
import { basename, dirname, join } from 'node:path';
import { ifMissing } from '../lib/errors.ts';
import { readPolledFile } from '../lib/polled-file.ts';
import { type MountEntry, mountsIn, unescaped } from './mount-table.ts';

/** Returns the mount points, oldest first. Returns none on systems without /proc. */
export async function mountPoints(): Promise<string[]> {
  // Callers delete directories that have no mounts, so any other error must not look like an empty table.
  return parseMounts(await readPolledFile('/proc/self/mounts').catch(ifMissing('')));
}

/**
 * Returns the mount points in a table in /proc/self/mounts format, decoding octal escapes such as `\040` for
 * a space.
 */
export function parseMounts(table: string): string[] {
  return table
    .split('\n')
    .filter(Boolean)
    .map((line) => unescaped(line.split(' ')[1] ?? ''));
}

export type MountSource = Pick<MountEntry, 'device' | 'root' | 'type'>;

/** Returns what is mounted on `path`, without accessing that file system, whose server may be unresponsive. */
export async function mountAt(path: string): Promise<MountSource | undefined> {
  const real = await withRealParent(path);
  const table = await readFile('/proc/self/mountinfo', 'utf8').catch(ifMissing(''));
  const entry = mountsIn(table).findLast((each) => each.path === real);
  return entry && { device: entry.device, root: entry.root, type: entry.type };
}

/** Resolves the symlinks in all but the last part of a path, as the mount table lists it. */
export async function withRealParent(path: string): Promise<string> {
  return join(await realpath(dirname(path)).catch(() => dirname(path)), basename(path));
}

export interface MountSharing {
  mountPoint: string;
  /** Whether the mount sends mount events to its bind mounts, and receives theirs. */
  isShared: boolean;
  /** Whether the mount receives mount events from another. */
  isSlave: boolean;
}

/** Returns the mount that holds a path without symlinks, given a table in /proc/self/mountinfo format. */
export function mountHolding(path: string, table: string): MountSharing {
  const { path: mountPoint = '/', tags = [] } = entryHolding(path, table) ?? {};
  return { mountPoint, isShared: tags.includes('shared'), isSlave: tags.includes('master') };
}

/** Like `mountHolding`, but returns the mount's options, such as `nosuid`. */
export function mountOptionsOf(path: string, table: string): string[] {
  return entryHolding(path, table)?.options ?? [];
}

function entryHolding(path: string, table: string): MountEntry | undefined {
  return mountsIn(table)
    .filter((each) => `${path}/`.startsWith(join(each.path, '/')))
    .sort((left, right) => left.path.length - right.path.length)
    .at(-1);
}
