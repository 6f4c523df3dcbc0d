/** Gives an image that is stored as layers a single directory too, for the uses that cannot mount an overlay. */
import { existsSync } from 'node:fs';
import { join } from 'node:path';
import { KeyedQueue } from '../../../lib/keyed-queue.ts';
import { runStartCommand } from '../../start-command.ts';
import { publishDirectory } from '../atomic-file.ts';
import { requireSpace, timeoutFor } from '../disk-space.ts';
import { imageSizeBytes, inScratch, type ReadyImage } from '../image-store.ts';
import { readableRootfs } from './merged-view.ts';

const copies = new KeyedQueue();

/** Creates `image.rootfs` unless it exists. Throws ApiError InsufficientStorage. */
export function flattenImage(directory: string, image: ReadyImage): Promise<void> {
  const { rootfs, layers, digest } = image;
  return copies.run(rootfs, async () => {
    if (!layers || existsSync(rootfs)) return;
    const bytes = (await imageSizeBytes(directory, digest)) ?? 0;
    await requireSpace(directory, bytes);
    await inScratch(directory, async (scratch) => {
      const staged = join(scratch, 'rootfs');
      const from = await readableRootfs(image);
      await runStartCommand('cp', ['--archive', '--reflink=auto', '--', from, staged], {
        timeoutMs: timeoutFor(bytes),
      });
      await publishDirectory(staged, rootfs, { bytes });
    });
  });
}
