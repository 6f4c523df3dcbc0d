/** Applies the data guards (api/kinds/data-guards) to the plan of a restore. Pure, apart from changing its arguments. */

import { getOrCreate } from '../../../lib/maps.ts';
import type { Surroundings } from '../../kinds/data-guards/guard.ts';
import { amendmentOf, protectionsOf, refusalOf, warningsOf } from '../../kinds/data-guards/table.ts';
import { names } from '../../kinds/names.ts';
import type { Resource } from '../../kinds/resources.ts';
import { type AnyObject, type KubeObject, keyOf } from '../../meta/object-meta.ts';
import { kindId, storeKey } from '../objects/keys.ts';
import { mergePatch } from '../patch/patch.ts';
import { ownersOf } from './protect-data.ts';
import type { RestoreFacts } from './reset-state.ts';
import type { RestorePlan } from './restore-plan.ts';

/** The guards see the state that results from the writes that are planned so far. */
function surroundingsIn(plan: RestorePlan): (object: KubeObject) => Surroundings {
  const lists = new Map<string, Map<string | undefined, KubeObject[]>>();
  const objectsOf = (id: string): KubeObject[] => plan.allAfter(id).map(({ object }) => object);
  const restore: Surroundings['restore'] = {
    existsNow: ({ metadata }) => plan.now.withUid(metadata.uid ?? '') !== undefined,
    ownerUids({ metadata }) {
      const item = plan.now.withUid(metadata.uid ?? '');
      return item ? ownersOf(item, plan.now).map(({ object }) => object.metadata.uid) : [];
    },
  };
  return ({ metadata: { namespace } }) => ({
    restore,
    list<T extends KubeObject>(resource: Resource<T>) {
      const id = kindId(resource);
      const byNamespace = getOrCreate(lists, id, () =>
        Map.groupBy(objectsOf(id), ({ metadata }) => metadata.namespace),
      );
      return (byNamespace.get(resource.namespaced ? namespace : undefined) ?? []) as T[];
    },
  });
}

/**
 * Takes the changes that a guard refuses out of the restore, and amends others. Must run before the state is reset.
 * Returns notes on the objects that are recreated, by store key.
 */
export function applyRefusals(
  plan: RestorePlan,
  { saved, kept, isOutOfScope }: RestoreFacts,
): Map<string, string> {
  const around = surroundingsIn(plan);
  const notes = new Map<string, string>();
  for (const [key, one] of new Map([...saved.objects, ...plan.now.objects])) {
    const [item, old] = [plan.now.objects.get(key), saved.objects.get(key)];
    if (item && (kept.has(item) || isOutOfScope(item))) continue;
    // Nothing can stay in a namespace that the restore deletes.
    const namespace = plan.now.objects.get(storeKey(names.Namespace, one.object.metadata.namespace ?? ''));
    if (namespace && !saved.objects.has(namespace.key) && !kept.isInUse(namespace)) continue;
    const rewind = { now: item?.object, wanted: old?.object };
    const refusal = refusalOf(rewind, around(one.object));
    const amendment = amendmentOf(rewind, around(one.object));
    if (refusal && item) kept.add(item, refusal);
    else if (refusal) {
      saved.delete(one);
      plan.except('skip', one.object, refusal);
    } else if (amendment && old) {
      saved.replace(old, amendment.object);
      if (item) plan.except('keep', item.object, amendment.note);
      else notes.set(key, amendment.note);
    }
  }
  return notes;
}

/** Adds the writes that protect other objects from the planned ones, and the warnings about those. */
export function addProtections(plan: RestorePlan): void {
  const around = surroundingsIn(plan);
  const protections = [...plan.writes.values()]
    .filter(({ object, isRemoval }) => !isRemoval && !object.metadata.deletionTimestamp)
    .flatMap(({ key, object }) => {
      const rewind = { now: plan.now.objects.get(key)?.object, wanted: object };
      for (const warning of warningsOf(rewind, around(object))) plan.amend(key, object, warning);
      return protectionsOf(rewind, around(object));
    });
  const byKey = new Map(protections.map((one) => [storeKey(one.resource, keyOf(one.object)), one]));
  for (const [key, { resource, object, metadata, note }] of byKey) {
    const patched = mergePatch(structuredClone(object), { metadata }) as AnyObject;
    plan.protect({ key, kindId: kindId(resource), object }, patched, note);
  }
}
