/**
 * `image` volumes: the unpacked files of an image. As in Kubernetes, the reference is resolved once for the task,
 * so all containers and their restarts see the same files.
 */
import { imageAt, type ReadyImage } from '../../images/image-store.ts';
import { flattenImage } from '../../images/layers/flatten.ts';
import { openBelow } from '../safe-path.ts';
import { bindOpened } from './mount-sources.ts';
import type { TaskVolume, VolumePlugin } from './volume-plugin.ts';

export const image: VolumePlugin<'image'> = {
  inline: {
    async prepare(volume, { pullImage }) {
      if (await pulledImage(volume)) return undefined;
      const { name, record, source } = volume;
      const result = await pullImage({ image: source.reference, policy: source.pullPolicy });
      if (result.state === 'waiting') return { ...result, message: `volume ${name}: ${result.message}` };
      record.volumeImages = { ...record.volumeImages, [name]: result.image.digest };
      return undefined;
    },
    async open(volume, request) {
      const pulled = await pulledImage(volume);
      if (!pulled) throw new Error(`volume ${volume.name}: its image is no longer on the node`);
      await flattenImage(volume.node.imageDirectory, pulled);
      return {
        ...(await bindOpened(await openBelow(pulled.rootfs, request.subPath ?? ''), request)),
        readOnly: true,
      };
    },
    needsHostUsers: () => false,
    isAvailable: (node) => node.imageProblem === undefined,
  },
};

async function pulledImage({ name, node, record }: TaskVolume): Promise<ReadyImage | undefined> {
  const digest = record.volumeImages?.[name];
  return digest === undefined ? undefined : imageAt(node.imageDirectory, digest);
}
