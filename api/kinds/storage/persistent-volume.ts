/**
 * PersistentVolume (core/v1): storage that outlives the tasks that mount it.
 *
 *   Available ──▶ Bound ──▶ Released (claim deleted) ──▶ deleted, or retained (reclaim policy Retain)
 */

import { isDeepStrictEqual } from 'node:util';
import type { Static } from 'typebox';
import type { Cause } from '../../meta/api-error.ts';
import { isPlainPath } from '../../meta/names.ts';
import { keepFinalizer } from '../../meta/object-meta.ts';
import { forbidden } from '../causes.ts';
import { ageColumn, defineKind, nameColumn } from '../define-kind.ts';
import { names } from '../names.ts';
import {
  closedObject,
  list,
  objectReferenceShape,
  objectShape,
  oneOf,
  opaqueObject,
  optional,
  quantities,
  text,
  time,
  withDefault,
} from '../shapes.ts';
import { accessModesShape, storageCauses, volumeModeShape } from '../tasks/claim-spec.ts';
import { nfsCauses, nfsOptionCauses } from '../tasks/nfs-source.ts';
import { nodeSelectorTermsShape } from '../tasks/task-affinity.ts';
import { hostPathTypes } from '../tasks/task-volumes.ts';
import { unsupportedVolumeTypes } from '../tasks/unsupported-volumes.ts';
import { csiSourceCauses } from './csi-validation.ts';
import { shortModes } from './persistent-volume-claim.ts';
import { nodeOfVolume, pathOfVolume, volumeProtection } from './volume-names.ts';

export const reclaimPolicyShape = oneOf(
  ['Delete', 'Retain', 'Recycle'],
  'What happens to a volume when its claim is deleted: Delete or Retain.',
);

/** Volume sources that the API accepts but that tasks cannot mount. */
const foreignSources = Object.fromEntries(
  unsupportedVolumeTypes.map((source) => [
    source,
    optional(
      opaqueObject(
        'Gantry does not support this volume type. The PersistentVolume is accepted and stored, but tasks cannot mount it.',
      ),
    ),
  ]),
) as Record<ForeignSource, ReturnType<typeof optional<ReturnType<typeof opaqueObject>>>>;
type ForeignSource = (typeof unsupportedVolumeTypes)[number];

const volumeShape = objectShape(
  names.PersistentVolume,
  {
    spec: closedObject({
      accessModes: accessModesShape,
      capacity: quantities('The size of the volume, under the key storage.'),
      local: optional(
        closedObject({
          path: text('Absolute path on the node.'),
          fsType: optional(
            text('The filesystem type of the volume. Gantry stores this field but does not use it.'),
          ),
        }),
      ),
      hostPath: optional(
        opaqueObject(
          'A path on the node, with the fields path and type of a hostPath volume. Tasks can mount it on the nodes that nodeAffinity selects, if those nodes allow the path.',
        ),
      ),
      nfs: optional(
        opaqueObject('An NFS export, with the fields server, path and readOnly of an nfs volume.'),
      ),
      csi: optional(
        opaqueObject(
          'A volume of a CSI driver, with the fields driver, volumeHandle, fsType, readOnly and volumeAttributes, and references to Secrets as in Kubernetes.',
        ),
      ),
      ...foreignSources,
      mountOptions: optional(
        list(text('A mount option.'), 'The options with which nodes mount an nfs or csi volume.'),
      ),
      cephfs: optional(
        opaqueObject(
          "A directory of a Ceph file system, with the fields monitors, path, user, readOnly and secretRef. The Secret holds the user's key under key. Nodes need ceph-fuse to mount it.",
        ),
      ),
      volumeAttributesClassName: optional(
        text(
          'The VolumeAttributesClass of the volume. Gantry stores this field for external provisioners and does not use it.',
        ),
      ),
      nodeAffinity: optional(
        closedObject({ required: optional(closedObject({ nodeSelectorTerms: nodeSelectorTermsShape })) }),
      ),
      claimRef: optional(objectReferenceShape),
      persistentVolumeReclaimPolicy: withDefault(reclaimPolicyShape, 'Retain'),
      storageClassName: optional(text('The StorageClass of the volume.')),
      volumeMode: volumeModeShape,
    }),
    status: withDefault(
      closedObject({
        phase: withDefault(
          oneOf(
            ['Pending', 'Available', 'Bound', 'Released', 'Failed'],
            'Whether the volume is available, bound to a claim or released.',
          ),
          'Pending',
        ),
        reason: optional(text('The reason for the phase, as one CamelCase word.')),
        message: optional(text('A human-readable explanation of the phase.')),
        lastPhaseTransitionTime: optional(time('When the phase last changed.')),
      }),
      {},
    ),
  },
  'A PersistentVolume is storage that outlives the tasks that mount it.',
);

export type PersistentVolume = Static<typeof volumeShape>;

export const persistentVolumeKind = defineKind<PersistentVolume>({
  ...names.PersistentVolume,
  description: 'A PersistentVolume is storage that outlives the tasks that mount it.',
  schema: volumeShape,
  statusSubresource: true,
  selectableFields: { 'spec.nodeName': nodeOfVolume },
  columns: [
    nameColumn,
    {
      name: 'Capacity',
      type: 'string',
      description: 'The size of the volume.',
      cell: ({ spec }) => spec.capacity['storage'] ?? '',
    },
    {
      name: 'Access Modes',
      type: 'string',
      description: 'The ways in which the volume can be mounted.',
      cell: ({ spec }) => shortModes(spec.accessModes),
    },
    {
      name: 'Reclaim Policy',
      type: 'string',
      description: 'What happens to the volume when its claim is deleted.',
      cell: ({ spec }) => spec.persistentVolumeReclaimPolicy,
    },
    {
      name: 'Status',
      type: 'string',
      description: 'Whether the volume is available, bound to a claim or released.',
      cell: ({ metadata, status }) => (metadata.deletionTimestamp ? 'Terminating' : status.phase),
    },
    { name: 'Claim', type: 'string', description: 'The claim that the volume is bound to.', cell: claimCell },
    {
      name: 'StorageClass',
      type: 'string',
      description: 'The StorageClass of the volume.',
      cell: ({ spec }) => spec.storageClassName ?? '',
    },
    {
      name: 'Reason',
      type: 'string',
      description: 'The reason why the volume is in its current phase.',
      cell: ({ status }) => status.reason ?? '',
    },
    ageColumn,
    {
      name: 'Node',
      type: 'string',
      priority: 1,
      description: 'The node that hosts the volume.',
      cell: (volume) => nodeOfVolume(volume) ?? '',
    },
    {
      name: 'VolumeMode',
      type: 'string',
      priority: 1,
      description: 'Whether the volume is a filesystem or a block device.',
      cell: ({ spec }) => spec.volumeMode,
    },
  ],
  strategy: {
    applyDefaults: ({ metadata }) => keepFinalizer(metadata, volumeProtection),
    validate: (volume, old) => [
      ...validateVolume(volume),
      ...csiSourceCauses(volume, old),
      ...nfsVolumeCauses(volume, old),
      ...(old ? fixedCauses(volume, old) : hostPathCauses(volume)),
    ],
    warnings: (volume) => [
      ...unsupportedVolumeTypes
        .filter((source) => source in volume.spec && source !== 'cephfs')
        .map((source) => `spec.${source}: tasks cannot mount this volume, because its type is not supported`),
      ...(volume.spec.mountOptions?.length && pathOfVolume(volume) !== undefined
        ? ['spec.mountOptions: has no effect on a local or hostPath volume']
        : []),
      ...(volume.spec.persistentVolumeReclaimPolicy === 'Recycle'
        ? ['spec.persistentVolumeReclaimPolicy: Recycle is not supported and is treated as Retain']
        : []),
    ],
  },
});

function claimCell({ spec: { claimRef } }: PersistentVolume): string {
  return claimRef ? `${claimRef.namespace ?? claimRef.kind}/${claimRef.name}` : '';
}

function validateVolume(volume: PersistentVolume): Cause[] {
  const { spec } = volume;
  const causes = storageCauses(spec.capacity['storage'], 'spec.capacity.storage');
  if (spec.local && spec.volumeMode === 'Block')
    causes.push(forbidden('spec.volumeMode', 'local volumes do not support Block mode'));
  const sources = ['local', 'hostPath', 'nfs', 'csi', ...Object.keys(foreignSources)].filter(
    (source) => source in spec,
  );
  if (sources.length !== 1)
    causes.push({
      field: 'spec',
      message: `must specify exactly one volume source, but specifies ${sources.length}`,
    });
  if (spec.local && !isPlainPath(spec.local.path))
    causes.push({ field: 'spec.local.path', message: 'must be an absolute path without ..' });
  if (spec.local && !spec.nodeAffinity?.required)
    causes.push({
      field: 'spec.nodeAffinity.required',
      message: 'a local volume requires node affinity',
      reason: 'FieldValueRequired',
    });
  return causes;
}

/** Applies only to new volumes, so that a stored volume that fails these checks can still be deleted. */
function hostPathCauses(volume: PersistentVolume): Cause[] {
  const { hostPath, volumeMode } = volume.spec;
  if (!hostPath) return [];
  const { type = '' } = hostPath as { type?: unknown };
  const causes: Cause[] = [];
  if (pathOfVolume(volume) === undefined)
    causes.push({ field: 'spec.hostPath.path', message: 'must be an absolute path below / without ..' });
  if (!hostPathTypes.some((known) => known === type))
    causes.push({
      field: 'spec.hostPath.type',
      message: `must be one of ${hostPathTypes.filter(Boolean).join(', ')}`,
    });
  if (volumeMode === 'Block')
    causes.push(forbidden('spec.volumeMode', 'hostPath volumes do not support Block mode'));
  return causes;
}

/** Checks only what has changed, so that an invalid volume from an earlier release can still be deleted. */
function nfsVolumeCauses({ spec }: PersistentVolume, old: PersistentVolume | undefined): Cause[] {
  const { nfs, mountOptions = [], volumeMode } = spec;
  if (!nfs || (old && isDeepStrictEqual([nfs, mountOptions], [old.spec.nfs, old.spec.mountOptions ?? []])))
    return [];
  return [
    ...nfsCauses(nfs, 'spec.nfs'),
    ...nfsOptionCauses(mountOptions, 'spec.mountOptions'),
    ...(volumeMode === 'Block'
      ? [forbidden('spec.volumeMode', 'nfs volumes do not support Block mode')]
      : []),
  ];
}

function fixedCauses({ spec }: PersistentVolume, old: PersistentVolume): Cause[] {
  // An empty hostPath type equals an unset one, and protobuf clients send only the latter.
  const [next, before] = [spec, old.spec].map((one) => ({ ...one, hostPath: { type: '', ...one.hostPath } }));
  return (['local', 'hostPath', 'nodeAffinity', 'volumeMode'] as const)
    .filter((field) => !isDeepStrictEqual(next![field], before![field]))
    .map((field) => ({
      field: `spec.${field}`,
      message: 'Forbidden: is immutable after creation',
      reason: 'FieldValueForbidden',
    }));
}
