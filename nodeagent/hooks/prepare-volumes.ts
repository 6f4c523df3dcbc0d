/**
 * Waits until the plugins have prepared the container's volumes, for example by pulling an image or downloading
 * files. Must run before the volumes hook.
 */
import { messageOf } from '../../lib/errors.ts';
import { storedSourceOf } from '../images/registry/cluster-registry.ts';
import type { PrepareTools, TaskVolume } from '../volumes/plugins/volume-plugin.ts';
import type { Postponement, Start, StartHook } from './hook.ts';
import { imageOwner, loginsOf } from './image.ts';

/** How often a waiting task checks its volumes. This is a fallback, because finished background work wakes the task. */
const checkMs = 10_000;

/** Returns the owner name under which an `image` volume holds its image. The slash avoids clashes with containers. */
export const volumeImageOwner = (uid: string, volume: string): string => imageOwner(uid, `volumes/${volume}`);

export const prepareVolumesHook: StartHook = async (start) => {
  for (const volume of start.volumes.mountedBy(start.container.volumeMounts)) {
    const waiting = await volume.plugin.prepare?.(volume, toolsFor(volume, start));
    if (waiting) return waiting;
  }
  return undefined;
};

function toolsFor({ name, directory }: TaskVolume, start: Start): PrepareTools {
  const { record, images, volumes, wake, onEvent } = start;
  return {
    pullImage: (request) =>
      images.ensure({
        ...request,
        isVolume: true,
        owner: volumeImageOwner(record.uid, name),
        stored: storedSourceOf(record.task, request.image),
        logins: () => loginsOf(start),
        wake,
        onEvent,
      }),
    fill(message, work) {
      try {
        return volumes.fills.fill(directory, work, wake) ? undefined : waitForVolumes(start, message);
      } catch (error) {
        return { reason: 'FailedMount', message: messageOf(error) };
      }
    },
  };
}

/** Postpones the start during background work. If the last attempt failed, its error stays visible meanwhile. */
export function waitForVolumes({ containerRecord: { life }, nowMs }: Start, message: string): Postponement {
  const retryAtMs = nowMs() + checkMs;
  return life.state === 'waiting' && life.reason === 'FailedMount'
    ? { reason: life.reason, message: life.message ?? '', retryAtMs }
    : { reason: 'ContainerCreating', message, retryAtMs };
}
