/**
 * Stores which tasks use which mounted volumes. With these records, a restarted agent mounts and unmounts
 * volumes without the API server.
 *
 *   <root>/volume-uses/<task uid>.<name>.json   one task's use of one volume
 *   <root>/volume-mounts/<volume>/              the volume's mount point
 *
 * Invariant: a mount point is removed only with rmdir, which cannot delete a volume's files.
 */
import { mkdir, readdir, readFile, rename, rm, rmdir, writeFile } from 'node:fs/promises';
import { basename, dirname, join } from 'node:path';
import { ifMissing, undefinedIfCode } from '../../lib/errors.ts';
import type { VolumeUse } from './mounter.ts';
import { unmountAt } from './task-directory.ts';

const usesIn = (rootDirectory: string): string => join(rootDirectory, 'volume-uses');
const mountPointsIn = (rootDirectory: string): string => join(rootDirectory, 'volume-mounts');
const fileOf = (rootDirectory: string, { task, name }: VolumeUse): string =>
  join(usesIn(rootDirectory), `${task.uid}.${name}.json`);

export function mountPointOf(rootDirectory: string, volume: string): string {
  return join(mountPointsIn(rootDirectory), basename(volume));
}

export async function saveUse(rootDirectory: string, use: VolumeUse): Promise<void> {
  const file = fileOf(rootDirectory, use);
  await mkdir(dirname(file), { recursive: true, mode: 0o700 });
  await writeFile(`${file}.tmp`, JSON.stringify(use), { flush: true });
  await rename(`${file}.tmp`, file);
}

export function forgetUse(rootDirectory: string, use: VolumeUse): Promise<void> {
  return rm(fileOf(rootDirectory, use), { force: true });
}

export async function loadUses(rootDirectory: string): Promise<VolumeUse[]> {
  const directory = usesIn(rootDirectory);
  const files = (await entriesOf(directory)).filter((name) => name.endsWith('.json'));
  return Promise.all(files.map(async (name) => JSON.parse(await readFile(join(directory, name), 'utf8'))));
}

export async function createMountPoint(path: string): Promise<void> {
  await mkdir(dirname(path), { recursive: true, mode: 0o711 });
  // Look at the parent, because the path itself may lead to an unresponsive server.
  if (!(await readdir(dirname(path))).includes(basename(path))) await mkdir(path, { mode: 0o700 });
}

/** Unmounts and removes a mount point, so that a mount command that still waits for its server cannot succeed later. */
export async function removeMountPoint(path: string): Promise<void> {
  await unmountAt(path);
  await rmdir(path).catch(undefinedIfCode('ENOENT'));
}

/** Unmounts every volume of a node whose agent and tasks have stopped. */
export async function removeMountPoints(rootDirectory: string): Promise<void> {
  // Leave a non-empty directory. Its files are on the node's own disk, as rmdir fails with EBUSY on a mount point.
  for (const name of await entriesOf(mountPointsIn(rootDirectory)))
    await removeMountPoint(mountPointOf(rootDirectory, name)).catch(undefinedIfCode('ENOTEMPTY'));
}

function entriesOf(directory: string): Promise<string[]> {
  return readdir(directory).catch(ifMissing([]));
}
