/**
 * Decides what the agent asks of a driver to mount a volume for a task: the paths, the access mode, the volume
 * context and who applies fsGroup. The results equal the kubelet's. Pure functions.
 */
import type { CSIDriver, PersistentVolume } from '../../../api/kinds/resources.ts';
import {
  type CsiSource,
  type CsiVolumeId,
  csiSourceOf,
  sha256,
} from '../../../api/kinds/storage/csi-volumes.ts';
import type { AccessMode } from '../../../api/kinds/storage/persistent-volume-claim.ts';
import type { VolumeUse } from '../mounter.ts';
import type { CsiAccessMode, NodeCapability, VolumeCapability } from './csi-api.ts';

export interface DriverTraits {
  /** Undefined if the driver has no CSIDriver object. */
  settings: CSIDriver | undefined;
  capabilities: readonly NodeCapability[];
}

export const podsPath = '/var/lib/kubelet/pods';
export const stagingRoot = '/var/lib/kubelet/plugins/kubernetes.io/csi';

export function sourceOf({ volume }: Pick<VolumeUse, 'volume'>): CsiSource {
  return csiSourceOf(volume)!;
}

export function targetPathOf({ task, name, volume, isInline }: VolumeUse): string {
  return `${podsPath}/${task.uid}/volumes/kubernetes.io~csi/${isInline ? name : volume.metadata.name}/mount`;
}

export function stagingPathOf({ driver, volumeHandle }: CsiVolumeId): string {
  return `${stagingRoot}/${driver}/${sha256(volumeHandle)}/globalmount`;
}

/** Returns the path at which the use's volume is staged, or an empty string if it is not. */
export function stagedAt(use: VolumeUse, capabilities: readonly NodeCapability[]): string {
  return !use.isInline && capabilities.includes('STAGE_UNSTAGE_VOLUME') ? stagingPathOf(sourceOf(use)) : '';
}

/** Returns the reason why the driver cannot provide the volume, or undefined if it can. */
export function publishProblem(
  { volume, isInline }: VolumeUse,
  settings: CSIDriver | undefined,
): string | undefined {
  if (volume.spec.volumeMode === 'Block') return 'volumeMode Block is not supported; use Filesystem';
  const mode = isInline ? 'Ephemeral' : 'Persistent';
  if ((settings?.spec.volumeLifecycleModes ?? ['Persistent']).includes(mode)) return undefined;
  return `${isInline ? 'inline' : 'persistent'} volumes need a CSIDriver object that lists ${mode} in spec.volumeLifecycleModes`;
}

export function volumeCapability(
  volume: PersistentVolume,
  capabilities: readonly NodeCapability[],
  group?: number,
): VolumeCapability {
  const { mountOptions = [], accessModes } = volume.spec;
  const countsWriters = capabilities.includes('SINGLE_NODE_MULTI_WRITER');
  const modes: Record<AccessMode, CsiAccessMode> = {
    ReadWriteOnce: countsWriters ? 'SINGLE_NODE_MULTI_WRITER' : 'SINGLE_NODE_WRITER',
    ReadWriteOncePod: countsWriters ? 'SINGLE_NODE_SINGLE_WRITER' : 'SINGLE_NODE_WRITER',
    ReadOnlyMany: 'MULTI_NODE_READER_ONLY',
    ReadWriteMany: 'MULTI_NODE_MULTI_WRITER',
  };
  return {
    mount: {
      fsType: sourceOf({ volume }).fsType ?? '',
      mountFlags: mountOptions,
      volumeMountGroup: capabilities.includes('VOLUME_MOUNT_GROUP') ? String(group ?? '') : '',
    },
    accessMode: { mode: modes[accessModes[0] ?? 'ReadWriteOnce'] },
  };
}

export function isReadOnly(use: VolumeUse): boolean {
  return use.readOnly || sourceOf(use).readOnly === true;
}

/** Returns the volume context of NodePublishVolume. A volume's attributes cannot override the task's identity. */
export function publishedContext(use: VolumeUse, settings: CSIDriver | undefined): Record<string, string> {
  const { task, isInline = false } = use;
  const { volumeAttributes = {} } = sourceOf(use);
  if (!settings?.spec.podInfoOnMount) return volumeAttributes;
  return {
    ...volumeAttributes,
    'csi.storage.k8s.io/pod.name': task.name,
    'csi.storage.k8s.io/pod.namespace': task.namespace,
    'csi.storage.k8s.io/pod.uid': task.uid,
    'csi.storage.k8s.io/serviceAccount.name': task.serviceAccountName ?? 'default',
    'csi.storage.k8s.io/ephemeral': String(isInline),
  };
}

/** Reports whether the agent changes the group of the volume's files to the task's fsGroup. */
export function agentAppliesFsGroup(use: VolumeUse, { settings, capabilities }: DriverTraits): boolean {
  const policy = settings?.spec.fsGroupPolicy ?? 'ReadWriteOnceWithFSType';
  if (isReadOnly(use) || policy === 'None' || capabilities.includes('VOLUME_MOUNT_GROUP')) return false;
  const isSingleNode = use.volume.spec.accessModes.some((mode) => mode.startsWith('ReadWriteOnce'));
  return policy === 'File' || (Boolean(sourceOf(use).fsType) && isSingleNode);
}
