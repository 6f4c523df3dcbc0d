/**
 * Atomic writes for the image store's small files. A reader sees either the old or the new content, even
 * after a power failure.
 */
import { randomUUID } from 'node:crypto';
import { mkdir, readFile, rename, writeFile } from 'node:fs/promises';
import { dirname, join } from 'node:path';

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

/** Reads a JSON file. Returns undefined if it is missing or invalid. */
export async function readJson<T>(path: string): Promise<T | undefined> {
  try {
    return JSON.parse(await readFile(path, 'utf8'));
  } catch {
    return undefined;
  }
}
