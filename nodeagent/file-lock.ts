/**
 * An exclusive lock between processes, in any namespaces. The kernel releases it when its holder exits or is killed.
 * Node.js has no flock(2), so flock(1) locks a descriptor that this process keeps open.
 */
import { type FileHandle, open, rm, stat } from 'node:fs/promises';
import { undefinedIfCode } from '../lib/errors.ts';
import { startInGroup } from '../lib/process-group.ts';
import { toolOptions } from './command.ts';

export type Unlock = () => Promise<void>;

/** Waits for the lock. Throws if the signal aborts first, or if the file cannot be locked. */
export async function lockFile(path: string, signal: AbortSignal): Promise<Unlock> {
  for (;;) {
    const file = await open(path, 'a', 0o600);
    let isHeld = false;
    try {
      await flock(file, signal);
      // A holder deletes the file before it unlocks, and a lock on a deleted file excludes no other process.
      isHeld = (await stat(path).catch(undefinedIfCode('ENOENT')))?.ino === (await file.stat()).ino;
      if (isHeld) return () => rm(path, { force: true }).finally(() => file.close());
    } finally {
      if (!isHeld) await file.close();
    }
  }
}

/** Locks an open file until it is closed. `flags` are those of flock(1). Throws if the lock was not taken. */
export async function flock(
  { fd }: FileHandle,
  signal: AbortSignal,
  flags: readonly string[] = [],
): Promise<void> {
  const { execa } = await import('execa');
  // The types of execa list only the descriptors up to 9, although it passes on any.
  const stdio = ['ignore', 'ignore', 'pipe', fd as 3] as const;
  await startInGroup({ signal }, (group) =>
    execa('flock', [...flags, '3'], { ...toolOptions, ...group, stdio, reject: true }),
  ).child;
}
