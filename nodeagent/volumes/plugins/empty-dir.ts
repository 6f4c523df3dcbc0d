/** `emptyDir` volumes: a directory in the task's own directory, or a tmpfs mounted there. */
import { chmod, chown, mkdir } from 'node:fs/promises';
import { sandboxOf } from '../../../api/kinds/tasks/sandboxes.ts';
import { resourceAmounts } from '../../../api/meta/quantity.ts';
import { mountTmpfs } from '../task-directory.ts';
import { allowPropagation, openDirectory } from './mount-sources.ts';
import type { MountSource, OpenRequest, TaskVolume, VolumePlugin } from './volume-plugin.ts';

export const emptyDir: VolumePlugin<'emptyDir'> = {
  inline: {
    open(volume, request) {
      const { medium, sizeLimit = '0' } = volume.source;
      if (medium !== 'Memory') return openTemporary(volume, request);
      const { spec } = volume.record.task;
      const bytes =
        sandboxOf(spec.runtimeHandler)?.memoryVolumeBytes?.(spec, volume.name) ??
        resourceAmounts({ memory: sizeLimit })['memory'] ??
        0;
      return openTemporary(volume, request, bytes > 0 ? [`size=${bytes}`] : []);
    },
    needsHostUsers: () => false,
    diskLimit: ({ medium, sizeLimit = '0' }) => (medium === 'Memory' ? undefined : sizeLimit),
    acceptsImageFiles: true,
  },
};

/** Opens the volume's own directory, which every user may write to. New files in it get the task's fsGroup. */
export async function openTemporary(
  volume: TaskVolume,
  request: OpenRequest,
  tmpfsOptions?: string[],
): Promise<MountSource> {
  const { directory, record } = volume;
  await volume.setUp(async () => {
    await mkdir(directory, { recursive: true, mode: 0o711 });
    if (tmpfsOptions) await mountTmpfs(directory, tmpfsOptions);
    const group = record.task.spec.securityContext?.fsGroup;
    if (group !== undefined) await chown(directory, 0, group);
    await chmod(directory, group === undefined ? 0o777 : 0o2777);
  });
  await allowPropagation(volume, request);
  return openDirectory(directory, request);
}
