/**
 * Finds the files of an image whose owner a user namespace cannot map. Archives of npm packages bring such owners
 * into published images. Each image is searched once, and the result is saved beside its files.
 */
import { join } from 'node:path';
import { runCommand } from '../command.ts';
import { readJson, writeStoreFile } from './atomic-file.ts';
import { imageDirectory } from './image-store.ts';

const highestMappedId = 65_535;
const searchTimeoutMs = 600_000;

/** Returns the path of a file whose user or group ID is above 65535, or undefined if the image has none. */
export async function fileWithHighOwner(directory: string, digest: string): Promise<string | undefined> {
  const home = imageDirectory(directory, digest);
  const resultFile = join(home, 'high-owner.json');
  const saved = await readJson<{ path?: string }>(resultFile);
  if (saved) return saved.path;
  const above = `+${highestMappedId}`;
  const test = ['(', '-uid', above, '-o', '-gid', above, ')', '-printf', '/%P', '-quit'];
  const path =
    (await runCommand('find', [join(home, 'rootfs'), ...test], { timeoutMs: searchTimeoutMs })) || undefined;
  // Ignore a failed write, such as on a full disk. The next container start then searches again.
  await writeStoreFile(directory, resultFile, JSON.stringify({ path })).catch(() => {});
  return path;
}
