/**
 * Finds the files of an image whose owner a user namespace cannot map. Archives of npm packages bring such owners
 * into published images. Each image is searched once, and the result is saved beside its files.
 */
import { join } from 'node:path';
import { readStateSync } from '../../lib/state-file.ts';
import { runCommand } from '../command.ts';
import { writeStoreFile } from './atomic-file.ts';
import { imageAt, imageDirectory, readMeta } from './image-store.ts';
import { readableRootfs } from './layers/merged-view.ts';

const highestMappedId = 65_535;
const searchTimeoutMs = 600_000;

/** Returns the path of a file whose user or group ID is above 65535, or undefined if the image has none. */
export async function fileWithHighOwner(directory: string, digest: string): Promise<string | undefined> {
  const home = imageDirectory(directory, digest);
  const resultFile = join(home, 'high-owner.json');
  const saved = readStateSync<{ path?: string }>(resultFile);
  if (saved) return saved.path;
  if (((await readMeta(directory, digest))?.highestOwner ?? Infinity) <= highestMappedId) return undefined;
  const image = await imageAt(directory, digest);
  const rootfs = image ? await readableRootfs(image) : join(home, 'rootfs');
  const above = `+${highestMappedId}`;
  const test = ['(', '-uid', above, '-o', '-gid', above, ')', '-printf', '/%P', '-quit'];
  const path = (await runCommand('find', [rootfs, ...test], { timeoutMs: searchTimeoutMs })) || undefined;
  // Ignore a failed write, such as on a full disk. The next container start then searches again.
  await writeStoreFile(directory, resultFile, JSON.stringify({ path })).catch(() => {});
  return path;
}
