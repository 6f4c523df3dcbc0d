/**
 * Handles get requests. Objects are served from the watch cache once it has reached the requested
 * resourceVersion.
 */
import { traitsOf } from '../../kinds/names.ts';
import { ApiError } from '../../meta/api-error.ts';
import { badParameter, countOf } from '../../meta/query-values.ts';
import { isHiddenFromProxy } from '../access/ingress-references.ts';
import { isReferencedFrom } from '../access/node-references.ts';
import { nodeDenialReason } from '../access/node-restriction.ts';
import { type Call, forbiddenToNode, keyOfCall } from '../call.ts';
import { refuseUnreadable } from '../encryption/unreadable.ts';
import { readParameters } from '../http/parameters.ts';
import type { ApiResponse } from '../http/request.ts';
import { CachedObject } from '../objects/cached-object.ts';
import { storeKey } from '../objects/keys.ts';
import { notFound } from '../objects/object-lifecycle.ts';
import { objectResponse } from '../responses/object-response.ts';
import { isIngressProxy, nodeNameOf } from '../user.ts';
import { warmUpTaskIndex } from '../watch/selector-warmup.ts';
import { tooLargeVersion } from '../watch/watch-cache.ts';
import { configAtRevision } from '../writes/config-history.ts';
import { formerRevisionError, historyStartTime, readOf } from '../writes/former-namespaces.ts';

export async function getObject(call: Call): Promise<ApiResponse> {
  return objectResponse(call, await readObject(call));
}

/**
 * Reads the object named in the request. Throws ApiError NotFound, or Forbidden if a node or ingress proxy
 * may not read it.
 */
export async function readObject(call: Call): Promise<CachedObject> {
  const { served, path, user } = call;
  const asOf = requestedAsOf(call);
  const found = await (asOf === undefined
    ? find(call)
    : configAtRevision(call.backend, {
        kind: served.kind,
        key: keyOfCall(call),
        asOf,
        since: await historyStartTime(call.backend, readOf(call)),
      }));
  const { kind } = served;
  const object =
    found && kind.conversion
      ? await call.backend.converter.read(kind, found, call.request.signal)
      : found?.keptInVersion(kind);
  const { namespace, name = '' } = path;
  // For these kinds access is checked first, so that a node or proxy cannot learn whether a forbidden object exists.
  const { usedByTasks } = traitsOf(kind);
  if (!object && !usedByTasks) throw notFound(kind, name);
  if (nodeNameOf(user) !== undefined) {
    if (usedByTasks) await warmUpTaskIndex(call.backend.cache);
    const refusal = nodeDenialReason(user, kind, {
      verb: 'get',
      ...(object ? { old: object.read() } : {}),
      isReferenced: (node) =>
        isReferencedFrom(call.backend, node, { plural: kind.plural, namespace, name, asOf }),
    });
    if (refusal) throw forbiddenToNode(call, refusal);
  }
  if (isIngressProxy(user) && isHiddenFromProxy(call.backend, user, { kind, namespace, name }))
    throw forbiddenToNode(
      call,
      'the ingress proxy may only read secrets that are referenced by an Ingress or Gateway',
    );
  if (!object) throw notFound(kind, name);
  refuseUnreadable(kind, object);
  return object;
}

/** Parses the `asOf` parameter, which requests a ConfigMap or Secret as it was at an earlier revision. */
function requestedAsOf({ query, served: { kind } }: Call): number | undefined {
  const revision = countOf(query, 'asOf');
  if (revision !== undefined && traitsOf(kind).usedByTasks !== 'pinned')
    throw badParameter('asOf', String(revision), 'is supported only for ConfigMaps and Secrets');
  return revision;
}

async function find(call: Call): Promise<CachedObject | undefined> {
  const { cache, store } = call.backend;
  const { kind } = call.served;
  const { revision, match } = readParameters(call.query);
  const key = keyOfCall(call);
  if (match === 'Exact' && !cache.isComputed(kind)) {
    await rejectFormerRevision(call, revision!);
    const { kv } = await store.get(storeKey(kind, key), { revision: revision! }).catch(asReadError);
    return kv && CachedObject.fromStore(key, kv);
  }
  if (revision === undefined) await cache.waitUntilCurrent();
  else if (revision > 0) await cache.waitFor(revision);
  return cache.kind(kind).get(key);
}

/**
 * A namespace can be deleted and then recreated with the same name. Throws ApiError Expired if `revision`
 * belongs to the deleted namespace. Call this function before every read of the store at a revision that a
 * client specified.
 */
export async function rejectFormerRevision(call: Call, revision: number): Promise<void> {
  const error = await formerRevisionError(call.backend, readOf(call), revision);
  if (error) throw error;
}

/**
 * Rethrows a store error. A read at a future revision becomes the standard retryable "Too large resource
 * version" error.
 */
export function asReadError(error: unknown): never {
  if (error instanceof ApiError && error.reason === 'BadRequest')
    throw tooLargeVersion(`Too large resource version: ${error.message}`);
  throw error;
}
