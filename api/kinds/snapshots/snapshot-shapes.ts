/** Schemas and checks that the kinds of the VolumeSnapshot API share. */
import { isDeepStrictEqual } from 'node:util';
import type { Cause } from '../../meta/api-error.ts';
import { forbidden } from '../causes.ts';
import { describedObject, oneOf, optional, text, time } from '../shapes.ts';

/** Older clusters may hold these kinds as custom resources of any version, so they are read like custom resources. */
export const formerlyCustom = { storageVersion: 'v1', earlierVersions: [] } as const;

export const deletionPolicyShape = oneOf(
  ['Delete', 'Retain'],
  'Whether the VolumeSnapshotContent and its data are deleted with the VolumeSnapshot.',
);

export const snapshotErrorShape = describedObject(
  'The latest error. It is removed when an attempt succeeds.',
  {
    time: optional(time('When the error occurred.')),
    message: optional(text('What went wrong.')),
  },
);

/** Requires exactly one of the fields of `spec.source`, and rejects changes to it. */
export function sourceCauses(source: object, old: object | undefined, fields: string): Cause[] {
  if (old)
    return isDeepStrictEqual(source, old) ? [] : [forbidden('spec.source', 'is immutable after creation')];
  const values = Object.values(source);
  return values.length === 1 && values[0] !== ''
    ? []
    : [{ field: 'spec.source', message: `must set exactly one of ${fields}` }];
}
