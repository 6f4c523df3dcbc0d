/**
 * Serves point-in-time reads: a GET with `?at=…` (milliseconds since the epoch) returns objects as they were
 * at that time, up to weeks ago. The history (writes/versions.ts) records each object's state before every
 * change. An object that has not changed since that time is returned in its current state.
 */
import { ApiError } from '../../meta/api-error.ts';
import { controllerOf } from '../../meta/object-meta.ts';
import { badParameter, countOf } from '../../meta/query-values.ts';
import { type Call, forbiddenToNode, keyOfCall } from '../call.ts';
import type { ApiResponse } from '../http/request.ts';
import { CachedObject } from '../objects/cached-object.ts';
import { versionsKey, versionsPrefix } from '../objects/keys.ts';
import { notFound } from '../objects/object-lifecycle.ts';
import { scanPrefix } from '../objects/scan-prefix.ts';
import { listResponse } from '../responses/list-response.ts';
import { objectResponse } from '../responses/object-response.ts';
import { nodeNameOf } from '../user.ts';
import { parseSelection, selects, selectsConverted } from '../watch/selection.ts';
import { historyStartTime } from '../writes/former-namespaces.ts';
import { type HistoryRecord, hasHistory, readVersion } from '../writes/versions.ts';

export function isPointInTimeRead({ verb, path, query }: Call): boolean {
  return (verb === 'get' || verb === 'list') && path.subresource === undefined && query.has('at');
}

export async function handlePointInTimeRead(call: Call): Promise<ApiResponse> {
  const { backend, served, user, path, query } = call;
  const { kind } = served;
  if (nodeNameOf(user) !== undefined)
    throw forbiddenToNode(call, 'node credentials cannot be used to read earlier versions of objects');
  if (!hasHistory(kind))
    throw new ApiError(
      'Expired',
      `no long-term history is recorded for ${kind.plural}; only revisions from the last few minutes are available`,
    );
  const atMs = countOf(query, 'at');
  if (atMs === undefined) throw badParameter('at', '', 'must be a time in milliseconds since the Unix epoch');
  const name = path.name === undefined ? undefined : keyOfCall(call);
  await backend.cache.waitUntilCurrent();
  const stored = await objectsAt(call, { atMs, ...(name === undefined ? {} : { key: name }) });
  const found = await backend.converter.readAll(kind, stored, call.request.signal);
  if (name !== undefined) {
    if (!found[0]) throw notFound(kind, path.name ?? '');
    return objectResponse(call, found[0]);
  }
  const selection = parseSelection(kind, path.namespace, query);
  const selected = found.filter(
    (object) => selects(selection, object) && selectsConverted(selection, object),
  );
  return listResponse(call, selected, { resourceVersion: String(backend.cache.revision) });
}

async function objectsAt(
  { backend, user, served: { kind }, path: { namespace } }: Call,
  { atMs, key }: { atMs: number; key?: string },
): Promise<CachedObject[]> {
  const since = await historyStartTime(backend, { user, kind, namespace });
  if (since !== undefined && atMs < Date.parse(since)) return [];
  const prefix = versionsPrefix(kind, namespace);
  const later = new Map<string, HistoryRecord>();
  for await (const kv of scanPrefix(backend.store, key === undefined ? prefix : versionsKey(kind, key))) {
    const version = readVersion(kv);
    // Skip a recorded version if it cannot be decrypted. The object's next readable version is used instead.
    if (version.unreadable !== undefined || Date.parse(version.time) <= atMs) continue;
    const changed = kv.key.slice(versionsPrefix(kind).length, kv.key.lastIndexOf('/'));
    const known = later.get(changed);
    if (!known || version.revision < known.revision) later.set(changed, version);
  }
  const objects = new Map<string, CachedObject>();
  const cache = backend.cache.kind(kind);
  for (const object of key === undefined ? cache.list({ namespace }) : [cache.get(key)]) {
    if (!object || later.has(object.key)) continue;
    const parsed = object.parse();
    // Omit controller-owned objects, because no history is recorded for them.
    const isKnown = controllerOf(parsed) === undefined;
    if (isKnown && Date.parse(parsed.metadata.creationTimestamp ?? '') <= atMs)
      objects.set(object.key, object);
  }
  for (const [changed, { before, revision }] of later)
    if (before)
      objects.set(changed, new CachedObject(changed, revision, Buffer.from(JSON.stringify(before))));
  return [...objects].sort(([left], [right]) => (left < right ? -1 : 1)).map(([, object]) => object);
}
