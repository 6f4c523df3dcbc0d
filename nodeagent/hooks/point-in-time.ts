/**
 * Mounts a point-in-time copy (a view) in place of each volume that has `pointInTime`. Delays the start of a
 * container that writes to a volume while a view of it is being completed. Must run after the volumes hook.
 */
import { messageOf } from '../../lib/errors.ts';
import type { Postponement, StartHook } from './hook.ts';

const retryMs = 1000;

export const pointInTimeHook: StartHook = async (start) => {
  const { node, record, container, spec, volumes, wake, onEvent } = start;
  const { views } = node;
  const wait = (message: string): Postponement => ({
    reason: 'ContainerCreating',
    message,
    retryAtMs: start.nowMs() + retryMs,
  });
  if (views?.pauses.holdsBack(record))
    return wait('a point-in-time view of a volume of this task is being completed');
  for (const { name, mountPath, subPath, subPathExpr } of container.volumeMounts ?? []) {
    const source = record.task.spec.volumes?.find((volume) => volume.name === name)?.persistentVolume;
    const mount = spec.mounts?.find(({ destination }) => destination === mountPath);
    if (!source?.pointInTime || !mount) continue;
    try {
      if (!views) throw new Error('this node does not use cgroups, so it cannot pause tasks');
      if (subPath ?? subPathExpr) throw new Error('it cannot be mounted with a subPath');
      // Mount the volume separately for the copy, because the container's mount is recreated at each start attempt.
      const open = async (): Promise<string> =>
        (await volumes.mount(`view-${name}`, [{ name, mountPath, readOnly: true }]))[0]!.source;
      const view = views.request({ record, name, volume: source.name, open, wake, onEvent });
      if (!view) return wait(`making a point-in-time view of volume ${source.name}`);
      Object.assign(mount, { source: view.directory ?? mount.source, readOnly: true });
    } catch (error) {
      const message = `no point-in-time view of volume ${source.name}: ${messageOf(error)}`;
      return { reason: 'FailedMount', message };
    }
  }
  return undefined;
};
