/**
 * Handles list requests. Later pages are read at the revision of the first, so that all pages form one consistent
 * snapshot. Pages come from the watch cache, or from the store if they are at an earlier revision of a small
 * collection, or older than the cache's events.
 */

import { ApiError, hasReason } from '../../meta/api-error.ts';
import type { ListMeta } from '../../meta/object-meta.ts';
import { numberOf } from '../../meta/query-values.ts';
import type { Revision } from '../../store/store.ts';
import type { Call } from '../call.ts';
import { forbiddenOption, readParameters } from '../http/parameters.ts';
import type { ApiResponse } from '../http/request.ts';
import { CachedObject } from '../objects/cached-object.ts';
import { kindPrefix } from '../objects/keys.ts';
import { listResponse } from '../responses/list-response.ts';
import { ExpiredPage } from '../responses/status-response.ts';
import { keptListItemsOf } from '../watch/kept-list-items.ts';
import { pastObjects } from '../watch/past-objects.ts';
import { type Selection, selectionOf, selects, selectsAll, selectsConverted } from '../watch/selection.ts';
import { selected } from '../watch/selector-cache.ts';
import { warmUp } from '../watch/selector-warmup.ts';
import { decodeContinue, encodeContinue } from './continue-token.ts';
import { asReadError, rejectFormerRevision } from './get.ts';

interface Page {
  objects: CachedObject[];
  revision: Revision;
  /** Whether more matching objects may exist after this page. */
  more: boolean;
  /** The number of objects after this page, or undefined if it is unknown. */
  remaining: number | undefined;
}

interface PageRequest {
  selection: Selection;
  limit: number;
  after: string;
  /** The number of objects in this and all later pages, before any selector, if known. */
  total?: number | undefined;
}

/**
 * A page ends early once it has this size. A client parses a page in one step, and 500 of the largest objects
 * would not even fit in a string.
 */
const maxPageBytes = 8 * 1024 * 1024;

function isFull({ count, bytes }: { count: number; bytes: number }, limit: number): boolean {
  return count >= limit || (bytes >= maxPageBytes && limit !== Number.POSITIVE_INFINITY);
}

export async function listObjects(call: Call): Promise<ApiResponse> {
  const { objects, ...page } = await readPage(call);
  const listMeta = listMetaOf(objects, page);
  if (call.served.kind.conversion) return listResponse(call, await converted(call, objects), listMeta);
  const { kind } = call.served;
  const kept = kind.view && keptListItemsOf(call.backend.cache.kind(kind));
  return listResponse(call, objects, { ...listMeta, isStored: true, kept });
}

async function converted(call: Call, objects: readonly CachedObject[]): Promise<CachedObject[]> {
  const { backend, served, request } = call;
  const selection = selectionOf(call);
  const all = await backend.converter.readAll(served.kind, objects, request.signal);
  return all.filter((object) => selectsConverted(selection, object));
}

function listMetaOf(
  objects: readonly CachedObject[],
  { revision, more, remaining }: Omit<Page, 'objects'>,
): ListMeta {
  const last = objects.at(-1);
  return {
    resourceVersion: String(revision),
    ...(more && last ? { continue: encodeContinue({ revision, after: last.key, remaining }) } : {}),
    ...(more && remaining !== undefined ? { remainingItemCount: remaining } : {}),
  };
}

async function readPage(call: Call): Promise<Page> {
  const { cache } = call.backend;
  const { query } = call;
  const selection = selectionOf(call);
  const limit = limitOf(query);
  if (query.has('sendInitialEvents'))
    throw forbiddenOption('sendInitialEvents', 'sendInitialEvents is forbidden for list');
  const { revision, match } = readParameters(query);
  const token = query.get('continue') || undefined;
  await warmUp(cache.kind(call.served.kind), selection);
  if (token !== undefined) {
    if (revision !== undefined && revision !== 0)
      throw new ApiError('BadRequest', 'specifying resource version is not allowed when using continue');
    const from = decodeContinue(token);
    if (from.revision > 0)
      return pastPage(call, { selection, limit, after: from.after, total: from.remaining }, from.revision);
    await cache.waitUntilCurrent();
    return cachePage(call, { selection, limit, after: from.after });
  }
  // With both resourceVersion and limit, resourceVersionMatch defaults to Exact.
  const isExact = match === 'Exact' || (match === undefined && limit !== Number.POSITIVE_INFINITY);
  if (isExact && revision) return pastPage(call, { selection, limit, after: '' }, revision);
  if (revision === undefined) await cache.waitUntilCurrent();
  else if (revision > 0) await cache.waitFor(revision);
  return cachePage(call, { selection, limit, after: '' });
}

/** Parses the `limit` parameter. An unset, zero or negative value means no limit. */
function limitOf(query: URLSearchParams): number {
  const limit = numberOf(query, 'limit') ?? 0;
  return limit > 0 ? limit : Number.POSITIVE_INFINITY;
}

function cachePage(call: Call, { selection, limit, after }: PageRequest): Page {
  const { cache } = call.backend;
  const { namespace } = selection;
  const ofKind = cache.kind(call.served.kind);
  const candidates =
    selectsAll(selection) || after !== '' ? ofKind.list({ namespace, after }) : selected(ofKind, selection);
  const total = namespace === undefined && after === '' ? ofKind.size : undefined;
  return pageOf(candidates, { selection, limit, after, total }, cache.revision);
}

function pageOf(
  candidates: Iterable<CachedObject>,
  { selection, limit, total }: PageRequest,
  revision: Revision,
): Page {
  const objects: CachedObject[] = [];
  const all = selectsAll(selection);
  let [counted, bytes] = [0, 0];
  for (const object of candidates) {
    if (isFull({ count: objects.length, bytes }, limit)) {
      counted++;
      if (!all || total !== undefined) break;
    } else if (all || selects(selection, object)) {
      objects.push(object);
      bytes += object.bytes.length;
    }
  }
  const remaining = total === undefined ? counted : total - objects.length;
  return { objects, revision, more: counted > 0, remaining: all ? remaining : undefined };
}

const storePageKeys = 500;

async function pastPage(call: Call, request: PageRequest, revision: Revision): Promise<Page> {
  const { cache } = call.backend;
  if (cache.isComputed(call.served.kind)) {
    // Objects of this kind are computed rather than stored, so the store has no earlier revisions of them.
    // Serve their current state.
    await cache.waitFor(revision);
    return cachePage(call, request);
  }
  await rejectFormerRevision(call, revision);
  const ofKind = cache.kind(call.served.kind);
  const range = { namespace: request.selection.namespace, after: request.after };
  const cached =
    ofKind.size > storePageKeys && revision <= cache.revision && pastObjects(ofKind, revision, range);
  return cached ? pageOf(cached, request, revision) : storePage(call, request, revision);
}

async function storePage(call: Call, request: PageRequest, revision: Revision): Promise<Page> {
  const { selection, limit } = request;
  const kindKeys = kindPrefix(call.served.kind);
  const prefix = selection.namespace === undefined ? kindKeys : `${kindKeys}${selection.namespace}/`;
  const all = selectsAll(selection);
  const objects: CachedObject[] = [];
  let after = request.after === '' ? '' : kindKeys + request.after;
  let bytes = 0;
  const keysAtOnce = keysPerRead(call, request);
  for (;;) {
    // If the request has a selector, the selector may reject any number of objects. It is then unknown how
    // many keys must be read to fill the page, so read the maximum number of keys in each store request.
    const wanted = all ? Math.min(limit - objects.length, keysAtOnce) : keysAtOnce;
    const page = await call.backend.store
      .list(prefix, { revision, limit: wanted, ...(after === '' ? {} : { after }) })
      .catch((error: unknown) => asReadError(withFreshToken(error, request.after)));
    for (const kv of page.items) {
      const object = CachedObject.fromStore(kv.key.slice(kindKeys.length), kv);
      if (!selects(selection, object)) continue;
      objects.push(object);
      bytes += object.bytes.length;
    }
    after = page.items.at(-1)?.key ?? '';
    if (!page.more || isFull({ count: objects.length, bytes }, limit)) {
      const remaining = all ? page.count - page.items.length : undefined;
      const more = page.more || objects.length > limit;
      return { objects: objects.slice(0, limit), revision, more, remaining };
    }
    if (call.request.signal.aborted) throw new ApiError('Timeout', 'the client closed the request');
  }
}

/** Returns how many of the next objects fill a page, judging by their current sizes. */
function keysPerRead({ backend, served }: Call, { selection: { namespace }, after }: PageRequest): number {
  let [count, bytes] = [0, 0];
  for (const object of backend.cache.kind(served.kind).list({ namespace, after })) {
    bytes += object.bytes.length;
    if (isFull({ count: ++count, bytes }, storePageKeys)) return count;
  }
  return storePageKeys;
}

/**
 * Adds a new continue token to an Expired error. The client can restart the list, or use the token to
 * continue at the current revision.
 */
function withFreshToken(error: unknown, after: string): unknown {
  if (!hasReason(error, 'Expired') || after === '') return error;
  const token = encodeContinue({ revision: 0, after });
  return new ExpiredPage(
    'The provided continue parameter is too old to display a consistent list result. You can start a new list without the continue parameter, or use the continue token in this response to retrieve the remainder of the results.',
    token,
  );
}
