/**
 * PersistentVolume (core/v1): storage that outlives the tasks that mount it.
 *
 *   Available ──▶ Bound ──▶ Released (claim deleted) ──▶ deleted, or retained (reclaim policy Retain)
 */

import Type, { type Static, type TOptional, type TUnsafe } from 'typebox';
import { type Cause, causeIf } from '../../meta/api-error.ts';
import { keepFinalizer } from '../../meta/object-meta.ts';
import { ageColumn, defineKind, nameColumn, phaseColumn, textColumn, wideOnly } from '../define-kind.ts';
import { rules } from '../field-rules.ts';
import { exactText, usuallyOneOf } from '../kubernetes-shapes.ts';
import { names } from '../names.ts';
import { defaultLegacySource, legacySourceCauses } from '../protobuf/legacy-volume-rules.ts';
import { legacySourceShape } from '../protobuf/legacy-volume-shapes.ts';
import { roundUpToMilli } from '../resource-rules.ts';
import {
  atomicObject,
  closedObject,
  list,
  objectReferenceShape,
  objectShape,
  oneOf,
  optional,
  quantities,
  text,
  time,
  unsetDiffersFromEmpty,
  withDefault,
} from '../shapes.ts';
import { accessModesShape, storageCauses, volumeModeShape } from '../tasks/claim-spec.ts';
import { nodeSelectorTermsShape } from '../tasks/task-affinity.ts';
import { type KubernetesVolumeType, unsupportedPersistentTypes } from '../tasks/unsupported-volumes.ts';
import { schemaParts } from '../tasks/volume-types/schema-parts.ts';
import { immutableCauses, type SourceSpec } from '../tasks/volume-types/volume-type.ts';
import {
  persistentSourceOf,
  persistentTypes,
  sourceFields,
  type TypeAllowed,
} from '../tasks/volume-types/volume-types.ts';
import { among, dnsSubdomain, keys } from '../value-rules.ts';
import { nodeSelectorRules } from './node-selector-rules.ts';
import { accessModesRule, shortModes } from './persistent-volume-claim.ts';
import { nodeOfVolume, volumeProtection } from './volume-names.ts';

export const reclaimPolicyShape = oneOf(
  ['Delete', 'Retain', 'Recycle'],
  'What happens to a volume when its claim is deleted: Delete or Retain.',
);

/** Volume sources that the API accepts but that tasks cannot mount. */
const foreignSources = Object.fromEntries(
  unsupportedPersistentTypes.map((source) => [
    source,
    optional(
      Type.Unsafe<Record<string, unknown>>({
        ...legacySourceShape(source, 'persistent'),
        description:
          'Gantry does not support this volume type. The PersistentVolume is accepted and stored, but tasks cannot mount it.',
      }),
    ),
  ]),
) as Record<
  Exclude<KubernetesVolumeType, TypeAllowed<'persistent'>>,
  TOptional<TUnsafe<Record<string, unknown>>>
>;

const volumeShape = objectShape(
  names.PersistentVolume,
  'A PersistentVolume is storage that outlives the tasks that mount it.',
  {
    spec: closedObject({
      accessModes: accessModesShape,
      capacity: quantities('The size of the volume, under the key storage.'),
      ...sourceFields('persistent', schemaParts),
      ...foreignSources,
      mountOptions: optional(
        list(
          text('A mount option.'),
          'The options with which nodes mount the volume, if its type has any, as nfs and csi do.',
        ),
      ),
      volumeAttributesClassName: optional(
        exactText(
          'The VolumeAttributesClass of the volume. Gantry stores this field for external provisioners and does not use it.',
        ),
      ),
      nodeAffinity: optional(
        closedObject({ required: optional(atomicObject({ nodeSelectorTerms: nodeSelectorTermsShape })) }),
      ),
      claimRef: optional({
        ...objectReferenceShape,
        'x-kubernetes-map-type': 'granular',
      } as typeof objectReferenceShape),
      persistentVolumeReclaimPolicy: withDefault(reclaimPolicyShape, 'Retain'),
      storageClassName: optional(text('The StorageClass of the volume.')),
      volumeMode: unsetDiffersFromEmpty(volumeModeShape),
    }),
    status: withDefault(
      closedObject({
        phase: withDefault(
          usuallyOneOf(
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
);

export type PersistentVolume = Static<typeof volumeShape>;

export const persistentVolumeKind = defineKind<PersistentVolume>({
  ...names.PersistentVolume,
  schema: volumeShape,
  selectableFields: { 'spec.nodeName': nodeOfVolume },
  columns: [
    nameColumn,
    textColumn('Capacity', 'The size of the volume.', ({ spec }) => spec.capacity['storage'] ?? ''),
    textColumn('Access Modes', 'The ways in which the volume can be mounted.', ({ spec }) =>
      shortModes(spec.accessModes),
    ),
    textColumn(
      'Reclaim Policy',
      'What happens to the volume when its claim is deleted.',
      ({ spec }) => spec.persistentVolumeReclaimPolicy,
    ),
    phaseColumn('Whether the volume is available, bound to a claim or released.'),
    textColumn('Claim', 'The claim that the volume is bound to.', claimCell),
    textColumn('StorageClass', 'The StorageClass of the volume.', ({ spec }) => spec.storageClassName ?? ''),
    textColumn(
      'Reason',
      'The reason why the volume is in its current phase.',
      ({ status }) => status.reason ?? '',
    ),
    ageColumn,
    wideOnly(textColumn('Node', 'The node that hosts the volume.', (volume) => nodeOfVolume(volume) ?? '')),
    wideOnly(
      textColumn(
        'VolumeMode',
        'Whether the volume is a filesystem or a block device.',
        ({ spec }) => spec.volumeMode,
      ),
    ),
  ],
  strategy: {
    hasStateAnnotations: true,
    applyDefaults: ({ metadata, spec }) => {
      keepFinalizer(metadata, volumeProtection);
      roundUpToMilli(spec.capacity);
      defaultLegacySource(spec);
    },
    identify: ({ metadata, status }) => {
      status.lastPhaseTransitionTime = metadata.creationTimestamp;
    },
    validate: (volume, old) => [
      ...storageCauses(volume.spec.capacity['storage'], 'spec.capacity.storage'),
      ...specCauses(volume.spec, 'spec'),
      ...sourceCauses(volume.spec, old?.spec),
      ...(old ? changeCauses(volume.spec, old.spec) : []),
    ],
    warnings: (volume) => [
      ...unsupportedPersistentTypes
        .filter((source) => source in volume.spec)
        .map((source) => `spec.${source}: tasks cannot mount this volume, because its type is not supported`),
      ...mountOptionWarnings(volume.spec),
      ...(volume.spec.volumeMode === 'Block'
        ? ['spec.volumeMode: tasks cannot use this volume, because Block is not supported']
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

type Spec = PersistentVolume['spec'];

const specCauses = rules<Spec>([
  legacySourceCauses('persistent'),
  {
    accessModes: accessModesRule,
    capacity: keys(among('storage')),
    nodeAffinity: { 'required!': nodeSelectorRules },
    storageClassName: dnsSubdomain,
    volumeAttributesClassName: dnsSubdomain,
  },
  ({ csi, volumeAttributesClassName }: Spec) => ({
    csi: !csi && volumeAttributesClassName !== undefined && 'Required value: with volumeAttributesClassName',
  }),
]);

/** The other volume types check changes to their sources themselves. */
function changeCauses(spec: Spec, old: Spec): Cause[] {
  const fixed = [
    'volumeMode',
    'cephfs',
    ...unsupportedPersistentTypes,
    ...(old.nodeAffinity ? ['nodeAffinity'] : []),
  ];
  return (fixed as (keyof Spec)[]).flatMap((field) => immutableCauses(field, spec[field], old[field]));
}

function sourceCauses(spec: Spec, old: Spec | undefined): Cause[] {
  const { length } = [...persistentTypes.keys(), ...unsupportedPersistentTypes].filter(
    (name) => name in spec,
  );
  const causes = causeIf(
    'spec',
    length !== 1 && `must specify exactly one volume source, but specifies ${length}`,
  );
  for (const [name, type] of persistentTypes) {
    const withSource = (one: Spec): SourceSpec<unknown> => ({ ...one, source: one[name as keyof Spec] });
    if (name in spec || (old && name in old))
      causes.push(...type.validate(withSource(spec), old && withSource(old)));
  }
  return causes;
}

function mountOptionWarnings(spec: Spec): string[] {
  const found = persistentSourceOf(spec);
  const isIgnored = spec.mountOptions?.length && found && !found.type.usesMountOptions;
  return isIgnored ? [`spec.mountOptions: has no effect on a ${found.name} volume`] : [];
}
