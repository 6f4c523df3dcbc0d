/**
 * Prefers nodes that already have the task's images, so that the task starts sooner (kube-scheduler's
 * ImageLocality). The score grows with the size of those images on the node. It starts to grow at 23 MB,
 * because smaller images are quick to pull, and reaches its maximum at 1 GB per container.
 *
 * Unlike in kube-scheduler, the score does not depend on how many other nodes have the image. If it did,
 * every image pull would change the score.
 */
import { formatMebibytes } from '../../../api/meta/quantity.ts';
import type { Plugin } from '../plugin.ts';

const leastBytes = 23 * 1024 ** 2;
const mostBytesPerContainer = 1000 * 1024 ** 2;

export const imageLocality = {
  name: 'ImageLocality',
  readsNodeFactsOnly: true,

  preScore: ({ images }) => (images.length > 0 ? images : undefined),

  score(images, { size, imageBytes }, scores) {
    for (let slot = 0; slot < size; slot++) scores[slot] = scoreOf(images, imageBytes[slot]);
  },

  explainScore: (images, { imageBytes }, slot) =>
    `this node already has ${formatMebibytes(bytesThere(images, imageBytes[slot]))} of the task's container images`,

  scoreSlot: (images, { imageBytes }, slot) => scoreOf(images, imageBytes[slot]),
} satisfies Plugin<never, readonly string[]>;

function scoreOf(images: readonly string[], there: ReadonlyMap<string, number> | undefined): number {
  const bytes = bytesThere(images, there);
  const most = mostBytesPerContainer * images.length;
  return (100 * (Math.min(Math.max(bytes, leastBytes), most) - leastBytes)) / (most - leastBytes);
}

function bytesThere(images: readonly string[], there: ReadonlyMap<string, number> | undefined): number {
  let bytes = 0;
  for (const image of images) bytes += there?.get(image) ?? 0;
  return bytes;
}
