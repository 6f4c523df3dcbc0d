/**
 * The CSI kinds (storage.k8s.io/v1). CSI drivers use these objects to publish information about themselves,
 * about nodes and about volumes.
 */
import type { KubeObject } from '../../meta/object-meta.ts';
import { names } from '../names.ts';
import { messageKind } from './message-kind.ts';

interface CsiNode extends KubeObject {
  spec: { drivers: object[] };
}

export const csiNodeKind = messageKind<CsiNode>(names.CSINode, {
  description: 'A CSINode lists the CSI drivers installed on a node.',
  columns: [
    ['Drivers', 'The number of CSI drivers installed on the node.', ({ spec }) => spec.drivers.length],
  ],
});

interface CsiDriver extends KubeObject {
  spec: {
    attachRequired: boolean;
    podInfoOnMount: boolean;
    storageCapacity: boolean;
    requiresRepublish: boolean;
    tokenRequests?: { audience: string }[];
    volumeLifecycleModes?: string[];
  };
}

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
});

interface VolumeAttachment extends KubeObject {
  spec: { attacher: string; nodeName: string; source: { persistentVolumeName?: string } };
  status: { attached?: boolean };
}

export const volumeAttachmentKind = messageKind<VolumeAttachment>(names.VolumeAttachment, {
  description: 'A VolumeAttachment requests that a driver attach a volume to a node.',
  columns: [
    ['Attacher', 'The driver that attaches the volume.', ({ spec }) => spec.attacher],
    ['PV', 'The PersistentVolume to attach.', ({ spec }) => spec.source.persistentVolumeName],
    ['Node', 'The node to attach the volume to.', ({ spec }) => spec.nodeName],
    ['Attached', 'Whether the volume is attached.', ({ status }) => status.attached],
  ],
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
