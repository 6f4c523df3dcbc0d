/**
 * Handles delete and deletecollection. An object is removed immediately, or marked as terminating until its
 * grace period and finalizers are done.
 */

import { nextTurn } from '../../../lib/in-turns.ts';
import { ApiError, asApiError, undefinedIfNotFound } from '../../meta/api-error.ts';
import type { AnyObject } from '../../meta/object-meta.ts';
import { turnFor } from '../access/request-turns.ts';
import { admitDeletion } from '../admission/admission.ts';
import { reviewOf } from '../admission/reviews/review.ts';
import { authorOf } from '../apply/field-manager.ts';
import { type Call, keyOfCall } from '../call.ts';
import { deleteParameters } from '../http/parameters.ts';
import type { ApiResponse } from '../http/request.ts';
import type { CachedObject } from '../objects/cached-object.ts';
import { checkPreconditions, isDoneDeleting, markDeleted } from '../objects/object-lifecycle.ts';
import { listResponse } from '../responses/list-response.ts';
import { objectResponse } from '../responses/object-response.ts';
import { mapConcurrently } from '../transactions/concurrency.ts';
import { componentNames, nodeNameOf } from '../user.ts';
import { parseSelection, selects, selectsConverted } from '../watch/selection.ts';
import type { Guard } from '../writes/disruption-guard.ts';
import type { Changed } from '../writes/object-store.ts';
import type { Change } from '../writes/proposal.ts';
import { deleteBody } from './body.ts';
import { deletedResponse } from './deleted-response.ts';

type DeleteParameters = ReturnType<typeof deleteParameters> & {
  guard?: Guard;
  /** Sees the version of the object that would be deleted, and throws to refuse the deletion. */
  check?: (object: AnyObject) => void;
};

export async function deleteObject(call: Call): Promise<ApiResponse> {
  const parameters = deleteParameters(call.query, deleteBody(call));
  const { type, object } = await deleteOne(call, keyOfCall(call), parameters);
  return type === 'removed' ? deletedResponse(call, object) : objectResponse(call, object);
}

/**
 * Deletes all matching objects and returns their last state. Objects that were concurrently deleted are
 * omitted. If one of the server's own rules refuses an object, nothing is deleted. If a deletion fails later, such
 * as in a webhook, the error says how many objects were deleted.
 */
export async function deleteCollection(call: Call): Promise<ApiResponse> {
  const { backend, served, path, query } = call;
  const parameters = deleteParameters(query, deleteBody(call));
  const selection = parseSelection(served.kind, path.namespace, query);
  const revision = await backend.cache.waitUntilCurrent();
  let found = [...backend.cache.kind(served.kind).list({ namespace: path.namespace })].filter((object) =>
    selects(selection, object),
  );
  if (selection.convertedFields.length > 0)
    found = (await backend.converter.readAll(served.kind, found)).filter((object) =>
      selectsConverted(selection, object),
    );
  await inPortions(call, found, async (portion) => {
    for (const object of portion) checkDeletion(call, object.read(), parameters);
  });
  const deleted: CachedObject[] = [];
  const deleteFound = async ({ key }: CachedObject): Promise<void> => {
    const result = await deleteOne(call, key, parameters).catch(undefinedIfNotFound);
    if (result) deleted.push(result.object);
  };
  await inPortions(call, found, (portion) => mapConcurrently(portion, 32, deleteFound)).catch(
    (error: unknown) => {
      if (deleted.length === 0 || parameters.dryRun) throw error;
      const { reason, message, details } = asApiError(error);
      const progress = `${deleted.length} of the ${found.length} selected objects were deleted`;
      throw new ApiError(reason, `${message} (${progress})`, details, error);
    },
  );
  return listResponse(call, deleted, { resourceVersion: String(revision) });
}

/** Each object is parsed several times, so a portion of this size takes a few hundredths of a second. */
const portionBytes = 512 * 1024;

/** Visits the objects in batches, and lets other tenants' requests run between the batches. */
async function inPortions(
  { backend, user, path: { namespace } }: Call,
  objects: readonly CachedObject[],
  visit: (portion: CachedObject[]) => Promise<unknown>,
): Promise<void> {
  let [start, bytes] = [0, 0];
  for (const [index, object] of objects.entries()) {
    bytes += object.bytes.length;
    if (bytes < portionBytes && index < objects.length - 1) continue;
    if (start > 0) await nextTurn();
    await turnFor(backend.turns, { user, namespace, bytes });
    await visit(objects.slice(start, index + 1));
    [start, bytes] = [index + 1, 0];
  }
}

/** Deletes one object, or marks it as terminating. Throws ApiError NotFound, Conflict or Forbidden. */
export function deleteOne(call: Call, key: string, parameters: DeleteParameters): Promise<Changed> {
  const { objects } = call.backend;
  const options = { ...parameters, author: authorOf(call) };
  call.audit.dryRun = parameters.dryRun;
  const decide = (current: CachedObject): Change => decideDelete(call, current, parameters);
  // Skip the DELETE admission check if this deletion is an eviction. The request has already passed admission
  // as an eviction.
  const review = call.path.subresource === undefined ? reviewOf(call, 'DELETE') : undefined;
  if (!review) return objects.change(call.served.kind, key, decide, options);
  const decideReviewed = async (current: CachedObject): Promise<Change> => {
    const change = decide(current);
    await review.checkFixed({ old: current.parse() });
    return change;
  };
  return objects.changeAfter(call.served.kind, key, decideReviewed, options);
}

/**
 * Checks preconditions, node restrictions and admission for a delete. Throws ApiError Conflict or Forbidden.
 */
export function checkDeletion(call: Call, old: AnyObject, { preconditions = {} }: DeleteParameters): void {
  checkPreconditions(call.served.kind, old, preconditions);
  admitDeletion(call, old);
}

function decideDelete(call: Call, current: CachedObject, parameters: DeleteParameters): Change {
  const { kind } = call.served;
  const { cache, clock } = call.backend;
  const old = current.parse();
  checkDeletion(call, old, parameters);
  parameters.check?.(old);
  const next = markDeleted(kind, old, withGrace(call, parameters), clock.now());
  if (isDoneDeleting(next)) return { type: 'remove', old };
  if (parameters.cause && old.metadata.deletionTimestamp === undefined)
    kind.strategy.recordCause?.(next, parameters.cause, (of, key) => cache.kind(of).get(key)?.read());
  return { type: 'put', object: next };
}

/**
 * Turns a forced delete (grace period 0) into a delete with a one-second grace period. With 0, a task would
 * vanish from the API at once, while its containers might still be running. Only node agents and controllers
 * may use 0, because only they can know that the task has stopped or that its node no longer exists.
 */
function withGrace({ user }: Call, parameters: DeleteParameters): DeleteParameters {
  const knows = nodeNameOf(user) !== undefined || user.name === componentNames.controllers;
  return knows || parameters.gracePeriodSeconds !== 0 ? parameters : { ...parameters, gracePeriodSeconds: 1 };
}
