/** Counts the messages and reconciles of a cluster, under names of the form `MEASURE: DETAIL`. */
import { EndpointSlice } from '../../../api/kinds/resources.ts';
import type { KubeObject } from '../../../api/meta/object-meta.ts';
import { parseRequestPath } from '../../../api/server/http/request-path.ts';
import type { User } from '../../../api/server/user.ts';
import { kernel } from '../kernel/kernel.ts';
import { trace } from '../kernel/trace.ts';
import type { Served } from '../world/network.ts';
import type { World } from '../world/world.ts';

export type Measure =
  'writes' | 'conflicts' | 'empty writes' | 'reads' | 'reconciles' | 'deliveries' | 'slice changes';

function count(measure: Measure, detail: string): void {
  trace.count(`${measure}: ${detail}`);
  if (measure !== 'deliveries') trace.add(() => `${measure}: ${detail}`);
}

/** The benchmark's kubelet serves all nodes, so it needs the identity of the controllers. */
export const kubeletUser: User = {
  name: 'system:gantry-controllers',
  groups: ['system:gantry', 'system:authenticated'],
};

const actorOf = (user: User): string =>
  user === kubeletUser ? 'kubelet' : user.name.replace(/^system:(gantry-)?/, '');
const isComponent = (user: User): boolean =>
  user !== kubeletUser && /^system:(gantry-|node:)/.test(user.name);

function resourceOf(url: string): string {
  const [pathname = ''] = url.split('?');
  const path = parseRequestPath(pathname);
  if (path.type === 'other') return pathname;
  return [path.group, path.resource, path.subresource].filter(Boolean).join('/');
}

/** Counts from now on. Each operation of a transaction is one write. Leader election is left out. */
export function startMeter({ network, objects, onReconcile }: World): void {
  const commitsMs = new Map<number, number>();
  trace.counts = {};
  objects.onCommit.push(([change]) => change && commitsMs.set(change.revision, kernel.nowMs));
  objects.onChange(EndpointSlice, ({ before, after }) =>
    count('slice changes', `of a ${(after ?? before)?.metadata.ownerReferences?.[0]?.kind}`),
  );
  onReconcile.push((worker) => count('reconciles', worker));
  network.onServed.push((served) => countRequest(served, commitsMs));
  network.onStreamed.push((user, chunk) => {
    if (!isComponent(user)) return;
    for (const line of chunk.toString().split('\n').filter(Boolean)) {
      const { type, object } = JSON.parse(line) as { type: string; object: KubeObject };
      if (type !== 'BOOKMARK' && !(object.kind === 'Lease' && object.metadata.name.startsWith('gantry-')))
        count('deliveries', `${object.apiVersion} ${object.kind} to ${actorOf(user)}`);
    }
  });
}

function countRequest(
  { user, request, response, receivedMs }: Served,
  commitsMs: ReadonlyMap<number, number>,
): void {
  if (/\/leases\/gantry-|watch=true/.test(request.path)) return;
  if (request.method === 'GET') {
    if (isComponent(user)) count('reads', `${actorOf(user)} ${resourceOf(request.path)}`);
    return;
  }
  const { operations = [request] } = JSON.parse(String(request.body ?? '{}')) as {
    operations?: { method: string; path: string }[];
  };
  const result = JSON.parse(String(response.body) || '{}');
  const written: Partial<KubeObject>[] = result.objects ?? [result];
  for (const [at, { method, path }] of operations.entries()) {
    const detail = `${actorOf(user)} ${method} ${resourceOf(path)}`;
    const version = Number(written[at]?.metadata?.resourceVersion);
    const isUnchanged = method !== 'DELETE' && version > 0 && (commitsMs.get(version) ?? 0) <= receivedMs;
    count('writes', detail);
    if (response.status === 409) count('conflicts', detail);
    else if (isUnchanged || response.status >= 300) count('empty writes', detail);
  }
}
