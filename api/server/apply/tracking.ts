/**
 * Updates managedFields for writes other than server-side apply: creates, updates and patches. The request's
 * field manager becomes the sole owner of the fields that it changed. Removed fields lose their owners.
 *
 * Objects that Gantry's own components create get no managedFields, so they avoid the cost of tracking
 * (docs/design/0004-server-side-apply.md).
 */

import { sameJson } from '../../../lib/json.ts';
import type { AnyKind } from '../../kinds/define-kind.ts';
import type { AnyObject, ManagedFieldsEntry } from '../../meta/object-meta.ts';
import { timestamp } from '../../meta/object-meta.ts';
import type { Call } from '../call.ts';
import { isOwnKind } from '../objects/field-validation.ts';
import { hidesState, withoutState } from '../responses/hidden-state.ts';
import { wantsNormalForm } from '../responses/negotiate.ts';
import { invalidError } from '../schema/field-errors.ts';
import { nodeNameOf, type User } from '../user.ts';
import { changedFields, fieldsOfNew } from './extract.ts';
import { updateManager } from './field-manager.ts';
import { difference, type FieldSet, inOrder, isEmptySet, noFields, union } from './field-set.ts';
import {
  decodeOwnerships,
  encodeOwnerships,
  isReset,
  isSameManager,
  managedFieldsCauses,
  type Ownership,
} from './managed-fields.ts';
import { type TrackedView, trackedView } from './tracked-view.ts';

/** A function that returns the field managers of a new object. */
export type Track = (call: Call, object: AnyObject) => Ownership[];

/**
 * Returns whether fields are managed exactly as in Kubernetes: the creator of an object does not own what admission
 * adds, and an applied configuration is compared literally with the JSON that the client reads. Gantry's own kinds and
 * clients keep the rules that they were released with.
 */
export function followsKubernetes({ request, served }: Call): boolean {
  return wantsNormalForm(request) && !isOwnKind(served.kind);
}

/** A client can turn off field ownership tracking for a new object by sending `managedFields: [{}]`. */
export function trackerOf({ metadata }: AnyObject): Track {
  return isReset(metadata.managedFields) ? () => [] : trackCreate;
}

/** The creator of an object owns every field. */
function trackCreate(call: Call, object: AnyObject): Ownership[] {
  if (isComponent(call.user)) return [];
  const { kind, schema } = call.served;
  const fields = fieldsOfNew(schema.json, trackedView(kind, object, undefined));
  return [{ ...updateManager(call), time: timestamp(call.backend.clock.now()), fields }];
}

export interface TrackedUpdate {
  old: AnyObject;
  /** The object to be stored. Its `managedFields` are updated in place. */
  next: AnyObject;
  /** The managedFields that the client sent in the request. */
  given: readonly ManagedFieldsEntry[] | undefined;
}

/**
 * Updates managedFields for an update or a non-apply patch. Throws ApiError Invalid if the client sent
 * malformed managedFields.
 */
export function trackUpdate(call: Call, update: TrackedUpdate): void {
  setOwnerships(call.served.kind, update.next, ownershipsAfter(call, update));
}

function ownershipsAfter(call: Call, { old, next, given }: TrackedUpdate): readonly Ownership[] {
  const ownerships = ownershipsBefore(call, old, given);
  // Do not track field ownership for an object that has no managedFields, because the earlier owners of its
  // fields are unknown. Tracking starts with the first server-side apply.
  if (ownerships.length === 0) return [];
  const touched = hidesState(call)
    ? touchedParts(call, withoutState(old), withoutState(next))
    : touchedParts(call, old, next);
  if (!touched) return ownerships;
  // Writes by Gantry's own components are normally not recorded in managedFields. Writes to the `scale`
  // subresource are always recorded, so that an autoscaler owns `replicas`. Otherwise an apply would silently
  // reset the replica count.
  const isRecorded = !isComponent(call.user) || call.path.subresource === 'scale';
  const mine = isRecorded ? updateManager(call) : undefined;
  if (!mine && !ownerships.some(({ fields }) => ownsPartOf(fields, touched))) return ownerships;
  const { json } = call.served.schema;
  const changed = changedFields(json, touched.old, touched.next);
  const removed = difference(changedFields(json, touched.next, touched.old), changed);
  const both = union(changed, removed);
  const left = ownerships.map((ownership) => {
    const lost = mine && isSameManager(ownership, mine) ? removed : both;
    return { ...ownership, fields: difference(ownership.fields, lost) };
  });
  if (!mine || isEmptySet(both)) return left;
  const time = timestamp(call.backend.clock.now());
  return withChange(left, { ...mine, time, fields: changed });
}

function ownershipsBefore(
  { path, served }: Call,
  { metadata }: AnyObject,
  given: TrackedUpdate['given'],
): Ownership[] {
  if (path.subresource !== undefined || !given?.length || sameJson(given, metadata.managedFields))
    return decodeOwnerships(metadata.managedFields);
  if (isReset(given)) return [];
  const causes = managedFieldsCauses(given);
  if (causes.length > 0) throw invalidError(served.kind, metadata.name, causes);
  return decodeOwnerships(given);
}

/**
 * Returns the old and new values of the top-level fields that differ, or undefined if none does. Only these
 * fields need a detailed comparison.
 */
function touchedParts(
  { served, path }: Call,
  old: AnyObject,
  next: AnyObject,
): { old: TrackedView; next: TrackedView } | undefined {
  const before = trackedView(served.kind, old, path.subresource);
  const after = trackedView(served.kind, next, path.subresource);
  const names = [...new Set([...Object.keys(before), ...Object.keys(after)])];
  const touched = names.filter((name) => !sameJson(before[name], after[name]));
  if (touched.length === 0) return undefined;
  const part = (view: TrackedView): TrackedView =>
    Object.fromEntries(touched.filter((name) => name in view).map((name) => [name, view[name]]));
  return { old: part(before), next: part(after) };
}

function ownsPartOf(fields: FieldSet, { old, next }: { old: TrackedView; next: TrackedView }): boolean {
  return Object.keys({ ...old, ...next }).some((name) => `f:${name}` in fields);
}

function withChange(ownerships: readonly Ownership[], change: Ownership): Ownership[] {
  const before = ownerships.find((ownership) => isSameManager(ownership, change));
  const fields = inOrder(union(before?.fields ?? noFields, change.fields));
  return [...ownerships.filter((ownership) => ownership !== before), { ...change, fields }];
}

export function setOwnerships(kind: AnyKind, object: AnyObject, ownerships: readonly Ownership[]): void {
  const untracked = kind.strategy.untrackedSpecFields?.(object) ?? [];
  const tracked = kind.strategy.ignoresSpecUpdates
    ? ownerships.map(({ fields: { 'f:spec': _spec, ...fields }, ...manager }) => ({ ...manager, fields }))
    : untracked.reduce(withoutSpecField, ownerships);
  const entries = encodeOwnerships(tracked);
  if (entries) object.metadata.managedFields = entries;
  else delete object.metadata.managedFields;
}

function withoutSpecField(ownerships: readonly Ownership[], name: string): Ownership[] {
  return ownerships.map((ownership) => {
    const owned = ownership.fields['f:spec']?.[`f:${name}`];
    return owned
      ? { ...ownership, fields: difference(ownership.fields, { 'f:spec': { [`f:${name}`]: owned } }) }
      : ownership;
  });
}

/**
 * Returns whether the user is one of Gantry's own components, based on the user name. Only certificates
 * issued by the cluster CA can carry a component's user name.
 */
function isComponent(user: User): boolean {
  return user.name.startsWith('system:gantry-') || nodeNameOf(user) !== undefined;
}
