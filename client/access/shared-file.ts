/** Atomically updates a kubeconfig that other processes may read or write concurrently. */
import { randomBytes } from 'node:crypto';
import { chown, mkdir, readFile, realpath, rm, stat, writeFile } from 'node:fs/promises';
import { dirname } from 'node:path';
import { ifMissing } from '../../lib/errors.ts';
import { renameOver } from '../../lib/platform.ts';
import { decodeText } from '../../lib/text-encoding.ts';
import { withFileLock } from './file-lock.ts';

/**
 * Updates a file while holding kubectl's lock, preserving its mode and owner. `change` receives the current
 * text (empty if the file is missing) and returns the new text, or undefined to leave the file unchanged.
 */
export async function changeFile(path: string, change: (text: string) => string | undefined): Promise<void> {
  const target = await realpath(path).catch(ifMissing(path));
  await mkdir(dirname(target), { recursive: true, mode: 0o700 });
  await withFileLock(target, async () => {
    const text = change(await readFile(target).then(decodeText, ifMissing('')));
    if (text === undefined) return;
    const before = await stat(target).catch(ifMissing(undefined));
    await replaceFile(target, text, before ? before.mode & 0o777 : 0o600, before);
  });
}

/**
 * Replaces a file atomically. The file's owner is set to `owner` only if this process runs as root, because
 * other users cannot change a file's owner.
 */
export async function replaceFile(
  path: string,
  text: string,
  mode: number,
  owner?: { uid: number; gid: number },
): Promise<void> {
  const temporary = `${path}.${randomBytes(4).toString('hex')}.tmp`;
  try {
    await writeFile(temporary, text, { mode, flag: 'wx', flush: true });
    if (owner && process.getuid?.() === 0) await chown(temporary, owner.uid, owner.gid);
    await renameOver(temporary, path);
  } catch (error) {
    await rm(temporary, { force: true });
    throw error;
  }
}
