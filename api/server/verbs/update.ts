/**
 * Handles PUT and PATCH requests for an object or its subresources. Both verbs first derive a proposed object
 * from the stored object. They then process the proposed object in the same way, and retry if a concurrent
 * write causes a conflict.
 */

import { copyJson, sameJson } from '../../../lib/json.ts';
import { type EphemeralContainer, ephemeralChangeCauses } from '../../kinds/tasks/task-ephemeral.ts';
import { ApiError } from '../../meta/api-error.ts';
import { keepExactIntegers } from '../../meta/exact-integers.ts';
import { type AnyObject, timestamp } from '../../meta/object-meta.ts';
import { isReferencedFrom, referenceTo } from '../access/node-references.ts';
import { nodeDenialReason } from '../access/node-restriction.ts';
import { admit, admitAt, hasSlowAdmission } from '../admission/admission.ts';
import { type Review, reviewOf } from '../admission/reviews/review.ts';
import { authorOf, refuseForce } from '../apply/field-manager.ts';
import { type TrackedUpdate, trackUpdate } from '../apply/tracking.ts';
import { type Call, forbiddenToNode, keyOfCall } from '../call.ts';
import { writeParameters } from '../http/parameters.ts';
import type { ApiResponse } from '../http/request.ts';
import { CachedObject } from '../objects/cached-object.ts';
import { checkFields, isOwnKind } from '../objects/field-validation.ts';
import { encodeAtRevision } from '../objects/object-bytes.ts';
import {
  bumpGeneration,
  carryServerFields,
  checkPreconditions,
  deletionCauses,
  deletionFieldCauses,
  isDoneDeleting,
  withStatusOf,
} from '../objects/object-lifecycle.ts';
import {
  fillDefaults,
  objectOf,
  validateObject,
  validateStatus,
  warningsOf,
} from '../objects/object-validation.ts';
import { applyPatch } from '../patch/patch.ts';
import { hasMessage } from '../protobuf/message-table.ts';
import { dropUnsetFields, normalCopy, withoutFormChanges } from '../protobuf/normal-form.ts';
import { hidesState, keepHiddenState, withoutState } from '../responses/hidden-state.ts';
import { wantsNormalForm } from '../responses/negotiate.ts';
import { objectResponse } from '../responses/object-response.ts';
import { keepEmptyFields } from '../schema/empty-fields.ts';
import { invalidError } from '../schema/field-errors.ts';
import type { Changed } from '../writes/object-store.ts';
import type { Change } from '../writes/proposal.ts';
import { decodeObjectJson, duplicateList, objectBody } from './body.ts';
import { changeEndpoints } from './update-endpoints.ts';

/**
 * A function that receives a mutable copy of the stored object, and returns the new object that the request
 * wants to store.
 */
export type Proposal = (stored: AnyObject) => AnyObject;

export async function updateObject(call: Call): Promise<ApiResponse> {
  const group = call.backend.leaseGroups.join(call.served.kind, call.user);
  if (group) await group;
  const nextBody = bodyForEachAttempt(call);
  const { kind, schema } = call.served;
  // For built-in kinds, an empty field and an omitted field mean the same. If the request omits a field that
  // is stored as empty, keep the stored value. Custom resources are excluded, because only their controller
  // knows what an omitted field means.
  const isCustom = kind.storageVersion !== undefined;
  const { object } = await replaceObject(call, (stored) => {
    const proposed = nextBody();
    // `proposedOf` does this more precisely for the normal form.
    if (!isCustom && !(hasMessage(kind) && wantsNormalForm(call.request)))
      keepEmptyFields(schema.json, proposed, stored);
    // Gantry's client reads numbers as JavaScript does.
    if (!wantsNormalForm(call.request) && !isOwnKind(kind)) keepExactIntegers(proposed, stored);
    return proposed;
  });
  return objectResponse(call, object);
}

/**
 * Decodes the request's object, and returns a function that gives each attempt of the update its own copy. An attempt
 * fills in fields from the stored object, which a retry must not inherit. Most updates need only one attempt.
 */
function bodyForEachAttempt(call: Call): () => AnyObject {
  const body = objectBody(call);
  checkNames(call, body);
  // A write of a transaction has no bytes that could be decoded again.
  if (call.request.json !== undefined) return () => copyJson(body);
  const unused = [body];
  return () => unused.pop() ?? objectBody({ ...call, warnings: [] });
}

/** Handles PUT namespaces/{name}/finalize. Its admission asks the watch cache whether the namespace is empty. */
export async function finalizeNamespace(call: Call): Promise<ApiResponse> {
  await call.backend.cache.waitUntilCurrent();
  return updateObject(call);
}

export async function patchObject(call: Call): Promise<ApiResponse> {
  const { served, request, query } = call;
  refuseForce(query);
  const duplicates = duplicateList(call);
  const patch = decodeObjectJson(request.body, duplicates);
  const { fieldValidation: level } = writeParameters(query);
  const { object } = await changeObject(call, (stored) => {
    // A patch refers to the object as the client has read it.
    const target = wantsNormalForm(request) ? normalCopy(stored) : stored;
    const patched = objectOf(
      served,
      applyPatch(request.headers['content-type'] ?? '', patch, target, served.kind),
    );
    checkNames(call, patched);
    call.warnings = checkFields(served, patched, { level, duplicates, write: 'patch' });
    if (wantsNormalForm(request)) dropUnsetFields(patched);
    return patched;
  });
  return objectResponse(call, object);
}

/** Updates the managedFields of the object that is about to be stored. */
export type Track = (call: Call, update: TrackedUpdate) => void;

/**
 * Updates a stored object. The `propose` callback computes the new object, which must pass admission and
 * validation before it is stored. Throws ApiError NotFound, Conflict, Invalid or Forbidden.
 */
export function changeObject(call: Call, propose: Proposal, track?: Track): Promise<Changed> {
  return replaceObject(call, (stored) => propose(draftOf(stored)), track);
}

/** Like `changeObject`, but `propose` gets the stored object itself, and must not modify it or return a part of it. */
async function replaceObject(call: Call, propose: Proposal, track: Track = trackUpdate): Promise<Changed> {
  let last: AnyObject | undefined;
  const changed = await storeChange(call, propose, (_call, update) => {
    track(call, update);
    last = update.next;
  });
  if (changed.type !== 'removed' || !last) return changed;
  // The update dropped the last finalizer. The client gets what it wrote, although that was never stored.
  const { key, revision } = changed.object;
  return { type: 'removed', object: new CachedObject(key, revision, encodeAtRevision(last, revision)) };
}

function storeChange(call: Call, propose: Proposal, track: Track): Promise<Changed> {
  const { backend, served, query } = call;
  const { dryRun } = writeParameters(query);
  call.audit.dryRun = dryRun;
  const key = keyOfCall(call);
  const options = { dryRun, author: authorOf(call), user: call.user };
  const review = reviewOf(call, 'UPDATE');
  const updateOf = (current: CachedObject): ProposedUpdate => {
    const old = current.parse();
    return { old, proposed: proposedOf(call, old, propose), track };
  };
  const decideSlowly = async (current: CachedObject): Promise<Change> =>
    review ? decideReviewed(call, updateOf(current), review) : decideVerified(call, updateOf(current));
  if (backend.cache.isComputed(served.kind)) return changeEndpoints(call, decideSlowly, options);
  if (review || hasSlowAdmission(call))
    return backend.objects.changeAfter(served.kind, key, decideSlowly, options);
  return backend.objects.change(
    served.kind,
    key,
    (current) => decideChange(call, updateOf(current)),
    options,
  );
}

/**
 * Throws ApiError Forbidden if the caller is a node that may not read the object. Call it before applying a
 * patch, because patch errors can reveal the object's content.
 */
export function requireVisibleToNode(call: Call, old: AnyObject): void {
  const { kind } = call.served;
  const isReferenced = (node: string): boolean =>
    isReferencedFrom(call.backend, node, referenceTo(kind, old));
  const refusal = nodeDenialReason(call.user, kind, { verb: 'get', old, isReferenced });
  if (refusal) throw forbiddenToNode(call, refusal);
}

function proposedOf(call: Call, old: AnyObject, propose: Proposal): AnyObject {
  const { served } = call;
  // A node may normally update only objects that it may read, because errors could reveal an object's
  // content. POST jobs/{name}/demand is exempt. A node agent sends it to report that a client is trying to
  // reach a job, so that the autoscaler can start a job that is scaled to zero. The node may have no read
  // access to that job. The request has no body, so it cannot be used to probe the job's content.
  if (call.path.subresource !== 'demand') requireVisibleToNode(call, old);
  const proposed = propose(hidesState(call) ? withoutState(old) : old);
  keepHiddenState(call, proposed, old);
  const { uid, resourceVersion } = proposed.metadata;
  checkPreconditions(served.kind, old, { uid, resourceVersion });
  return wantsNormalForm(call.request) ? withoutFormChanges(proposed, old) : proposed;
}

interface ProposedUpdate {
  old: AnyObject;
  proposed: AnyObject;
  track: Track;
}

/** Like `decideChange`, but also runs the stages of admission that can take time. */
async function decideVerified(call: Call, update: ProposedUpdate): Promise<Change> {
  const { old, proposed } = update;
  const preparing = admitAt('prepare', call, { object: proposed, old });
  if (preparing) await preparing;
  const change = decideChange(call, update);
  if (change.type === 'put') await admitAt('verify', call, { object: change.object, old });
  return change;
}

function decideChange(call: Call, { old, proposed, track }: ProposedUpdate): Change {
  const nextOf = nextBySubresource[call.path.subresource ?? ''] ?? nextObject;
  const next = nextOf(call, proposed, old);
  track(call, { old, next, given: proposed.metadata.managedFields });
  return isDoneDeleting(next) ? { type: 'remove' } : { type: 'put', object: next, old };
}

/**
 * Computes what to store for an update to which admission webhooks or admission policies apply. They see the
 * object as it would be after the update, with defaults filled in. Mutating admission runs first, then the
 * built-in validation, and then validating admission.
 */
async function decideReviewed(call: Call, update: ProposedUpdate, review: Review): Promise<Change> {
  const { served, path } = call;
  const { old, proposed: given, track } = update;
  const shown = ['status', 'approval', 'retry', 'stop'].includes(path.subresource ?? '')
    ? withStatusOf(call.served.kind, given, old)
    : carryServerFields(served.kind, given, old);
  fillDefaults(served, shown, old);
  const changed = objectOf(served, await review.change(shown, old));
  served.schema.prune(changed);
  checkNames(call, changed);
  const { managedFields, ...metadata } = changed.metadata;
  const proposed = { ...changed, metadata: { ...metadata, managedFields: given.metadata.managedFields } };
  let change: Change;
  try {
    change = await decideVerified(call, { old, proposed: proposed as AnyObject, track });
  } catch (error) {
    throw review.explain(error);
  }
  await review.check(change.type === 'put' ? change.object : (proposed as AnyObject), old);
  return change;
}

/**
 * Returns a mutable copy of an object. managedFields is shared instead of copied, because it is large and is
 * never modified in place.
 */
function draftOf(stored: AnyObject): AnyObject {
  const { metadata, ...rest } = stored;
  const { managedFields, ...ownMetadata } = metadata;
  const draft = copyJson({ ...rest, metadata: ownMetadata }) as AnyObject;
  if (managedFields) draft.metadata.managedFields = managedFields;
  return draft;
}

function nextObject(call: Call, proposed: AnyObject, old: AnyObject): AnyObject {
  const { kind } = call.served;
  const next = carryServerFields(kind, proposed, old);
  validateObject(call.served, next, old);
  const causes = [
    ...deletionCauses(next, old),
    ...(isOwnKind(kind) ? [] : deletionFieldCauses(proposed, old)),
  ];
  if (causes.length > 0) throw invalidError(kind, old.metadata.name, causes);
  admit(call, next, old);
  bumpGeneration(kind, next, old);
  call.warnings.push(...warningsOf(call.served, next, old));
  return next;
}

/** For each subresource, the function that computes the updated object. */
const nextBySubresource: Readonly<Record<string, typeof nextObject>> = {
  status: nextStatus,
  demand: nextStatus,
  ephemeralcontainers: nextEphemeral,
  finalize: nextFinalizers,
  // The handler of a POST has computed the whole status.
  approval: (call, proposed, old) =>
    (call.verb === 'create' ? nextStatus : nextApproval)(call, proposed, old),
  retry: nextStatus,
  stop: nextStatus,
};

interface ApprovalCondition {
  lastUpdateTime?: string;
  lastTransitionTime?: string;
}

/**
 * Applies an update to a CertificateSigningRequest's approval subresource. Only the conditions change, and
 * missing timestamps are filled in.
 */
function nextApproval(call: Call, proposed: AnyObject, old: AnyObject): AnyObject {
  const { conditions = [] } = (proposed['status'] ?? {}) as { conditions?: ApprovalCondition[] };
  const now = timestamp(call.backend.clock.now());
  const dated = conditions.map((one) => ({ lastUpdateTime: now, lastTransitionTime: now, ...one }));
  return nextStatus(call, { ...proposed, status: { ...(old['status'] as object), conditions: dated } }, old);
}

/** Applies an update to a Namespace's finalize subresource. Only `spec.finalizers` changes. */
function nextFinalizers(call: Call, proposed: AnyObject, old: AnyObject): AnyObject {
  const { finalizers } = (proposed.spec ?? {}) as { finalizers?: string[] };
  const { finalizers: _before, ...spec } = (old.spec ?? {}) as { finalizers?: string[] };
  return nextObject(
    call,
    { ...old, metadata: { ...old.metadata }, spec: { ...spec, ...(finalizers ? { finalizers } : {}) } },
    old,
  );
}

function nextEphemeral(call: Call, proposed: AnyObject, old: AnyObject): AnyObject {
  const { kind } = call.served;
  const added = (proposed.spec as EphemeralSpec | undefined)?.ephemeralContainers;
  const { ephemeralContainers, ...spec } = (old.spec ?? {}) as EphemeralSpec;
  const next: AnyObject = {
    ...old,
    metadata: { ...old.metadata },
    spec: { ...spec, ...(added ? { ephemeralContainers: added } : {}) },
  };
  validateObject(call.served, next);
  const causes = ephemeralChangeCauses(added, ephemeralContainers);
  if (causes.length > 0) throw invalidError(kind, old.metadata.name, causes);
  admit(call, next, old);
  bumpGeneration(kind, next, old);
  const warnings = warningsOf(call.served, next, old);
  call.warnings.push(...warnings.filter((warning) => warning.startsWith('spec.ephemeralContainers')));
  return next;
}

interface EphemeralSpec {
  ephemeralContainers?: EphemeralContainer[];
}

function nextStatus(call: Call, proposed: AnyObject, old: AnyObject): AnyObject {
  const next = withStatusOf(call.served.kind, proposed, old);
  if (call.served.kind.strategy.statusWritesLabels && !sameJson(next.metadata, old.metadata)) {
    // The labels and annotations of a Pod select queues, images and security settings, so a change of them gets the
    // same checks as in an update of the Pod itself.
    const { subresource: _status, ...path } = call.path;
    next.metadata = nextObject({ ...call, path }, draftOf(next), old).metadata;
  }
  validateStatus(call.served, next, old);
  admit(call, next, old);
  return next;
}

/** Throws BadRequest if the name or namespace in the body differs from the URL. */
export function checkNames({ path, served }: Call, { metadata }: AnyObject): void {
  if (metadata.name !== undefined && metadata.name !== '' && metadata.name !== path.name) {
    throw new ApiError(
      'BadRequest',
      `the name of the object (${String(metadata.name).slice(0, 253)}) does not match the name on the URL (${path.name})`,
    );
  }
  if (served.kind.namespaced && metadata.namespace && metadata.namespace !== path.namespace)
    throw new ApiError('BadRequest', 'the namespace of the object does not match the namespace on the URL');
}
