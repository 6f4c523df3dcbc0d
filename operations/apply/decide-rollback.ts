/**
 * Decides how to revert what an apply did to one object. Pure functions.
 *
 * Invariant: a rollback deletes no object, and changes a field only if it still has the value that the apply wrote.
 */

import { isDeepStrictEqual } from 'node:util';
import { followedAnnotation } from '../../api/kinds/jobs/job-labels.ts';
import { traitsOf } from '../../api/kinds/names.ts';
import { settingsAnnotation } from '../../api/kinds/tasks/config-pins.ts';
import type { AnyObject } from '../../api/meta/object-meta.ts';
import { copyJson, isJsonObject } from '../../lib/json.ts';
import type { Applied } from './apply-objects.ts';
import type { Json } from './canonical-json.ts';
import { isGantryJob } from './job-order.ts';
import type { DesiredObject } from './manifest-objects.ts';
import { threeWayMergePatch } from './three-way-merge.ts';

export type AppliedObject = Applied & Pick<DesiredObject, 'resource'>;

/** The spec fields of a StatefulSet and of a Job that say when claims are deleted. */
const retentionFields = ['persistentVolumeClaimRetentionPolicy', 'identity'];

/** Returns the reason why a rollback skips the object, or undefined if the object can be reverted. */
export function whyKept({ resource, object, verb }: AppliedObject): string | undefined {
  if (verb === 'created') return 'it is new, and a rollback deletes nothing';
  if (isGantryJob(object) && object.spec?.['type'] === 'Batch') return 'a batch job cannot be undone';
  return traitsOf(resource).restorable ? undefined : `${resource.plural} are not rolled back`;
}

interface Versions<T> {
  before: T;
  applied: T;
  live: T;
}

export interface Reversal {
  /** A merge patch for the live object. Empty if there is nothing to revert. */
  patch: Json;
  /** The object with the patch applied. */
  wanted: AnyObject;
  /** The applied fields that are not reverted. */
  keptFields: string[];
  /** The applied fields that another client has changed since. */
  conflicts: string[];
}

export function decideRollback(versions: Versions<AnyObject>): Reversal {
  const [before, applied, live] = [
    contentOf(versions.before),
    contentOf(versions.applied),
    contentOf(versions.live),
  ];
  const keptFields = protectedFields(versions).filter(
    (field) => !isDeepStrictEqual(before.spec?.[field], applied.spec?.[field]),
  );
  for (const field of keptFields) for (const { spec } of [before, applied, live]) delete spec?.[field];
  if (isGantryJob(live)) adoptConfigPins(applied, live);
  const conflicts: string[] = [];
  const restored = reverted({ before, applied, live }, [], conflicts) as AnyObject;
  const keptSpec = Object.fromEntries(keptFields.map((field) => [field, versions.live.spec?.[field]]));
  return {
    patch: threeWayMergePatch(live, restored, live),
    wanted: {
      ...restored,
      metadata: { ...versions.live.metadata, ...restored.metadata },
      ...(restored.spec && { spec: { ...restored.spec, ...keptSpec } }),
    },
    keptFields: keptFields.map((field) => `spec.${field}`),
    conflicts,
  };
}

function contentOf({
  status: _status,
  metadata: { name, labels = {}, annotations = {} },
  ...content
}: AnyObject): AnyObject {
  return copyJson({ ...content, metadata: { name, labels, annotations } });
}

/** Returns the spec fields not to revert, because that could delete claims or undo scaling done after the apply. */
function protectedFields({ applied, live }: Versions<AnyObject>): string[] {
  const isRescaled = live.spec?.['replicas'] !== applied.spec?.['replicas'];
  return isRescaled ? [...retentionFields, 'replicas'] : retentionFields;
}

/**
 * Copies into `applied` the ConfigMap revisions that the job controller pinned after the apply. The rollback then
 * reverts them too, so the job returns to its exact earlier template and its old tasks keep running.
 */
function adoptConfigPins(applied: AnyObject, live: AnyObject): void {
  const templateOf = (job: AnyObject): AnyObject => job.spec!['template'] as AnyObject;
  for (const [to, from, name] of [
    [applied, live, followedAnnotation],
    [templateOf(applied), templateOf(live), settingsAnnotation],
  ] as const) {
    const value = from.metadata.annotations?.[name];
    if (value !== undefined) to.metadata.annotations = { ...to.metadata.annotations, [name]: value };
  }
}

/** Returns `live` with the apply undone, treating each list as one value, as apply does. Appends to `conflicts`. */
function reverted(
  { before, applied, live }: Versions<unknown>,
  path: readonly string[],
  conflicts: string[],
): unknown {
  if (isDeepStrictEqual(before, applied) || isDeepStrictEqual(live, before)) return live;
  if (isDeepStrictEqual(live, applied)) return before;
  const maps = [before ?? {}, applied ?? {}, live ?? {}];
  if (!maps.every(isJsonObject)) {
    conflicts.push(path.join('.'));
    return live;
  }
  const entries = [...new Set(maps.flatMap(Object.keys))].map((key) => {
    const [before, applied, live] = maps.map((map) => (Object.hasOwn(map, key) ? map[key] : undefined));
    return [key, reverted({ before, applied, live }, [...path, key], conflicts)];
  });
  return Object.fromEntries(entries.filter(([, value]) => value !== undefined));
}
