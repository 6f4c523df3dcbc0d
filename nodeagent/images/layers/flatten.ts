/** Gives an image that is stored as layers a single directory too, for the uses that cannot mount an overlay. */
import { existsSync } from 'node:fs';
import { chmod, chown, stat } from 'node:fs/promises';
import { join } from 'node:path';
import { KeyedQueue } from '../../../lib/keyed-queue.ts';
import { runStartCommand } from '../../start-command.ts';
import { publishDirectory } from '../atomic-file.ts';
import { requireSpace, timeoutFor } from '../disk-space.ts';
import { imageSizeBytes, inScratch, type ReadyImage } from '../image-store.ts';
import { type LayerStack, readLayerMeta } from './layer-store.ts';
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
      await describeRoot(directory, layers, staged);
      await publishDirectory(staged, rootfs, { bytes });
    });
  });
}

/** Gives `target` the owner and mode of the image's top directory. An overlay shows those of its last layer instead. */
async function describeRoot(store: string, { directory, ids }: LayerStack, target: string): Promise<void> {
  for (const id of ids.toReversed()) {
    const { uid, gid, mode } = await stat(join(directory, id, 'rootfs'));
    const isDefault = uid === 0 && gid === 0 && (mode & 0o7777) === 0o755;
    if (isDefault && !(await readLayerMeta(store, id))?.hasRoot) continue;
    await chown(target, uid, gid);
    return chmod(target, mode & 0o7777);
  }
}
