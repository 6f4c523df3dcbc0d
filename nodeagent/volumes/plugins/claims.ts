/**
 * The volume types that lead to a PersistentVolume: `persistentVolumeClaim`, `ephemeral` and `persistentVolume`.
 * A PersistentVolume that is a path on this node alone is opened directly. Any other needs the mounter of its type.
 */
import { claimSourceOf } from '../../../api/kinds/tasks/task-claims.ts';
import { applyFsGroup } from '../volume-group.ts';
import { openDirectory, openMounted } from './mount-sources.ts';
import type { InlinePlugin, MountSource, OpenRequest, TaskVolume, VolumePlugin } from './volume-plugin.ts';

const claim: Pick<InlinePlugin, 'toMount' | 'open'> = {
  toMount: ({ record: { task }, spec }) =>
    Object.hasOwn(task.spec.claimVolumes ?? {}, claimSourceOf(task, spec)!.claimName) ? spec : undefined,

  async open(volume, request) {
    const { task } = volume.record;
    const { claimName, readOnly } = claimSourceOf(task, volume.spec)!;
    const path = task.spec.claimPaths?.[claimName];
    if (!volume.mounted && path === undefined)
      throw new Error(
        `cannot mount PersistentVolumeClaim ${JSON.stringify(claimName)}: the API server did not record the volume's path in spec.claimPaths when it bound the task to this node`,
      );
    const opened = await openPersistent(volume, request, { path, appliesFsGroup: !readOnly });
    return { ...opened, readOnly: opened.readOnly || readOnly };
  },
};

export const persistentVolumeClaim: VolumePlugin<'persistentVolumeClaim'> = {
  inline: {
    ...claim,
    needsHostUsers: (volume, { claimVolumes = {} }) =>
      Object.keys(claimVolumes).some((name) => name === volume.persistentVolumeClaim?.claimName),
    acceptsImageFiles: true,
  },
};

export const ephemeral: VolumePlugin<'ephemeral'> = {
  inline: {
    ...claim,
    needsHostUsers: (volume, { claimVolumes = {} }) =>
      Object.keys(claimVolumes).some((name) => name.endsWith(`-${volume.name}`)),
  },
};

export const persistentVolume: VolumePlugin<'persistentVolume'> = {
  inline: {
    toMount: ({ spec }) => spec,
    async open(volume, request) {
      const { name, readOnly } = volume.source;
      const { claims } = volume.node;
      if (!claims) throw new Error('this node does not support persistent volumes');
      const path = volume.mounted ? undefined : await claims.pathOf(name);
      const opened = await openPersistent(volume, request, { path, appliesFsGroup: true });
      return { ...opened, readOnly: opened.readOnly || readOnly };
    },
    needsHostUsers: () => false,
  },
};

/** `path` is set for a node-local volume. Unless the node provisioned it, it must be an allowed host path. */
async function openPersistent(
  volume: TaskVolume,
  request: OpenRequest,
  { path, appliesFsGroup }: { path: string | undefined; appliesFsGroup: boolean },
): Promise<MountSource> {
  const { node, record, mounted } = volume;
  if (mounted || path === undefined) return openMounted(volume, request);
  const directory = await node.claims?.open(path);
  if (directory === undefined) {
    const hostPathType = (await node.claims?.typeOf(path)) ?? 'Directory';
    return openMounted({ ...volume, mounted: { path, hostPathType, readOnly: false } }, request);
  }
  // The volume's files may belong to another group, such as the fsGroup of an earlier task.
  const { fsGroup, fsGroupChangePolicy } = record.task.spec.securityContext ?? {};
  if (fsGroup !== undefined && appliesFsGroup)
    await volume.setUp(() => applyFsGroup(directory, fsGroup, fsGroupChangePolicy));
  return openDirectory(directory, request);
}
