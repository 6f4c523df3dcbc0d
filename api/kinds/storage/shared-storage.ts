/**
 * The names and stored formats of shared storage, which is a Ceph file system over the nodes' disks
 * (docs/design/0071). Its settings are in a ConfigMap, and its health is on a Lease.
 */
import type { ObjectMeta } from '../../meta/object-meta.ts';
import { systemNamespace } from '../names.ts';
import type { CsiVolumeId } from './csi-volumes.ts';
import type { AccessMode } from './persistent-volume-claim.ts';
import { provisionedByAnnotation } from './volume-names.ts';

/** The provisioner of the replicated storage class `shared`. */
export const sharedProvisioner = 'gantry.dev/shared';
export const sharedClassName = 'shared';
/** The volume type of shared volumes. A node lists it once Ceph is installed there. */
export const sharedVolumeType = 'cephfs';
/** The namespace and name of the ConfigMap, the Secret with the administrator's keys, and the ServiceAccount. */
export const sharedStorage = { namespace: systemNamespace, name: 'shared-storage' } as const;
/** The Lease that the operator renews each time it has examined Ceph. */
export const statusLease = { namespace: systemNamespace, name: 'shared-storage-status' } as const;
/** Annotation on the Lease `shared-storage-status`, set by the shared storage operator. The state of Ceph, as JSON. */
export const statusAnnotation = 'gantry.dev/status';

/** Label on the jobs, tasks and local volumes of shared storage, set by its operator. The object's role. */
export const roleLabel = 'storage.gantry.dev/role';
/** Label on Node, set by administrators. With "false", the node holds no shared data, but can mount it. */
export const storageNodeLabel = 'gantry.dev/shared-storage';
/**
 * Annotation on PersistentVolumeClaim, set by the shared storage operator. The nodes with copies of the claim's
 * data, separated by commas.
 */
export const replicasAnnotation = 'gantry.dev/replicas';
/** The start of the name of the local volume that holds a node's part of the data. */
export const storePrefix = 'shared-storage-';
/** The key of a `cephfs` volume's Secret that overrides the monitors in the volume's spec. */
export const monitorsSecretKey = 'monitors';
/** The key of the client metadata in which a mount tells Ceph the name of its node. */
export const sessionNodeKey = 'gantry_node';

/** The number of copies of each file, and the number of monitors. */
export const copies = 3;

/** A node that runs a Ceph monitor. A monitor's address never changes. */
export interface Monitor {
  id: string;
  node: string;
  address: string;
}

export interface SharedSettings {
  /** The UUID of the Ceph cluster. */
  fsid: string;
  /** How much of its disk a new node contributes, as a quantity. */
  nodeSize: string;
  monitors: Monitor[];
  /** Whether the monitors may form a new, empty Ceph cluster. Permanently false once the cluster has been formed. */
  isNew: boolean;
}

export interface StorageNode {
  name: string;
  /** `Leaving` while Ceph moves the node's data to other nodes, and `Empty` afterwards. */
  state: 'Up' | 'Down' | 'Leaving' | 'Empty';
  sizeBytes: number;
  usedBytes: number;
}

export interface SharedStatus {
  /** Whether all files can be read and written. */
  isAvailable: boolean;
  /** Whether some data has fewer than three copies. */
  isDegraded: boolean;
  /** Whether Ceph is copying data between nodes. */
  isMoving: boolean;
  /** The IDs of the monitors that are in the quorum. */
  quorum: string[];
  nodes: StorageNode[];
  /** The limit for the total size of all shared volumes. */
  capacityBytes: number;
  /** The messages of Ceph's own health checks. */
  warnings: string[];
}

/** How long the operator's report counts as current. */
export const statusLifeMs = 45_000;

export function settingsOf({ data }: { data?: Record<string, string> }): SharedSettings | undefined {
  return data?.['settings'] === undefined ? undefined : JSON.parse(data['settings']);
}

/** Returns the status on the Lease, or undefined if the operator has not reported lately. */
export function currentStatus(
  lease: { metadata: ObjectMeta; spec?: { renewTime?: string } } | undefined,
  nowMs: number,
): SharedStatus | undefined {
  const text = lease?.metadata.annotations?.[statusAnnotation];
  const isRecent = nowMs - Date.parse(lease?.spec?.renewTime ?? '') < statusLifeMs;
  return text !== undefined && isRecent ? JSON.parse(text) : undefined;
}

export function isSharedVolume({ metadata }: { metadata: ObjectMeta }): boolean {
  return metadata.annotations?.[provisionedByAnnotation] === sharedProvisioner;
}

/**
 * Returns the ID under which a shared volume is attached to a node, or undefined if it needs no VolumeAttachment.
 * Only a volume that one node at a time may write to needs one.
 */
export function sharedAttachmentId(volume: {
  metadata: ObjectMeta;
  spec: { accessModes: readonly AccessMode[] };
}): CsiVolumeId | undefined {
  const modes = volume.spec.accessModes;
  const hasOneWriter = !modes.includes('ReadWriteMany') && modes.some((mode) => mode !== 'ReadOnlyMany');
  return isSharedVolume(volume) && hasOneWriter
    ? { driver: sharedProvisioner, volumeHandle: volume.metadata.name }
    : undefined;
}

/** Reports whether a local volume holds a node's part of shared storage. */
export function isSharedStore({ metadata }: { metadata: ObjectMeta }): boolean {
  return metadata.labels?.[roleLabel] !== undefined;
}

export function isExcluded({ metadata }: { metadata: ObjectMeta }): boolean {
  return metadata.labels?.[storageNodeLabel] === 'false';
}
