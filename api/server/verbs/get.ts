/** GET of one object: from the watch cache, at a revision that is fresh enough for what was asked. */
import { names } from '../../kinds/names.ts';
import { ApiError } from '../../meta/api-error.ts';
import { badParameter, countOf } from '../../meta/query-values.ts';
import { isGranted } from '../access/authorize.ts';
import { isNamedByGateway } from '../access/gateway-references.ts';
import { isNamedByIngress, isProxyMetricsSecret } from '../access/ingress-references.ts';
import { isReferencedFrom } from '../access/node-references.ts';
import { nodeRefusal } from '../access/node-restriction.ts';
import { type Call, forbiddenToNode, keyOfCall } from '../call.ts';
import { refuseUnreadable } from '../encryption/unreadable.ts';
import { readParameters } from '../http/parameters.ts';
import type { ApiResponse } from '../http/request.ts';
import { CachedObject } from '../objects/cached-object.ts';
import { kindId, storeKey } from '../objects/keys.ts';
import { notFound } from '../objects/object-lifecycle.ts';
import { objectAnswer } from '../responses/answer.ts';
import { isIngressProxy, nodeNameOf } from '../user.ts';
import { tooLargeVersion } from '../watch/watch-cache.ts';
import { formerRevisionError, pastBegins, readOf } from '../writes/former-namespaces.ts';
import { pastSetting } from '../writes/past-settings.ts';

export async function getObject(call: Call): Promise<ApiResponse> {
  return objectAnswer(call, await readObject(call));
}

/** Throws ApiError NotFound, or Forbidden to a node that must not see it. */
export async function readObject(call: Call): Promise<CachedObject> {
  const { served, path, user } = call;
  const asOf = askedAsOf(call);
  const found = await (asOf === undefined
    ? find(call)
    : pastSetting(call.backend, {
        kind: served.kind,
        key: keyOfCall(call),
        asOf,
        since: await pastBegins(call.backend, readOf(call)),
      }));
  const { kind } = served;
  const object =
    found && kind.conversion
      ? await call.backend.converter.read(kind, found, call.request.signal)
      : found?.inVersion(kind);
  // To whoever may not read it, what is there and what is not look the same.
  const mayTell = kind.group !== '' || !['configmaps', 'namespaces', 'secrets'].includes(kind.plural);
  if (!object && mayTell) throw notFound(kind, path.name ?? '');
  if (nodeNameOf(user) !== undefined) {
    const { namespace, name = '' } = path;
    const refusal = nodeRefusal(user, kind, {
      verb: 'get',
      ...(object ? { old: object.parse() } : {}),
      isReferenced: (node) =>
        isReferencedFrom(call.backend, node, { plural: kind.plural, namespace, name, asOf }),
    });
    if (refusal) throw forbiddenToNode(call, refusal);
  }
  const isSecret = kind.group === '' && kind.plural === 'secrets';
  if (isSecret && isIngressProxy(user) && !mayProxyRead(call))
    throw forbiddenToNode(call, 'a proxy may only read secrets that its ingresses and gateways name');
  if (!object) throw notFound(kind, path.name ?? '');
  refuseUnreadable(kind, object);
  return object;
}

/** People may have given the account more, also before it was that of the proxies. */
function mayProxyRead({ user, path: { namespace, name = '' }, backend: { cache, grants } }: Call): boolean {
  const place = namespace === undefined ? {} : { namespace };
  const asked = { user, verb: 'get', group: '', resource: 'secrets', name, ...place } as const;
  return (
    isProxyMetricsSecret(namespace, name) ||
    isNamedByIngress(cache, namespace, name) ||
    isNamedByGateway(cache, namespace, name) ||
    isGranted(asked, grants)
  );
}

const settings = [names.ConfigMap, names.Secret].map(kindId);

/** A revision whose state counts instead of now. */
function askedAsOf({ query, served: { kind } }: Call): number | undefined {
  const revision = countOf(query, 'asOf');
  if (revision !== undefined && !settings.includes(kindId(kind)))
    throw badParameter('asOf', String(revision), 'is for ConfigMaps and Secrets');
  return revision;
}

async function find(call: Call): Promise<CachedObject | undefined> {
  const { cache, store } = call.backend;
  const { kind } = call.served;
  const { revision, match } = readParameters(call.query);
  const key = keyOfCall(call);
  if (match === 'Exact' && !cache.isComputed(kind)) {
    await refuseFormerRevision(call, revision!);
    const { kv } = await store.get(storeKey(kind, key), { revision: revision! }).catch(asReadError);
    return kv && CachedObject.fromStore(key, kv);
  }
  if (revision === undefined) await cache.waitUntilCurrent();
  else if (revision > 0) await cache.waitFor(revision);
  return cache.kind(kind).get(key);
}

/** Must come before every read of the store at a revision that the caller chose. Throws ApiError Expired. */
export async function refuseFormerRevision(call: Call, revision: number): Promise<void> {
  const error = await formerRevisionError(call.backend, readOf(call), revision);
  if (error) throw error;
}

/** A revision in the future is asked for again later, as everywhere in the API. */
export function asReadError(error: unknown): never {
  if (error instanceof ApiError && error.reason === 'BadRequest')
    throw tooLargeVersion(`Too large resource version: ${error.message}`);
  throw error;
}
