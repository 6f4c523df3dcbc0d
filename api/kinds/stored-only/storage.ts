/** What drivers of CSI say of themselves, of nodes and of volumes (storage.k8s.io/v1). */
import type { KubeObject } from '../../meta/object-meta.ts';
import { names } from '../names.ts';
import { messageKind } from './message-kind.ts';

interface CsiNode extends KubeObject {
  spec: { drivers: object[] };
}

export const csiNodeKind = messageKind<CsiNode>(names.CSINode, {
  description: 'Which drivers of CSI a node has.',
  columns: [['Drivers', 'How many.', ({ spec }) => spec.drivers.length]],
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
  description: 'What a driver of CSI needs and can do.',
  columns: [
    ['AttachRequired', 'Whether volumes are attached first.', ({ spec }) => spec.attachRequired],
    ['PodInfoOnMount', 'Whether it wants to know the pod.', ({ spec }) => spec.podInfoOnMount],
    ['StorageCapacity', 'Whether it says how much there is.', ({ spec }) => spec.storageCapacity],
    [
      'TokenRequests',
      'For whom it wants tokens.',
      ({ spec: { tokenRequests } }) => tokenRequests?.map(({ audience }) => audience).join(',') ?? '<unset>',
    ],
    ['RequiresRepublish', 'Whether it is called again and again.', ({ spec }) => spec.requiresRepublish],
    ['Modes', 'How long volumes live.', ({ spec }) => spec.volumeLifecycleModes?.join(',') ?? '<none>'],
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
  description: 'That a volume is to be attached to a node, by a driver.',
  columns: [
    ['Attacher', 'Which driver.', ({ spec }) => spec.attacher],
    ['PV', 'Which volume.', ({ spec }) => spec.source.persistentVolumeName],
    ['Node', 'Where.', ({ spec }) => spec.nodeName],
    ['Attached', 'Whether it is.', ({ status }) => status.attached],
  ],
});

export const csiStorageCapacityKind = messageKind(names.CSIStorageCapacity, {
  description: 'How much a driver can still give, and where.',
});

export const volumeAttributesClassKind = messageKind<KubeObject & { driverName: string }>(
  names.VolumeAttributesClass,
  {
    description: 'What volumes are like that a driver may change.',
    columns: [['DriverName', 'Which driver.', ({ driverName }) => driverName]],
  },
);
