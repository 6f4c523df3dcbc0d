/**
 * Serves get and list for core/v1 ComponentStatus. The scheduler and the controller manager are healthy while
 * their leader keeps renewing its Lease. The store is healthy if it responds during the request.
 *
 * Only administrators may read ComponentStatuses, so this file also tells other users when the controllers are down.
 */

import { type ComponentStatus, componentStatusKind } from '../../kinds/control-plane/component-status.ts';
import { type ControllersStatus, controllersDown } from '../../kinds/health/evidence.ts';
import { reliesOnControllers } from '../../kinds/health/health.ts';
import { asApiError } from '../../meta/api-error.ts';
import { timestamp } from '../../meta/object-meta.ts';
import type { Backend, Call } from '../call.ts';
import type { ApiResponse } from '../http/request.ts';
import { CachedObject } from '../objects/cached-object.ts';
import { notFound } from '../objects/object-lifecycle.ts';
import { listResponse } from '../responses/list-response.ts';
import { objectResponse } from '../responses/object-response.ts';
import { leaderLeaseKeys } from '../watch/leader-leases.ts';

export function isComponentsPath({ group, resource }: Call['path']): boolean {
  return group === componentStatusKind.group && resource === componentStatusKind.plural;
}

export async function handleComponentStatuses(call: Call): Promise<ApiResponse> {
  const { backend, path } = call;
  const store = await backend.cache.waitUntilCurrent().then(
    () => undefined,
    (error: unknown) => asApiError(error).message,
  );
  const all = [
    ...Object.entries(leaderLeaseKeys).map(([name, lease]) => component(name, leaseProblem(backend, lease))),
    component('etcd-0', store),
  ].map((status) => new CachedObject(status.metadata.name, 0, Buffer.from(JSON.stringify(status))));
  if (path.name === undefined) return listResponse(call, all, { resourceVersion: '' });
  const one = all.find(({ key }) => key === path.name);
  if (!one) throw notFound(componentStatusKind, path.name);
  return objectResponse(call, one);
}

function component(name: string, problem: string | undefined): ComponentStatus {
  const condition =
    problem === undefined ? { status: 'True', message: 'ok' } : { status: 'False', error: problem };
  return {
    apiVersion: 'v1',
    kind: componentStatusKind.kind,
    metadata: { name },
    conditions: [{ type: 'Healthy', ...condition }],
  };
}

function leaseProblem({ leaders }: Backend, key: string): string | undefined {
  const lease = leaders.get(key);
  if (!lease?.spec.holderIdentity) return 'no leader is elected';
  const { holderIdentity, renewTime = '', leaseDurationSeconds = 0 } = lease.spec;
  const isFresh = leaders.ageMs(key) <= leaseDurationSeconds * 1000;
  return isFresh ? undefined : `leader ${holderIdentity} has not renewed its Lease since ${renewTime}`;
}

/** How long the controllers' Lease may go without a renewal. A standby takes over well within this time. */
export const failoverMs = 30_000;

export function controllersStatus({ leaders }: Backend): ControllersStatus {
  const key = leaderLeaseKeys['controller-manager'];
  const renewTime = leaders.ageMs(key) > failoverMs && leaders.get(key)?.spec.renewTime;
  return renewTime ? { controllersDownSince: timestamp(Date.parse(renewTime)) } : {};
}

/** Adds a warning to a table while the controllers are down. Its cells cannot say so, because they repeat the status. */
export function warnOfStaleTable({ backend, request, served, warnings }: Call): void {
  if (!request.headers['accept']?.includes('as=Table') || !reliesOnControllers(served.kind)) return;
  const { controllersDownSince } = controllersStatus(backend);
  if (controllersDownSince) warnings.push(controllersDown(controllersDownSince).message);
}
