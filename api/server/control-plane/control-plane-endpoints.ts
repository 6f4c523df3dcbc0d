/**
 * `GET /control-plane` reports the health of every API server and etcd member; it works without a quorum.
 * `DELETE /control-plane/servers/NAME` removes the etcd member of a dead server. Both are for administrators
 * only.
 */

import { hostAndPort } from '../../../lib/ip-address.ts';
import {
  type ApiServerReport,
  type ControlPlaneReport,
  controlPlanePath,
  type MemberReport,
  memberKeyPrefix,
  serverPath,
  serversInRecord,
  storeRecord,
} from '../../kinds/control-plane/control-plane.ts';
import { names } from '../../kinds/names.ts';
import { ApiError } from '../../meta/api-error.ts';
import type { EtcdEndpoints } from '../../store/etcd-endpoints.ts';
import {
  learnersToPromote,
  type ProbedMember,
  probeMembers,
  promoteById,
  removeById,
} from '../../store/etcd-members.ts';
import type { Backend } from '../call.ts';
import { type ApiRequest, type ApiResponse, jsonResponse } from '../http/request.ts';
import { methodNotAllowed, noSuchResource } from '../http/routing-errors.ts';
import { apiServerPrefix } from '../objects/keys.ts';
import type { ApiServerAddress } from '../reconcilers/kubernetes-service.ts';
import type { User } from '../user.ts';

const probeMs = 2000;
const unresponsive = 'does not respond';
const recordKey = `${storeRecord.namespace}/${storeRecord.name}`;

export async function handleControlPlane(
  backend: Backend,
  { request: { method }, path, user }: { request: ApiRequest; path: string; user: User },
): Promise<ApiResponse> {
  if (method !== (path === controlPlanePath ? 'GET' : 'DELETE')) throw methodNotAllowed(method);
  if (method === 'GET') return jsonResponse(200, await report(backend));
  if (!backend.etcd) throw noSuchResource();
  const name = path.slice(serverPath('').length);
  await removeServer(backend, backend.etcd, name);
  backend.logger.warn(
    { user: user.name, server: name },
    'removed a control plane server from the etcd cluster',
  );
  return jsonResponse(200, { removed: name });
}

async function report(backend: Backend): Promise<ControlPlaneReport> {
  if (!backend.etcd) return { apiServers: [], members: [] };
  const [apiServers, members] = await Promise.all([reportApiServers(backend), probeMembers(backend.etcd)]);
  return { apiServers, members: members.map(reportMember) };
}

function reportMember({ name, peerUrl, isLearner, status }: ProbedMember): MemberReport {
  const member = { name, peerUrl, isLearner, isLeader: status?.isLeader ?? false };
  if (!status) return { ...member, problem: name === '' ? 'has never started' : unresponsive };
  return {
    ...member,
    sizeBytes: status.sizeBytes,
    ...(status.hasLeader ? {} : { problem: 'has no leader' }),
  };
}

/**
 * Returns the servers that are recorded as cluster members. Reads the watch cache, which remains available
 * when etcd has lost quorum.
 */
function recordedServers({ cache }: Backend): { name: string; address: string }[] {
  const record = cache.kind(names.ConfigMap).get(recordKey)?.parse();
  return serversInRecord(record?.['data'] as Record<string, string> | undefined);
}

/**
 * Reports the health of each API server. The report covers the servers that have registered their address in
 * the store. It also covers servers that are on the cluster's member list but are not currently registered.
 */
async function reportApiServers(backend: Backend): Promise<ApiServerReport[]> {
  const recorded = recordedServers(backend);
  const listed = await backend.store.list(apiServerPrefix).catch(() => undefined);
  if (!listed)
    return recorded.map((server) => ({ ...server, problem: 'health unknown while etcd is unavailable' }));
  const registered = listed.items.map(({ value }) => JSON.parse(value.toString()) as ApiServerAddress);
  const running = registered.map(async ({ address, port }): Promise<ApiServerReport> => {
    const name = recorded.find((server) => server.address === address)?.name;
    const problem = await problemOf(backend, hostAndPort(address, port));
    return {
      ...(name ? { name } : {}),
      address: hostAndPort(address, port),
      ...(problem ? { problem } : {}),
    };
  });
  // An API server that leaves the cluster or changes its address stays registered in the store for a few more
  // seconds. Do not report such a leftover as an unhealthy server. An entry is a leftover if its address does
  // not respond and is missing from the cluster's member list (`recorded`).
  const present = (await Promise.all(running)).filter(
    ({ name, problem }) => name !== undefined || problem !== unresponsive || recorded.length === 0,
  );
  const missing = recorded.filter(({ address }) => !registered.some((server) => server.address === address));
  return [...present, ...missing.map((each) => ({ ...each, problem: 'is not running' }))];
}

async function problemOf({ nodeClient, clock }: Backend, server: string): Promise<string | undefined> {
  if (!nodeClient) return undefined;
  const limit = new AbortController();
  const timer = clock.after(probeMs, () => limit.abort());
  const read = async (path: string): Promise<string> => {
    let text = '';
    for await (const chunk of await nodeClient.stream(new URL(`https://${server}${path}`), limit.signal))
      text += chunk.toString();
    return text;
  };
  const paths = ['/livez', '/readyz', '/readyz/store-space?verbose'];
  const [live, ready, space = ''] = await Promise.all(paths.map((path) => read(path).catch(() => undefined)));
  timer.cancel();
  if (live === undefined) return unresponsive;
  return /^\[!\]store-space warning: (.*)$/m.exec(space)?.[1] ?? (ready ? undefined : 'is not ready');
}

/**
 * Removes a dead control plane server from the cluster. Removes its etcd member first, and then its entry in
 * the ConfigMap that lists the servers. In this order, an interrupted request can be retried. A cluster with
 * an external etcd has no such ConfigMap.
 */
async function removeServer(backend: Backend, etcd: EtcdEndpoints, name: string): Promise<void> {
  await backend.cache.waitUntilCurrent();
  if (!recordedServers(backend).some((server) => server.name === name))
    throw new ApiError('NotFound', `server ${JSON.stringify(name)} not found`);
  const member = (await probeMembers(etcd)).find((each) => each.name === name);
  if (member?.status)
    throw new ApiError(
      'Conflict',
      `the etcd member of server ${name} is running: run 'gantry leave' on that machine to remove it`,
    );
  if (member) await removeById(etcd, member.id);
  const running = await probeMembers(etcd);
  for (const { id } of learnersToPromote(running.filter(({ isLearner, status }) => !isLearner || status)))
    await promoteById(etcd, id);
  await forgetServer(backend, name);
}

async function forgetServer({ kinds, objects }: Backend, name: string): Promise<void> {
  const { group, version, plural } = names.ConfigMap;
  const kind = kinds.byPlural(group, version, plural)?.kind;
  if (!kind) return;
  await objects.change(
    kind,
    recordKey,
    (current) => {
      const record = current.parse();
      const { [memberKeyPrefix + name]: _address, ...data } = record['data'] as Record<string, string>;
      return { type: 'put', object: { ...record, data } };
    },
    { dryRun: false },
  );
}
