/**
 * PersistentVolumeClaim (core/v1): a request for storage that tasks mount by name and that outlives them.
 *
 *   Pending ──▶ Bound ──▶ Lost (its volume no longer exists)
 */

import { isDeepStrictEqual } from 'node:util';
import type { Static } from 'typebox';
import type { Cause } from '../../meta/api-error.ts';
import { keepFinalizer } from '../../meta/object-meta.ts';
import { ageColumn, defineKind, nameColumn, textColumn, wideOnly } from '../define-kind.ts';
import { names } from '../names.ts';
import {
  closedObject,
  conditionsShape,
  objectShape,
  oneOf,
  opaqueObject,
  optional,
  quantities,
  stringMap,
  text,
  withDefault,
} from '../shapes.ts';
import { type AccessMode, accessModesShape, claimSpecCauses, claimSpecShape } from '../tasks/claim-spec.ts';
import { holderOf } from './claim-hold.ts';
import { dataSourceCauses } from './data-source.ts';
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
      oneOf(['Pending', 'Bound', 'Lost'], 'Whether the claim is bound to a volume.'),
      'Pending',
    ),
    accessModes: optional(accessModesShape),
    capacity: optional(quantities('The capacity of the bound volume.')),
    allocatedResources: optional(quantities('The size that the volume is being expanded to.')),
    allocatedResourceStatuses: optional(stringMap('The progress of the volume expansion.')),
    currentVolumeAttributesClassName: optional(
      text(
        'The VolumeAttributesClass that currently applies to the volume. Gantry stores this field for external provisioners and does not use it.',
      ),
    ),
    modifyVolumeStatus: optional(
      opaqueObject(
        'The progress of a change of the VolumeAttributesClass. Gantry stores this field for external provisioners and does not use it.',
      ),
    ),
    conditions: optional(conditionsShape),
  }),
  {},
);

const claimShape = objectShape(
  names.PersistentVolumeClaim,
  {
    spec: claimSpecShape,
    status: claimStatusShape,
  },
  'A PersistentVolumeClaim requests a volume that tasks mount by name and that outlives them.',
);

export type PersistentVolumeClaim = Static<typeof claimShape>;
export type { AccessMode };

export const persistentVolumeClaimKind = defineKind<PersistentVolumeClaim>({
  ...names.PersistentVolumeClaim,
  description: 'A PersistentVolumeClaim requests a volume that tasks mount by name and that outlives them.',
  schema: claimShape,
  statusSubresource: true,
  columns: [
    nameColumn,
    textColumn(
      'Status',
      'The phase of the claim (Pending, Bound or Lost), or Terminating if it is being deleted.',
      ({ metadata, status }) => (metadata.deletionTimestamp ? 'Terminating' : status.phase),
    ),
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
    applyDefaults: ({ metadata }) => keepFinalizer(metadata, claimProtection),
    validate: (claim, old) => [
      ...claimSpecCauses(claim.spec, 'spec'),
      ...(old ? [] : dataSourceCauses(claim.spec, 'spec')),
      ...fixedCauses(claim, old),
      ...autoGrowCauses(claim.metadata, 'metadata'),
    ],
  },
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
 * Rejects changes to a claim's spec, except for setting volumeName if it was unset or the claim is held, and for
 * the size of a bound claim. Admission decides whether that size may change (admission/claim-size.ts).
 */
function fixedCauses({ spec }: PersistentVolumeClaim, old: PersistentVolumeClaim | undefined): Cause[] {
  if (!old) return [];
  const fixedName = holderOf(old) === undefined ? old.spec.volumeName : undefined;
  const before = { ...old.spec, volumeName: fixedName ?? spec.volumeName };
  const fixed = (one: PersistentVolumeClaim['spec']): unknown =>
    JSON.parse(JSON.stringify(old.status.phase === 'Bound' ? withoutSize(one) : one));
  if (isDeepStrictEqual(fixed(spec), fixed(before as PersistentVolumeClaim['spec']))) return [];
  const message =
    'Forbidden: spec is immutable after creation except resources.requests for bound claims and volumeName for unbound claims';
  return [{ field: 'spec', message, reason: 'FieldValueForbidden' }];
}
