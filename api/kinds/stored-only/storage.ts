/**
 * The CSI kinds (storage.k8s.io/v1). CSI drivers use these objects to publish information about themselves,
 * about nodes and about volumes.
 */
import type { KubeObject } from '../../meta/object-meta.ts';
import { names } from '../names.ts';
import { messageKind } from './message-kind.ts';

export interface CsiNodeDriver {
  name: string;
  nodeID: string;
  topologyKeys?: string[];
  /** How many of the driver's volumes the node can use at once. Unset if there is no limit. */
  allocatable?: { count?: number };
}

export interface CsiNode extends KubeObject {
  spec: { drivers: CsiNodeDriver[] };
}

export const csiNodeKind = messageKind<CsiNode>(names.CSINode, {
  description: 'A CSINode lists the CSI drivers installed on a node.',
  columns: [
    ['Drivers', 'The number of CSI drivers installed on the node.', ({ spec }) => spec.drivers.length],
  ],
});

export interface CsiDriver extends KubeObject {
  spec: {
    attachRequired: boolean;
    podInfoOnMount: boolean;
    storageCapacity: boolean;
    requiresRepublish: boolean;
    seLinuxMount: boolean;
    fsGroupPolicy: 'File' | 'None' | 'ReadWriteOnceWithFSType';
    nodeAllocatableUpdatePeriodSeconds?: number;
    tokenRequests?: { audience: string }[];
    volumeLifecycleModes?: string[];
  };
}

/** The fields of a CSIDriver that Gantry does not implement, and what happens instead. */
const unsupportedDriverFields = {
  tokenRequests: 'the driver gets no service account tokens',
  requiresRepublish: 'nodes publish each volume only once',
  storageCapacity: 'the scheduler does not read CSIStorageCapacity objects',
  seLinuxMount: 'nodes pass no SELinux context in the mount options',
  nodeAllocatableUpdatePeriodSeconds: 'nodes read the volume limit only when the driver registers',
};

export const csiDriverKind = messageKind<CsiDriver>(names.CSIDriver, {
  description: 'A CSIDriver describes the requirements and capabilities of a CSI driver.',
  columns: [
    [
      'AttachRequired',
      'Whether volumes must be attached before they are mounted.',
      ({ spec }) => spec.attachRequired,
    ],
    [
      'PodInfoOnMount',
      'Whether the driver needs pod information when it mounts a volume.',
      ({ spec }) => spec.podInfoOnMount,
    ],
    ['StorageCapacity', 'Whether the driver reports storage capacity.', ({ spec }) => spec.storageCapacity],
    [
      'TokenRequests',
      'The audiences of the service account tokens that the driver needs.',
      ({ spec: { tokenRequests } }) => tokenRequests?.map(({ audience }) => audience).join(',') ?? '<unset>',
    ],
    [
      'RequiresRepublish',
      'Whether the driver needs periodic NodePublishVolume calls to refresh the contents of mounted volumes.',
      ({ spec }) => spec.requiresRepublish,
    ],
    [
      'Modes',
      'The volume lifecycle modes that the driver supports.',
      ({ spec }) => spec.volumeLifecycleModes?.join(',') ?? '<none>',
    ],
  ],
  applyDefaults: ({ spec }) => {
    if (!spec.volumeLifecycleModes?.length) spec.volumeLifecycleModes = ['Persistent'];
  },
  warnings: ({ spec }) =>
    Object.entries(unsupportedDriverFields).flatMap(([field, result]) => {
      const value = spec[field as keyof typeof unsupportedDriverFields];
      const isSet = Array.isArray(value) ? value.length > 0 : Boolean(value);
      return isSet ? [`spec.${field}: is not supported; ${result}`] : [];
    }),
});

export interface VolumeAttachment extends KubeObject {
  spec: { attacher: string; nodeName: string; source: { persistentVolumeName?: string } };
  status?: {
    attached?: boolean;
    /** What the driver's node plugin needs to find the attached volume. CSI calls it the publish context. */
    attachmentMetadata?: Record<string, string>;
    attachError?: { message?: string };
    detachError?: { message?: string };
  };
}

export const volumeAttachmentKind = messageKind<VolumeAttachment>(names.VolumeAttachment, {
  description: 'A VolumeAttachment requests that a driver attach a volume to a node.',
  columns: [
    ['Attacher', 'The driver that attaches the volume.', ({ spec }) => spec.attacher],
    ['PV', 'The PersistentVolume to attach.', ({ spec }) => spec.source.persistentVolumeName],
    ['Node', 'The node to attach the volume to.', ({ spec }) => spec.nodeName],
    ['Attached', 'Whether the volume is attached.', ({ status }) => status?.attached],
  ],
  selectableFields: { 'spec.source.persistentVolumeName': ({ spec }) => spec.source.persistentVolumeName },
});

export const csiStorageCapacityKind = messageKind(names.CSIStorageCapacity, {
  description: 'The storage capacity that a CSI driver has available in a topology segment.',
});

export const volumeAttributesClassKind = messageKind<KubeObject & { driverName: string }>(
  names.VolumeAttributesClass,
  {
    description: 'A set of mutable volume attributes, defined by a CSI driver.',
    columns: [['DriverName', 'The name of the CSI driver.', ({ driverName }) => driverName]],
  },
);
