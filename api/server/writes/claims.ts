/**
 * A claim is a store key that reserves a unique value, such as a Service IP, for one object. Claims are
 * created and deleted in the same transaction that writes the object. The transaction fails if a new claim's
 * key already exists, so two objects never hold the same value.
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
   * The unique values, such as Service IPs, that the object claims for the first time in this write. Each
   * value corresponds to the entry of `compares` at the same index.
   */
  taken: Claim[];
}

/**
 * Compares the unique values, such as Service IPs, that an object claims before (`old`) and after (`next`) a
 * write. Returns the store checks and operations that acquire the added values and release the removed ones.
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
 * Called after a write's transaction has failed. The write may need values that must be unique, such as a
 * Service IP. Throws ApiError Invalid if another object has already claimed one of those values. `current`
 * holds the store entry that the transaction found for each value.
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
