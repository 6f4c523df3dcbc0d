/**
 * Pulls the images of the container's `image` volumes. Must run before the volumes hook. As in Kubernetes, each
 * reference is resolved once for the task, so all containers and their restarts see the same files.
 */

import { imageAt } from '../images/image-store.ts';
import { storedSourceOf } from '../images/registry/cluster-registry.ts';
import type { StartHook } from './hook.ts';
import { imageOwner, loginsOf } from './image.ts';

/** No container has such a name, because a DNS label cannot contain a slash. */
export const volumeImageOwner = (uid: string, volume: string): string => imageOwner(uid, `volumes/${volume}`);

export const imageVolumesHook: StartHook = async (start) => {
  const { node, record, container, images, wake, onEvent } = start;
  for (const { name, image } of record.task.spec.volumes ?? []) {
    if (!image || !container.volumeMounts?.some((mount) => mount.name === name)) continue;
    const digest = record.volumeImages?.[name];
    if (digest !== undefined && (await imageAt(node.imageDirectory, digest))) continue;
    const answer = await images.ensure({
      owner: volumeImageOwner(record.uid, name),
      image: image.reference,
      stored: storedSourceOf(record.task, image.reference),
      ...(image.pullPolicy === undefined ? {} : { policy: image.pullPolicy }),
      logins: () => loginsOf(start),
      wake,
      onEvent,
    });
    if (answer.state === 'waiting') return { ...answer, message: `volume ${name}: ${answer.message}` };
    record.volumeImages = { ...record.volumeImages, [name]: answer.image.digest };
  }
  return undefined;
};
