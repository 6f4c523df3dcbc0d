import { describe, expect, test } from 'vitest';
import type { KubeObject, OwnerReference } from '../../../../api/meta/object-meta.ts';
import { withoutFinalizer } from '../../../../api/meta/object-meta.ts';
import {
  blockingFinalizer,
  decideChild,
  decideOwner,
  foregroundFinalizer,
  type OwnerState,
  orphanFinalizer,
  withoutOwner,
} from '../../../../controllers/deletion/garbage-collector/decide.ts';

function object(metadata: Partial<KubeObject['metadata']>): KubeObject {
  return { apiVersion: 'v1', kind: 'ConfigMap', metadata: { name: 'it', ...metadata } };
}

const owner = (uid: string, blockOwnerDeletion = true): OwnerReference => {
  return { apiVersion: 'gantry.dev/v1', kind: 'Job', name: uid, uid, blockOwnerDeletion };
};

describe('a dependent', () => {
  test.each<[OwnerState[], 'keep' | 'delete' | 'forget']>([
    [[], 'keep'],
    [['present'], 'keep'],
    [['absent'], 'delete'],
    [['unknown'], 'keep'],
    [['absent', 'present'], 'forget'],
    [['absent', 'unknown'], 'keep'],
    [['absent', 'absent'], 'delete'],
  ])('whose owners are %j: %s', (states, verdict) => {
    const ownerReferences = states.map((_, index) => owner(String(index)));
    const { type } = decideChild(object({ ownerReferences }), ({ uid }) => states[Number(uid)] ?? 'unknown');
    expect(type).toBe(verdict);
  });

  test('is skipped if it is already being deleted', () => {
    const child = object({ ownerReferences: [owner('a')], deletionTimestamp: '2030-01-01T00:00:00Z' });
    expect(decideChild(child, () => 'absent').type).toBe('keep');
  });

  test('loses one owner reference and keeps the others', () => {
    const child = object({ ownerReferences: [owner('a'), owner('b')] });
    expect(withoutOwner(child, 'a').metadata.ownerReferences).toEqual([owner('b')]);
    expect(withoutOwner(withoutOwner(child, 'a'), 'b').metadata).not.toHaveProperty('ownerReferences');
  });
});

describe('an owner', () => {
  const going = { deletionTimestamp: '2030-01-01T00:00:00Z' };

  test('is held by a garbage collection finalizer only while it is being deleted', () => {
    expect(blockingFinalizer(object({ finalizers: [foregroundFinalizer] }))).toBeUndefined();
    expect(blockingFinalizer(object({ finalizers: ['other', orphanFinalizer], ...going }))).toBe(
      orphanFinalizer,
    );
    expect(blockingFinalizer(object({ finalizers: ['other'], ...going }))).toBeUndefined();
  });

  test('in foreground deletion deletes its dependents and waits for the blocking ones', () => {
    const child = object({ ownerReferences: [owner('a')] });
    const goingChild = object({ ownerReferences: [owner('a')], ...going });
    const loose = object({ ownerReferences: [owner('a', false)], ...going });
    expect(decideOwner(foregroundFinalizer, [child, goingChild], 'a')).toEqual({
      type: 'deleteDependents',
      dependents: [child],
    });
    expect(decideOwner(foregroundFinalizer, [goingChild], 'a').type).toBe('keep');
    expect(decideOwner(foregroundFinalizer, [loose], 'a').type).toBe('release');
    expect(decideOwner(foregroundFinalizer, [], 'a').type).toBe('release');
  });

  test('in orphan deletion is released only after its dependents are orphaned', () => {
    const child = object({ ownerReferences: [owner('a')] });
    expect(decideOwner(orphanFinalizer, [child], 'a').type).toBe('orphanDependents');
    expect(decideOwner(orphanFinalizer, [], 'a').type).toBe('release');
  });

  test('loses one finalizer and keeps the others', () => {
    const both = object({ finalizers: [orphanFinalizer, 'other'] });
    expect(withoutFinalizer(both, orphanFinalizer).metadata.finalizers).toEqual(['other']);
  });
});
