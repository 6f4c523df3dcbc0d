/**
 * PersistentVolume (core/v1): a directory of one node that outlives the tasks which mount it.
 *
 *   Available ──▶ Bound ──▶ Released (its claim is gone) ──▶ deleted, or kept (reclaim policy Retain)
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
  kept,
  list,
  objectReferenceShape,
  objectShape,
  oneOf,
  optional,
  quantities,
  text,
  time,
  withDefault,
} from '../shapes.ts';
import { foreignVolumeSources } from '../tasks/foreign-volumes.ts';
import { nodeSelectorTermsShape } from '../tasks/task-affinity.ts';
import { accessModesShape, shortModes, storageCauses, volumeModeShape } from './persistent-volume-claim.ts';
import { nodeOfVolume, volumeProtection } from './volume-names.ts';

export const reclaimPolicyShape = oneOf(
  ['Delete', 'Retain', 'Recycle'],
  'What becomes of a volume whose claim is gone: Delete or Retain.',
);

/** Objects that describe them are taken, and no task can mount them. */
const foreignSources = Object.fromEntries(
  ['hostPath', ...foreignVolumeSources].map((source) => [
    source,
    optional(kept('A volume that nodes cannot mount.')),
  ]),
) as Record<ForeignSource, ReturnType<typeof optional<ReturnType<typeof kept>>>>;
type ForeignSource = 'hostPath' | (typeof foreignVolumeSources)[number];

const volumeShape = objectShape(
  names.PersistentVolume,
  {
    spec: closedObject({
      accessModes: accessModesShape,
      capacity: quantities('storage: how much may be in it.'),
      local: optional(
        closedObject({
          path: text('Absolute path on the node.'),
          fsType: optional(text('Kept for clients.')),
        }),
      ),
      ...foreignSources,
      mountOptions: optional(list(text('An option.'), 'Kept for clients.')),
      volumeAttributesClassName: optional(text('Kept for provisioners.')),
      nodeAffinity: optional(
        closedObject({ required: optional(closedObject({ nodeSelectorTerms: nodeSelectorTermsShape })) }),
      ),
      claimRef: optional(objectReferenceShape),
      persistentVolumeReclaimPolicy: withDefault(reclaimPolicyShape, 'Retain'),
      storageClassName: optional(text('Class of the volume.')),
      volumeMode: volumeModeShape,
    }),
    status: withDefault(
      closedObject({
        phase: withDefault(
          oneOf(['Pending', 'Available', 'Bound', 'Released', 'Failed'], 'Whether somebody has it.'),
          'Pending',
        ),
        reason: optional(text('One CamelCase word.')),
        message: optional(text('For people.')),
        lastPhaseTransitionTime: optional(time('Since when it has been so.')),
      }),
      {},
    ),
  },
  'A directory of a node that outlives the tasks which mount it.',
);

export type PersistentVolume = Static<typeof volumeShape>;

export const persistentVolumeKind = defineKind<PersistentVolume>({
  ...names.PersistentVolume,
  description: 'A directory of a node that outlives the tasks which mount it.',
  schema: volumeShape,
  statusSubresource: true,
  selectableFields: { 'spec.nodeName': nodeOfVolume },
  columns: [
    nameColumn,
    {
      name: 'Capacity',
      type: 'string',
      description: 'How much may be in it.',
      cell: ({ spec }) => spec.capacity['storage'] ?? '',
    },
    {
      name: 'Access Modes',
      type: 'string',
      description: 'How it may be mounted.',
      cell: ({ spec }) => shortModes(spec.accessModes),
    },
    {
      name: 'Reclaim Policy',
      type: 'string',
      description: 'What becomes of it when its claim is gone.',
      cell: ({ spec }) => spec.persistentVolumeReclaimPolicy,
    },
    {
      name: 'Status',
      type: 'string',
      description: 'Whether somebody has it.',
      cell: ({ metadata, status }) => (metadata.deletionTimestamp ? 'Terminating' : status.phase),
    },
    { name: 'Claim', type: 'string', description: 'Who has it.', cell: claimCell },
    {
      name: 'StorageClass',
      type: 'string',
      description: 'Its class.',
      cell: ({ spec }) => spec.storageClassName ?? '',
    },
    { name: 'Reason', type: 'string', description: 'Why.', cell: ({ status }) => status.reason ?? '' },
    ageColumn,
    {
      name: 'Node',
      type: 'string',
      priority: 1,
      description: 'Where it is.',
      cell: (volume) => nodeOfVolume(volume) ?? '',
    },
    {
      name: 'VolumeMode',
      type: 'string',
      priority: 1,
      description: 'What containers see.',
      cell: ({ spec }) => spec.volumeMode,
    },
  ],
  strategy: {
    applyDefaults: ({ metadata }) => keepFinalizer(metadata, volumeProtection),
    validate: (volume, old) => [...validateVolume(volume), ...fixedCauses(volume, old)],
    warnings: (volume) => [
      ...(volume.spec.local && nodeOfVolume(volume) !== undefined
        ? []
        : [
            'spec: tasks can only mount local volumes whose nodeAffinity names their node (kubernetes.io/hostname)',
          ]),
      ...(volume.spec.persistentVolumeReclaimPolicy === 'Recycle'
        ? ['spec.persistentVolumeReclaimPolicy: nobody recycles volumes: it is kept, as with Retain']
        : []),
    ],
  },
});

function claimCell({ spec: { claimRef } }: PersistentVolume): string {
  return claimRef ? `${claimRef.namespace}/${claimRef.name}` : '';
}

function validateVolume(volume: PersistentVolume): Cause[] {
  const { spec } = volume;
  const causes = storageCauses(spec.capacity['storage'], 'spec.capacity.storage');
  if (spec.local && spec.volumeMode === 'Block')
    causes.push(forbidden('spec.volumeMode', 'nodes give no block devices'));
  const sources = ['local', ...Object.keys(foreignSources)].filter((source) => source in spec);
  if (sources.length !== 1)
    causes.push({ field: 'spec', message: `must have exactly one source, has ${sources.length}` });
  if (spec.local && !isPlainPath(spec.local.path))
    causes.push({ field: 'spec.local.path', message: 'must be an absolute path without ..' });
  if (spec.local && !spec.nodeAffinity?.required)
    causes.push({
      field: 'spec.nodeAffinity.required',
      message: 'a local volume must say where it is',
      reason: 'FieldValueRequired',
    });
  return causes;
}

function fixedCauses({ spec }: PersistentVolume, old: PersistentVolume | undefined): Cause[] {
  if (!old) return [];
  return (['local', 'nodeAffinity', 'volumeMode'] as const)
    .filter((field) => !isDeepStrictEqual(spec[field], old.spec[field]))
    .map((field) => ({
      field: `spec.${field}`,
      message: 'Forbidden: is immutable after creation',
      reason: 'FieldValueForbidden',
    }));
}
