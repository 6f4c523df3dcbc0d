/**
 * The CSI kinds (storage.k8s.io/v1). CSI drivers use these objects to publish information about themselves,
 * about nodes and about volumes.
 */

import { type Cause, causeIf } from '../../meta/api-error.ts';
import type { LabelSelector } from '../../meta/label-selector.ts';
import type { KubeObject } from '../../meta/object-meta.ts';
import { anyValue, changedFields, type Rule, rules } from '../field-rules.ts';
import { names } from '../names.ts';
import type { MessageFields } from '../protobuf/message-fields.ts';
import { driverSettings } from '../storage/csi-volumes.ts';
import type { PersistentVolume } from '../storage/persistent-volume.ts';
import { sharedProvisioner } from '../storage/shared-storage.ts';
import { parameterRules, provisionerName } from '../storage/storage-class.ts';
import {
  among,
  atLeast,
  between,
  csiDriverName,
  dnsSubdomain,
  exactlyOne,
  labelSelector,
  maxLength,
  notNegative,
  qualifiedName,
  unique,
} from '../value-rules.ts';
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

const csiNodeCauses = rules<MessageFields<'CSINode'>>({
  spec: {
    drivers: unique('name'),
    'drivers[]': {
      'name!': csiDriverName,
      'nodeID!': maxLength(256),
      topologyKeys: [unique(), { '[]': qualifiedName }],
      allocatable: { count: atLeast(0) },
    },
  },
});

/** To change a driver's entry, its node removes the entry and adds it again. */
function changedDrivers({ spec }: CsiNode, old?: CsiNode): Cause[] {
  const before = new Map(old?.spec.drivers.map((driver) => [driver.name, driverSettings(driver)]));
  return spec.drivers.flatMap((driver, index) =>
    causeIf(
      `spec.drivers[${index}]`,
      before.has(driver.name) && before.get(driver.name) !== driverSettings(driver) && 'field is immutable',
    ),
  );
}

export const csiNodeKind = messageKind<CsiNode>(names.CSINode, {
  description: 'A CSINode lists the CSI drivers installed on a node.',
  columns: [
    ['Drivers', 'The number of CSI drivers installed on the node.', ({ spec }) => spec.drivers.length],
  ],
  validate: (node, old) => [...csiNodeCauses(node), ...changedDrivers(node, old)],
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
  seLinuxMount: 'nodes pass no SELinux context in the mount options',
  nodeAllocatableUpdatePeriodSeconds: 'nodes read the volume limit only when the driver registers',
};

const csiDriverCauses = rules<MessageFields<'CSIDriver'>>({
  spec: {
    'volumeLifecycleModes[]': among('Persistent', 'Ephemeral'),
    nodeAllocatableUpdatePeriodSeconds: atLeast(10),
    tokenRequests: [unique('audience'), { '[]': { expirationSeconds: between(600, 2 ** 32) } }],
  },
});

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
  validate: (driver, old) => [
    ...csiDriverCauses(driver),
    ...changedFields(driver, old, ['spec.attachRequired', 'spec.volumeLifecycleModes']),
  ],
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

const notInline = () => 'Forbidden: may not be specified for an inline volume';

const inlineVolumeRules: Rule<PersistentVolume['spec']> = {
  'accessModes!': anyValue,
  'csi!': { 'driver!': csiDriverName, 'volumeHandle!': anyValue },
  persistentVolumeReclaimPolicy: among('Retain'),
  volumeMode: among('Filesystem'),
  capacity: notInline,
  claimRef: notInline,
  nodeAffinity: notInline,
  storageClassName: notInline,
};

const attachmentCauses = rules<MessageFields<'VolumeAttachment'>>({
  spec: {
    // Gantry's shared storage attaches its volumes without a CSI driver.
    'attacher!': (name: unknown) => (name === sharedProvisioner ? undefined : csiDriverName(name)),
    'nodeName!': dnsSubdomain,
    source: [
      exactlyOne('persistentVolumeName', 'inlineVolumeSpec'),
      {
        persistentVolumeName: dnsSubdomain,
        inlineVolumeSpec: inlineVolumeRules,
      },
    ],
  },
});

const errorRules: Rule<MessageFields<'VolumeError'>> = { message: maxLength(256 * 1024) };
const attachmentStatusCauses = rules<MessageFields<'VolumeAttachment'>>({
  status: { attachError: errorRules, detachError: errorRules },
});

export const volumeAttachmentKind = messageKind<VolumeAttachment>(names.VolumeAttachment, {
  description: 'A VolumeAttachment requests that a driver attach a volume to a node.',
  columns: [
    ['Attacher', 'The driver that attaches the volume.', ({ spec }) => spec.attacher],
    ['PV', 'The PersistentVolume to attach.', ({ spec }) => spec.source.persistentVolumeName],
    ['Node', 'The node to attach the volume to.', ({ spec }) => spec.nodeName],
    ['Attached', 'Whether the volume is attached.', ({ status }) => status?.attached],
  ],
  selectableFields: { 'spec.source.persistentVolumeName': ({ spec }) => spec.source.persistentVolumeName },
  validate: (attachment, old) => [
    ...attachmentCauses(attachment),
    ...changedFields(attachment, old, ['spec']),
  ],
  validateStatus: (attachment) => attachmentStatusCauses(attachment),
});

export interface CsiStorageCapacity extends KubeObject {
  storageClassName: string;
  nodeTopology?: LabelSelector;
  capacity?: string;
  maximumVolumeSize?: string;
}

const capacityCauses = rules<MessageFields<'CSIStorageCapacity'>>({
  nodeTopology: labelSelector,
  'storageClassName!': dnsSubdomain,
  capacity: notNegative,
});

export const csiStorageCapacityKind = messageKind<CsiStorageCapacity>(names.CSIStorageCapacity, {
  description: 'The storage capacity that a CSI driver has available in a topology segment.',
  validate: (capacity, old) => [
    ...capacityCauses(capacity),
    ...changedFields(capacity, old, ['nodeTopology', 'storageClassName']),
  ],
});

const attributesCauses = rules<MessageFields<'VolumeAttributesClass'>>({
  'driverName!': provisionerName,
  'parameters!': [
    parameterRules,
    (parameters: object) => Object.keys(parameters).length === 0 && 'Required value: must have a parameter',
  ],
});

export const volumeAttributesClassKind = messageKind<KubeObject & { driverName: string }>(
  names.VolumeAttributesClass,
  {
    description: 'A set of mutable volume attributes, defined by a CSI driver.',
    columns: [['DriverName', 'The name of the CSI driver.', ({ driverName }) => driverName]],
    validate: (attributes, old) => [
      ...attributesCauses(attributes),
      ...changedFields(attributes, old, ['driverName', 'parameters']),
    ],
  },
);
