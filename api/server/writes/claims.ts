/**
 * Ensures that a value such as a Service IP belongs to only one object at a time. Each value in use has its
 * own store key, which this code calls a claim (unrelated to PersistentVolumeClaims). The transaction that
 * writes an object also creates and deletes the keys for its values. It fails if a key to be created already
 * exists.
 */
import type { AnyKind, Claim } from '../../kinds/define-kind.ts';
import { ApiError } from '../../meta/api-error.ts';
import { type AnyObject, keyOf } from '../../meta/object-meta.ts';
import type { Compare, KeyValue, Operation } from '../../store/store.ts';
import type { CachedObject } from '../objects/cached-object.ts';
import { claimKey, storeKey } from '../objects/keys.ts';
import { invalidError } from '../schema/field-errors.ts';

export interface ClaimChange {
  compares: Compare[];
  operations: Operation[];
  /**
   * The unique values, such as Service IPs, that this write assigns to the object. They are in the same order
   * as the transaction's checks that each value is still free, so a failed check identifies the value that is
   * already in use.
   */
  taken: Claim[];
}

/**
 * Some values, such as Service IPs, may belong to only one object at a time. Returns the store checks and
 * operations that acquire the values that a write adds, and release those that it removes. `old` is the
 * object before the write, and `next` is the object after it.
 */
export function claimChange(
  kind: AnyKind,
  old: CachedObject | undefined,
  next: AnyObject | undefined,
): ClaimChange {
  const { claims } = kind.strategy;
  if (!claims) return { compares: [], operations: [], taken: [] };
  const [before, after] = [old?.parse(), next].map((object) => (object ? claims(object) : []));
  const missingIn = (others: readonly Claim[] = [], from: readonly Claim[] = []): Claim[] =>
    from.filter(({ key }) => !others.some((other) => other.key === key));
  const taken = missingIn(before, after);
  const holder = Buffer.from(JSON.stringify(next ? storeKey(kind, keyOf(next)) : ''));
  return {
    taken,
    compares: taken.map(({ key }) => ({ key: claimKey(key), modRevision: 0 })),
    operations: [
      ...taken.map(({ key }): Operation => ({ type: 'put', key: claimKey(key), value: holder })),
      ...missingIn(after, before).map(({ key }): Operation => ({ type: 'delete', key: claimKey(key) })),
    ],
  };
}

/**
 * Throws ApiError Invalid if a write needs a unique value, such as a Service IP, that another object already
 * holds. Call it after the write's transaction has failed. `current` holds the store entry that the
 * transaction found for each needed value.
 */
export function rejectTakenClaims(
  kind: AnyKind,
  name: string,
  { taken }: ClaimChange,
  current: readonly (KeyValue | undefined)[],
): void {
  const causes = taken.flatMap(({ field, key }, index) =>
    current[index]
      ? [
          {
            field,
            message: `${key.slice(key.indexOf('/') + 1)} is already allocated`,
            reason: 'FieldValueDuplicate' as const,
          },
        ]
      : [],
  );
  if (causes.length > 0) throw invalidError(kind, name, causes);
}

/**
 * Returns whether a write failed because the object needs a unique value, such as a Service IP, that another
 * object has already claimed.
 */
export function isTakenClaim(error: unknown): boolean {
  return (
    error instanceof ApiError &&
    error.reason === 'Invalid' &&
    (error.details.causes ?? []).some(({ reason }) => reason === 'FieldValueDuplicate')
  );
}
