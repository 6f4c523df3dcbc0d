/**
 * PersistentVolumeClaim (core/v1): a request for storage that tasks mount by name and that outlives them.
 *
 *   Pending ──▶ Bound ──▶ Lost (its volume no longer exists)
 */

import Type, { type Static } from 'typebox';
import { sortedJson } from '../../../lib/json.ts';
import type { Cause } from '../../meta/api-error.ts';
import { keepFinalizer } from '../../meta/object-meta.ts';
import { ageColumn, defineKind, nameColumn, phaseColumn, textColumn, wideOnly } from '../define-kind.ts';
import { rules } from '../field-rules.ts';
import { conditionsWith, exactText, usuallyOneOf } from '../kubernetes-shapes.ts';
import { names } from '../names.ts';
import { roundUpToMilli } from '../resource-rules.ts';
import {
  closedObject,
  describedObject,
  list,
  objectShape,
  optional,
  quantities,
  stringMap,
  text,
  time,
  unsetDiffersFromEmpty,
  withDefault,
} from '../shapes.ts';
import { type AccessMode, claimSpecCauses, claimSpecShape, volumeModeShape } from '../tasks/claim-spec.ts';
import {
  among,
  dnsSubdomain,
  keys,
  labelSelector,
  notNegative,
  qualifiedName,
  unlessEmpty,
} from '../value-rules.ts';
import { holderOf } from './claim-hold.ts';
import { dataSourceCauses, mirrorDataSource } from './data-source.ts';
import { encryptedAnnotation, encryptedParameter } from './encrypted-volume.ts';
import { claimProtection } from './volume-names.ts';
import {
  annotatedBytes,
  autoGrowAnnotation,
  sizeLimitAnnotation,
  usageText,
  withoutSize,
} from './volume-size.ts';

export const claimStatusShape = withDefault(
  closedObject({
    phase: withDefault(
      usuallyOneOf(
        ['Pending', 'Bound', 'Lost'],
        'Whether the claim is bound to a volume: Pending, Bound or Lost.',
      ),
      'Pending',
    ),
    accessModes: optional(
      list(Type.Unsafe<AccessMode>(Type.String()), 'The access modes of the bound volume.'),
    ),
    capacity: optional(quantities('The capacity of the bound volume.')),
    allocatedResources: optional(quantities('The size that the volume is being expanded to.')),
    allocatedResourceStatuses: optional(stringMap('The progress of the volume expansion.')),
    currentVolumeAttributesClassName: optional(
      exactText(
        'The VolumeAttributesClass that currently applies to the volume. Gantry stores this field for external provisioners and does not use it.',
      ),
    ),
    modifyVolumeStatus: optional(
      describedObject(
        'The progress of a change of the VolumeAttributesClass. Gantry stores this field for external provisioners and does not use it.',
        {
          targetVolumeAttributesClassName: optional(text('The class that the volume is being changed to.')),
          status: withDefault(text('Pending, InProgress or Infeasible.'), ''),
        },
      ),
    ),
    conditions: optional(
      conditionsWith({ lastProbeTime: optional(time('When the condition was last checked.')) }),
    ),
  }),
  {},
);

const claimShape = objectShape(
  names.PersistentVolumeClaim,
  'A PersistentVolumeClaim requests a volume that tasks mount by name and that outlives them.',
  {
    spec: describedObject('The storage that the claim requests.', {
      ...claimSpecShape.properties,
      volumeMode: unsetDiffersFromEmpty(volumeModeShape),
    }) as typeof claimSpecShape,
    status: claimStatusShape,
  },
);

export type PersistentVolumeClaim = Static<typeof claimShape>;
export type { AccessMode };

export const persistentVolumeClaimKind = defineKind<PersistentVolumeClaim>({
  ...names.PersistentVolumeClaim,
  schema: claimShape,
  columns: [
    nameColumn,
    phaseColumn('The phase of the claim (Pending, Bound or Lost), or Terminating if it is being deleted.'),
    textColumn(
      'Volume',
      'The PersistentVolume that the claim is bound to.',
      ({ spec }) => spec.volumeName ?? '',
    ),
    textColumn(
      'Capacity',
      'The capacity of the bound volume.',
      ({ status }) => status.capacity?.['storage'] ?? '',
    ),
    textColumn('Access Modes', 'The access modes of the bound volume.', ({ status }) =>
      shortModes(status.accessModes),
    ),
    textColumn('StorageClass', 'The StorageClass of the volume.', ({ spec }) => spec.storageClassName ?? ''),
    ageColumn,
    wideOnly(
      textColumn(
        'VolumeMode',
        'Whether the volume is a filesystem or a block device.',
        ({ spec }) => spec.volumeMode,
      ),
    ),
    wideOnly(
      textColumn(
        'Used',
        'The space in use, and its share of the capacity.',
        (claim) => usageText(claim) ?? '',
      ),
    ),
    wideOnly(
      textColumn(
        'Limit',
        'How the size of a local volume is enforced: hard (writes fail) or soft (tasks are evicted).',
        ({ metadata }) => metadata.annotations?.[sizeLimitAnnotation] ?? '',
      ),
    ),
  ],
  strategy: {
    hasStateAnnotations: true,
    applyDefaults: ({ metadata, spec }) => {
      keepFinalizer(metadata, claimProtection);
      roundUpToMilli(spec.resources.requests);
      roundUpToMilli(spec.resources.limits);
      mirrorDataSource(spec);
    },
    validate: (claim, old) => [
      ...claimSpecCauses(claim.spec, 'spec'),
      ...specCauses(claim.spec, 'spec'),
      ...(old ? [] : dataSourceCauses(claim.spec, 'spec')),
      ...fixedCauses(claim, old),
      ...autoGrowCauses(claim.metadata, 'metadata'),
    ],
    warnings: ({ metadata, spec }) =>
      metadata.annotations?.[encryptedAnnotation] !== undefined && !spec.volumeName
        ? [
            `metadata.annotations[${encryptedAnnotation}]: has no effect, because Gantry manages this annotation; to encrypt the volume, use a StorageClass with the parameter ${encryptedParameter}`,
          ]
        : [],
    applyStatusDefaults: ({ status }) => {
      roundUpToMilli(status.capacity);
      roundUpToMilli(status.allocatedResources);
    },
    validateStatus: ({ status }) => statusCauses(status, 'status'),
  },
});

export const accessModesRule = (modes: readonly AccessMode[]) =>
  modes.includes('ReadWriteOncePod') &&
  modes.some((mode) => mode !== 'ReadWriteOncePod') &&
  'Forbidden: may not use ReadWriteOncePod with other access modes';

const specCauses = rules<PersistentVolumeClaim['spec']>({
  accessModes: accessModesRule,
  selector: labelSelector,
  storageClassName: unlessEmpty(dnsSubdomain),
  volumeAttributesClassName: unlessEmpty(dnsSubdomain),
});

const resizedName = (name: string) => (name.includes('/') ? qualifiedName(name) : among('storage')(name));

const statusCauses = rules<PersistentVolumeClaim['status']>({
  'capacity{}': notNegative,
  allocatedResources: keys(resizedName),
  'allocatedResources{}': notNegative,
  allocatedResourceStatuses: keys(resizedName),
  'allocatedResourceStatuses{}': among(
    ...['ControllerResizeInProgress', 'ControllerResizeInfeasible'],
    ...['NodeResizePending', 'NodeResizeInProgress', 'NodeResizeInfeasible'],
  ),
});

/** Formats access modes with the abbreviations that kubectl shows, such as `RWO,RWOP`. */
export function shortModes(all: readonly AccessMode[] = []): string {
  const short = { ReadWriteOnce: 'RWO', ReadOnlyMany: 'ROX', ReadWriteMany: 'RWX', ReadWriteOncePod: 'RWOP' };
  return all.map((mode) => short[mode]).join(',');
}

/** Validates the annotation for automatic growth. `path` is the field path of the metadata. */
export function autoGrowCauses(metadata: { annotations?: Record<string, string> }, path: string): Cause[] {
  const text = metadata.annotations?.[autoGrowAnnotation];
  if (text === undefined || annotatedBytes({ metadata }, autoGrowAnnotation)) return [];
  const message = `Invalid value: ${JSON.stringify(text)}: must be a size greater than 0, such as 100Gi`;
  return [{ field: `${path}.annotations[${autoGrowAnnotation}]`, message }];
}

/**
 * Rejects changes to a claim's spec. An update may set storageClassName if it was unset, and volumeName if it was
 * unset or the claim is held. It may change the size and the attributes class of a bound claim. Admission decides
 * whether that size may change (admission/claim-size.ts).
 */
function fixedCauses({ spec }: PersistentVolumeClaim, old: PersistentVolumeClaim | undefined): Cause[] {
  if (!old) return [];
  const isBound = old.status.phase === 'Bound';
  const before = { ...old.spec };
  before.storageClassName ??= spec.storageClassName;
  if (holderOf(old) !== undefined || before.volumeName === undefined) before.volumeName = spec.volumeName;
  if (isBound) before.volumeAttributesClassName = spec.volumeAttributesClassName;
  const fixed = (one: PersistentVolumeClaim['spec']): string => sortedJson(isBound ? withoutSize(one) : one);
  if (fixed(spec) === fixed(before)) return [];
  const message =
    'Forbidden: spec is immutable after creation except resources.requests for bound claims and volumeName for unbound claims';
  return [{ field: 'spec', message, reason: 'FieldValueForbidden' }];
}
