/** Copies the image's files into the empty volumes that the task names. Must run after the volumes hook. */
import { populateAnnotation } from '../../api/kinds/tasks/compose-annotations.ts';
import { messageOf } from '../../lib/errors.ts';
import { followLinks } from '../images/image-files.ts';
import { findPlugin } from '../volumes/plugins/volume-plugins.ts';
import { populateVolume } from '../volumes/populate-volume.ts';
import type { StartHook } from './hook.ts';

export const populateVolumesHook: StartHook = async ({ record, container, root, spec }) => {
  const names = record.task.metadata.annotations?.[populateAnnotation]?.split(',');
  if (!names || root.from !== 'image') return undefined;
  const options = {
    fsGroup: record.task.spec.securityContext?.fsGroup,
    isCancelled: () => record.task.metadata.deletionTimestamp !== undefined,
  };
  for (const { name, mountPath } of container.volumeMounts ?? []) {
    const volume = record.task.spec.volumes?.find((each) => each.name === name);
    if (!findPlugin(volume)?.plugin.acceptsImageFiles) continue;
    const mount = spec.mounts?.find(({ destination }) => destination === mountPath);
    // The agent copies as root, so it must skip hostPath volumes and read-only mounts.
    if (!names.includes(name) || mount?.volume !== 'directory' || mount.readOnly) continue;
    const from = followLinks(root.rootfs, mountPath);
    try {
      if (from !== undefined) await populateVolume(mount.source, from, options);
    } catch (error) {
      const message = `cannot copy the image's ${mountPath} to volume ${name}: ${messageOf(error)}`;
      return { reason: 'FailedMount', message };
    }
  }
  return undefined;
};
