/**
 * Makes the point-in-time copy of one volume: a reflink copy inside the volume's image if it has one with enough
 * free space, and otherwise a full copy on the node's disk.
 *
 * Invariants: a view gets its final name only when it is complete. The view of an encrypted volume is encrypted.
 */

import { randomBytes } from 'node:crypto';
import { existsSync } from 'node:fs';
import { mkdir, rename, statfs } from 'node:fs/promises';
import { join, relative } from 'node:path';
import { localVolumePath, volumeKeyBytes } from '../../../api/kinds/storage/encrypted-volume.ts';
import { diskUsage } from '../../stats/disk-usage.ts';
import { checkSpareBytes, spaceOf } from '../disk-reserve.ts';
import { createEncryptedImage } from '../encrypted-image.ts';
import { bytesPerInode } from '../encrypted-layout.ts';
import { removeFiles } from '../task-directory.ts';
import { dataOfImage, removeImage } from '../volume-image.ts';
import { runConfined } from './confined-script.ts';
import { type CopyMethod, reflinkCopy, twoPassCopy } from './copy-methods.ts';
import { imageRootOf, viewsIn } from './view-places.ts';
import { fitsInVolume } from './view-space.ts';

/** The room in an encrypted view for the lists of files, and for what tasks write during the first pass. */
const viewMargin = { factor: 1.25, bytes: 256 * 2 ** 20 };

export interface ViewOrder {
  rootDirectory: string;
  /** The directory that holds the volume's files. */
  source: string;
  isEncrypted: boolean;
  uid: string;
  /** The name of the view among those of its task. */
  name: string;
  /** Runs the last step of the copy while no task can write to the volume. */
  paused: (work: (signal: AbortSignal) => Promise<void>) => Promise<void>;
  signal: AbortSignal;
}

/** Returns the directory of the view's files. If an earlier agent process has made the view, returns that one. */
export async function makeView(order: ViewOrder): Promise<string> {
  if (order.isEncrypted) return makeEncryptedView(order);
  const { rootDirectory, source, uid, name, signal } = order;
  const viewAt = (place: string): string => join(viewsIn(place), uid, name);
  const image = await imageRootOf(source);
  const made = [rootDirectory, image].find((place) => place && existsSync(viewAt(place)));
  if (made) return join(viewAt(made), 'data');
  if (image && fitsInVolume(await spaceOf(image))) {
    const view = viewAt(image);
    const method = reflinkCopy('data', relative(image, join(partOf(view), 'data')));
    // If the reflink copy fails, for example because very many files make the pause too long, try a two-pass copy.
    const done = await copy(order, { view, method, work: image }).catch(() => signal.throwIfAborted());
    if (done) return done;
  }
  const [needed = 0] = [...(await diskUsage([`${source}/`], signal)).values()].map(
    ({ usedBytes }) => usedBytes,
  );
  await checkSpareBytes(rootDirectory, needed);
  const view = viewAt(rootDirectory);
  return copy(order, { view, method: twoPassCopy, work: partOf(view) });
}

/** Copies the files into an image whose key only the kernel keeps. A view does not outlive a boot, so that suffices. */
async function makeEncryptedView(order: ViewOrder): Promise<string> {
  const { rootDirectory, source, uid, name } = order;
  const path = localVolumePath(join(viewsIn(rootDirectory), uid), name, true);
  const view = join(dataOfImage(path), name);
  if (existsSync(view)) return join(view, 'data');
  const { bsize, blocks, bfree, files, ffree } = await statfs(source);
  const usedBytes = Math.max((blocks - bfree) * bsize, (files - ffree) * bytesPerInode);
  await createEncryptedImage(
    path,
    usedBytes * viewMargin.factor + viewMargin.bytes,
    randomBytes(volumeKeyBytes),
  );
  try {
    return await copy(order, { view, method: twoPassCopy, work: partOf(view) });
  } catch (error) {
    await removeImage(path);
    throw error;
  }
}

const partOf = (view: string): string => `${view}.part`;

async function copy(
  { source, paused, signal }: ViewOrder,
  { view, method, work }: { view: string; method: CopyMethod; work: string },
): Promise<string> {
  const part = partOf(view);
  const root = join(part, 'root');
  await removeFiles(part);
  try {
    // Use mode 0700: the copy may hold a tenant's setuid programs and device files, which node users must not reach.
    await mkdir(root, { recursive: true, mode: 0o700 });
    await runConfined(method.live, { root, source, work, signal });
    await paused((thawed) =>
      runConfined(method.paused, { root, source, work, signal: AbortSignal.any([signal, thawed]) }),
    );
  } catch (error) {
    await removeFiles(part);
    throw error;
  }
  await rename(part, view);
  return join(view, 'data');
}
