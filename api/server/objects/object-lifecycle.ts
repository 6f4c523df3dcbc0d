/**
 * Manages the fields that the server owns in objects of every kind: their initial values, which of them an
 * update cannot change, and how deletion changes them. All functions are pure.
 *
 * A delete request removes an object at once, unless the object has a grace period or finalizers. Such an
 * object is first marked as terminating, and is removed later.
 */

import { sameJson } from '../../../lib/json.ts';
import type { Random } from '../../../lib/random.ts';
import type { AnyKind } from '../../kinds/define-kind.ts';
import { apiVersionOf, names } from '../../kinds/names.ts';
import { ApiError, type Cause, causeIf, type ErrorDetails } from '../../meta/api-error.ts';
import { type AnyObject, timestamp } from '../../meta/object-meta.ts';
import { isOwnKind } from './field-validation.ts';
import { kindId } from './keys.ts';

export const foregroundFinalizer = 'foregroundDeletion';
export const orphanFinalizer = 'orphan';

const uidBytes = Buffer.alloc(16);

/** Returns a version 4 UUID generated from the given random source. */
export function newUid(random: Random): string {
  for (let at = 0; at < uidBytes.length; at += 4)
    uidBytes.writeUInt32BE(Math.floor(random.next() * 0x1_0000_0000), at);
  uidBytes[6] = (uidBytes[6]! & 0x0f) | 0x40;
  uidBytes[8] = (uidBytes[8]! & 0x3f) | 0x80;
  const hex = uidBytes.toString('hex');
  return `${hex.slice(0, 8)}-${hex.slice(8, 12)}-${hex.slice(12, 16)}-${hex.slice(16, 20)}-${hex.slice(20)}`;
}

/**
 * Clears the fields that a client may not set on create. Runs after the name is chosen and before the kind's
 * defaulting.
 */
export function startObject(kind: AnyKind, draft: AnyObject): void {
  draft.apiVersion = apiVersionOf(kind);
  draft.kind = kind.kind;
  const { metadata } = draft;
  for (const field of [
    'uid',
    'resourceVersion',
    'generation',
    'creationTimestamp',
    'deletionTimestamp',
    'deletionGracePeriodSeconds',
    'managedFields',
    'selfLink',
  ]) {
    delete (metadata as unknown as Record<string, unknown>)[field];
  }
  if (kind.statusSubresource && !kind.strategy.keepsInitialStatus) delete draft.status;
}

/**
 * Sets the uid, generation and creationTimestamp of a new object. It must run after defaulting, because the
 * defaulting code treats an object as new only if it has no uid.
 */
export function stampObject(draft: AnyObject, { nowMs, random }: { nowMs: number; random: Random }): void {
  draft.metadata.uid = newUid(random);
  draft.metadata.generation = 1;
  draft.metadata.creationTimestamp = timestamp(nowMs);
}

/**
 * Returns a copy of the `proposed` object in which the server-owned fields and the status are taken from the
 * `old` object.
 */
export function carryServerFields(kind: AnyKind, proposed: AnyObject, old: AnyObject): AnyObject {
  const { resourceVersion: _version, ...kept } = proposed.metadata;
  const metadata = {
    ...kept,
    name: old.metadata.name,
    uid: old.metadata.uid,
    generation: old.metadata.generation,
    creationTimestamp: old.metadata.creationTimestamp,
    deletionTimestamp: old.metadata.deletionTimestamp,
    deletionGracePeriodSeconds: old.metadata.deletionGracePeriodSeconds,
    managedFields: old.metadata.managedFields,
    namespace: old.metadata.namespace,
    ...(isOwnKind(kind) && { generateName: old.metadata.generateName }),
  } as AnyObject['metadata'];
  const next: AnyObject = { ...proposed, apiVersion: old.apiVersion, kind: old.kind, metadata };
  if (kind.statusSubresource) {
    if (old.status === undefined) delete next.status;
    else next.status = old.status;
  }
  return next;
}

/**
 * Returns `old` with the status of `proposed`. For standard Kubernetes kinds, the annotations are copied too,
 * because clients write annotations and status in the same request. For example, kube-controller-manager sets
 * a Deployment's revision annotation in a status update. A Pod also takes its labels from `proposed`.
 */
export function withStatusOf(kind: AnyKind, proposed: AnyObject, old: AnyObject): AnyObject {
  const { status: _status, ...rest } = old;
  const isCustom = kind.storageVersion !== undefined;
  // Field tracking changes the metadata in place, and later steps compare the result with `old`.
  rest.metadata = { ...old.metadata };
  const labels = kind.strategy.statusWritesLabels ? (['labels'] as const) : [];
  if (!isOwnKind(kind) && !isCustom)
    for (const field of [...labels, 'annotations'] as const) {
      const written = proposed.metadata[field];
      if (written === undefined) delete rest.metadata[field];
      else rest.metadata[field] = written;
    }
  return proposed.status === undefined ? rest : { ...rest, status: proposed.status };
}

/** Increments the generation if anything other than metadata and status has changed, or metadata that the kind counts. */
export function bumpGeneration(kind: AnyKind, next: AnyObject, old: AnyObject): void {
  const outside = new Set(['metadata', 'status', ...(kind.strategy.fieldsOutsideGeneration ?? [])]);
  const fields = new Set([...Object.keys(next), ...Object.keys(old)]);
  const counted = kind.strategy.metadataInGeneration;
  if (
    [...fields].some((field) => !outside.has(field) && !sameJson(next[field], old[field])) ||
    (counted && !sameJson(counted(next.metadata), counted(old.metadata)))
  )
    next.metadata.generation = (old.metadata.generation ?? 1) + 1;
}

/** Refuses an update that sets the fields of a deletion, which only a delete request may do. */
export function deletionFieldCauses(proposed: AnyObject, old: AnyObject): Cause[] {
  return (['deletionTimestamp', 'deletionGracePeriodSeconds'] as const)
    .filter(
      (name) =>
        old.metadata.deletionTimestamp === undefined && (proposed.metadata[name] ?? undefined) !== undefined,
    )
    .map((name) => ({
      field: `metadata.${name}`,
      message: 'Invalid value: field is immutable; send a delete request instead',
      reason: 'FieldValueInvalid',
    }));
}

/** Validates an update to a terminating object: finalizers may be removed but not added. */
export function deletionCauses(next: AnyObject, old: AnyObject): Cause[] {
  if (old.metadata.deletionTimestamp === undefined) return [];
  const before = old.metadata.finalizers ?? [];
  const added = (next.metadata.finalizers ?? []).filter((finalizer) => !before.includes(finalizer));
  const message = `no new finalizers can be added if the object is being deleted, found new finalizers ${JSON.stringify(added)}`;
  return causeIf('metadata.finalizers', added.length > 0 && message, 'FieldValueForbidden');
}

/** Returns whether a terminating object can be removed: its grace period is zero and it has no finalizers. */
export function isDoneDeleting({ metadata }: AnyObject): boolean {
  const { deletionTimestamp, deletionGracePeriodSeconds = 0, finalizers = [] } = metadata;
  return deletionTimestamp !== undefined && deletionGracePeriodSeconds === 0 && finalizers.length === 0;
}

export interface DeleteOptions {
  gracePeriodSeconds?: number;
  propagationPolicy?: 'Background' | 'Foreground' | 'Orphan';
  preconditions?: { uid?: string; resourceVersion?: string };
}

/**
 * Returns the object marked for deletion. Use `isDoneDeleting` to check whether it can be removed
 * immediately.
 */
export function markDeleted(kind: AnyKind, old: AnyObject, options: DeleteOptions, nowMs: number): AnyObject {
  const { finalizers: _finalizers, ...metadata } = old.metadata;
  // Nothing depends on an Event, and the garbage collector does not watch them, so its finalizers would remain.
  const isEvent = kindId(kind) === kindId(names.Event);
  const finalizers = finalizersAfter(old, isEvent ? undefined : options.propagationPolicy);
  const next: AnyObject = {
    ...old,
    metadata: {
      ...metadata,
      ...(finalizers.length > 0 ? { finalizers } : {}),
      ...deadlineAfter(kind, old, options, nowMs),
    },
  };
  kind.strategy.beginDeletion?.(next, old);
  return next;
}

/**
 * Returns the deletion timestamp and grace period. The first delete sets them; later deletes can shorten the
 * grace period but never extend it.
 */
function deadlineAfter(
  kind: AnyKind,
  old: AnyObject,
  { gracePeriodSeconds }: DeleteOptions,
  nowMs: number,
): Partial<AnyObject['metadata']> {
  const { deletionTimestamp, deletionGracePeriodSeconds: granted = 0, generation = 1 } = old.metadata;
  const usual = kind.strategy.gracePeriodSeconds?.(old) ?? 0;
  const wanted = usual === 0 ? 0 : (gracePeriodSeconds ?? usual);
  if (deletionTimestamp === undefined) {
    return {
      generation: generation + 1,
      deletionTimestamp: timestamp(nowMs + wanted * 1000),
      deletionGracePeriodSeconds: wanted,
    };
  }
  // The object is already terminating, so this request can only bring the deadline forward. Normally that
  // takes an explicit, shorter gracePeriodSeconds. The exception is an object that no longer needs any grace
  // period, such as a task that has exited since the first delete request. Any delete request cuts its grace
  // period to 0.
  if (wanted >= granted || (gracePeriodSeconds === undefined && usual > 0)) return {};
  const deadlineMs = Date.parse(deletionTimestamp) - (granted - wanted) * 1000;
  return { deletionTimestamp: timestamp(deadlineMs), deletionGracePeriodSeconds: wanted };
}

function finalizersAfter({ metadata }: AnyObject, policy: DeleteOptions['propagationPolicy']): string[] {
  const { finalizers = [] } = metadata;
  if (policy === undefined) return finalizers;
  const others = finalizers.filter((name) => name !== foregroundFinalizer && name !== orphanFinalizer);
  if (policy === 'Foreground') return [...others, foregroundFinalizer];
  return policy === 'Orphan' ? [...others, orphanFinalizer] : others;
}

/** Throws ApiError Conflict if the object's uid or resourceVersion does not match the preconditions. */
export function checkPreconditions(
  resource: { group: string; plural: string },
  old: AnyObject,
  { uid, resourceVersion }: { uid?: string | undefined; resourceVersion?: string | undefined },
): void {
  const { name, uid: actualUid } = old.metadata;
  if (uid && uid !== actualUid) {
    throw conflict(
      resource,
      name,
      `Precondition failed: UID in precondition: ${uid}, UID in object meta: ${actualUid}`,
    );
  }
  if (resourceVersion && resourceVersion !== old.metadata.resourceVersion) {
    throw conflict(
      resource,
      name,
      'the object has been modified; please apply your changes to the latest version and try again',
    );
  }
}

function detailsOf({ group, plural }: { group: string; plural: string }, name: string): ErrorDetails {
  return { name, group, kind: plural };
}

export function conflict(resource: { group: string; plural: string }, name: string, why: string): ApiError {
  const message = `Operation cannot be fulfilled on ${qualified(resource)} ${JSON.stringify(name)}: ${why}`;
  return new ApiError('Conflict', message, detailsOf(resource, name));
}

/** Returns the error for a write that a rule of the cluster refuses. `causes` names the fields that break the rule. */
export function forbiddenWrite(
  resource: { group: string; plural: string },
  name: string,
  { why, causes }: { why: string; causes?: Cause[] },
): ApiError {
  return new ApiError('Forbidden', `${qualified(resource)} ${JSON.stringify(name)} is forbidden: ${why}`, {
    ...detailsOf(resource, name),
    ...(causes && { causes }),
  });
}

export function notFound(resource: { group: string; plural: string }, name: string): ApiError {
  const message = `${qualified(resource)} ${JSON.stringify(name)} not found`;
  return new ApiError('NotFound', message, detailsOf(resource, name));
}

/** Returns the resource name as used in messages, such as `jobs.gantry.dev` or `nodes`. */
export function qualified({ group, plural }: { group: string; plural: string }): string {
  return group === '' ? plural : `${plural}.${group}`;
}
