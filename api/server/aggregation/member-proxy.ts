/**
 * Serves /clusters, through which users of a hub read objects and logs in its member clusters (design 0097).
 *
 * Invariant: the hub's credentials are used only for a read that the user may also make at the hub, of a listed
 * resource, in a namespace that may use the member.
 */
import type { IncomingMessage } from 'node:http';
import { createSecureContext } from 'node:tls';
import { messageOf } from '../../../lib/errors.ts';
import { sendOutbound } from '../../../lib/outbound/request.ts';
import { memberCredentials } from '../../kinds/fleet/member-kubeconfig.ts';
import { nodeGroups, readableResources } from '../../kinds/fleet/member-permissions.ts';
import {
  clustersPath,
  type MemberSummary,
  notReadyReason,
  servesNamespace,
} from '../../kinds/fleet/member-state.ts';
import { names, systemNamespace } from '../../kinds/names.ts';
import type { MemberCluster, Secret } from '../../kinds/resources.ts';
import { ApiError } from '../../meta/api-error.ts';
import { flagOf } from '../../meta/query-values.ts';
import { storedFormHeader } from '../../meta/stored-form.ts';
import type { ResourceAttributes } from '../access/authorize.ts';
import type { Backend } from '../call.ts';
import {
  type ApiRequest,
  type ApiResponse,
  type AuthenticatedRequest,
  bytesResponse,
  jsonResponse,
} from '../http/request.ts';
import { parseRequestPath, type ResourcePath } from '../http/request-path.ts';
import { methodNotAllowed, noSuchResource } from '../http/routing-errors.ts';
import { wantsNormalForm } from '../responses/negotiate.ts';

const responseTimeoutMs = 10_000;

export function memberPermission({ request, path, query, user }: AuthenticatedRequest): ResourceAttributes {
  if (request.method !== 'GET') throw methodNotAllowed(request.method);
  if (path === clustersPath)
    return {
      user,
      verb: 'list',
      group: '',
      resource: 'pods',
      namespace: query.get('namespace') || undefined,
    };
  const { group, resource, subresource, namespace, name } = parse(path).target;
  const verb = name !== undefined ? 'get' : flagOf(query, 'watch') ? 'watch' : 'list';
  return { user, verb, group, resource, subresource, namespace, name };
}

export async function handleMemberRequest(
  backend: Backend,
  { request, path, query }: AuthenticatedRequest,
): Promise<ApiResponse> {
  if (path === clustersPath) return jsonResponse(200, { items: summaries(backend, query.get('namespace')) });
  const { name, apiPath, target } = parse(path);
  requireReadable(target);
  const cluster = usableMember(backend, name, target.namespace);
  // Normalize `watch`, so that the member cluster cannot treat a request that was authorized as a list as a watch.
  const forwarded = new URLSearchParams(query);
  forwarded.delete('watch');
  if (target.name === undefined && flagOf(query, 'watch')) forwarded.set('watch', 'true');
  const response = await send(backend, cluster, {
    url: `${apiPath}?${forwarded}`,
    headers: request.headers,
    signal: request.signal,
  }).catch((error: unknown) => {
    throw unavailable(name, messageOf(error));
  });
  const { statusCode = 502, headers } = response;
  if (statusCode === 401) {
    response.destroy();
    throw unavailable(name, "it rejects the hub's credentials");
  }
  // A member must not be able to serve a web page from the hub's origin.
  const type = headers['content-type']?.startsWith('application/json')
    ? 'application/json'
    : 'text/plain; charset=utf-8';
  return bytesResponse(statusCode, response, { 'content-type': type, 'x-content-type-options': 'nosniff' });
}

function parse(path: string): { name: string; apiPath: string; target: ResourcePath } {
  const [name = '', ...rest] = path.split('/').slice(2);
  const apiPath = `/${rest.join('/')}`;
  const target = parseRequestPath(apiPath);
  if (target.type !== 'resource' || target.isWatch) throw noSuchResource();
  return { name, apiPath, target };
}

function requireReadable({ group, resource, subresource, namespace }: ResourcePath): void {
  const full = subresource === undefined ? resource : `${resource}/${subresource}`;
  if (nodeGroups.includes(group) && full === 'nodes' && namespace === undefined) return;
  if (!readableResources.get(group)?.includes(full))
    throw new ApiError('Forbidden', `${full} of member clusters cannot be read through the hub`);
  if (namespace === undefined)
    throw new ApiError('Forbidden', `${full} of member clusters can be read only in one namespace at a time`);
}

function usableMember({ cache }: Backend, name: string, namespace: string | undefined): MemberCluster {
  const cluster = cache.kind(names.MemberCluster).get(name)?.parse<MemberCluster>();
  if (!cluster || (namespace !== undefined && !servesNamespace(cluster, namespace)))
    throw new ApiError(
      'NotFound',
      `member cluster "${name}" not found${namespace ? ` for namespace "${namespace}"` : ''}`,
    );
  const reason = notReadyReason(cluster);
  if (reason) throw unavailable(name, reason);
  return cluster;
}

function summaries({ cache }: Backend, namespace: string | null): MemberSummary[] {
  return Array.from(cache.kind(names.MemberCluster).list(), (object) => object.parse<MemberCluster>())
    .filter((cluster) => !namespace || servesNamespace(cluster, namespace))
    .map((cluster) => ({
      name: cluster.metadata.name,
      type: cluster.status.type,
      region: cluster.spec.region,
      namespaces: namespace ? [namespace] : cluster.spec.namespaces,
      notReadyReason: notReadyReason(cluster),
    }))
    .sort((left, right) => left.name.localeCompare(right.name));
}

async function send(
  { cache, clock }: Backend,
  { spec }: MemberCluster,
  { url, headers, signal }: Pick<ApiRequest, 'url' | 'headers' | 'signal'>,
): Promise<IncomingMessage> {
  const secret = cache.kind(names.Secret).get(`${systemNamespace}/${spec.secretName}`)?.parse<Secret>();
  const {
    server,
    ca,
    token,
    clientCertificate: cert,
    clientKey: key,
  } = await memberCredentials(secret ?? {});
  const accept = headers['accept']?.startsWith('application/json')
    ? headers['accept']
    : 'application/json, */*';
  const form: Record<string, string> = wantsNormalForm({ headers }) ? {} : { [storedFormHeader]: '1' };
  const limit = new AbortController();
  const timer = clock.after(responseTimeoutMs, () => limit.abort());
  try {
    return await sendOutbound(new URL(server.replace(/\/$/, '') + url), {
      headers: { accept, ...form, ...(token ? { authorization: `Bearer ${token}` } : {}) },
      tls: { secureContext: createSecureContext({ ca, cert, key }), rejectUnauthorized: true },
      signal: AbortSignal.any([limit.signal, signal]),
    });
  } catch (error) {
    throw limit.signal.aborted ? new Error(`no response within ${responseTimeoutMs / 1000} s`) : error;
  } finally {
    timer.cancel();
  }
}

function unavailable(name: string, reason: string): ApiError {
  return new ApiError('ServiceUnavailable', `member cluster "${name}" is not available: ${reason}`);
}
