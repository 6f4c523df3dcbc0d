/**
 * Atomic writes for the image store's small files and directories. A reader sees either the old or the new
 * content, even after a power failure.
 */
import { randomUUID } from 'node:crypto';
import { existsSync } from 'node:fs';
import { mkdir, rename, writeFile } from 'node:fs/promises';
import { dirname, join } from 'node:path';
import { runStartCommand } from '../start-command.ts';
import { timeoutFor } from './disk-space.ts';

/**
 * Writes a file atomically, by renaming a temporary file. `directory` is the root of the image store. The
 * temporary file is created under that root, so that it is on the same file system as the destination.
 */
export async function writeStoreFile(
  directory: string,
  path: string,
  content: string | Buffer,
): Promise<void> {
  const drafts = join(directory, 'tmp');
  await mkdir(drafts, { recursive: true, mode: 0o755 });
  await mkdir(dirname(path), { recursive: true, mode: 0o755 });
  const draft = join(drafts, `${randomUUID()}.part`);
  await writeFile(draft, content, { mode: 0o600, flush: true });
  await rename(draft, path);
}

/**
 * Renames a directory of `bytes` into the store, after a flush, so that a power failure cannot leave its files empty.
 * A path always has the same content, so it is no error if `isStored` finds that another process was faster.
 */
export async function publishDirectory(
  staged: string,
  path: string,
  { bytes, isStored = async () => existsSync(path) }: { bytes: number; isStored?: () => Promise<unknown> },
): Promise<void> {
  await runStartCommand('sync', ['--file-system', staged], { timeoutMs: timeoutFor(bytes) });
  await rename(staged, path).catch(async (error: unknown) => {
    if (!(await isStored())) throw error;
  });
}
