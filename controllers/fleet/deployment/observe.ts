/**
 * Reads the objects of a FleetDeployment in one member. The member's caches are not enough: they lack the objects
 * of other owners, and a stale count of available pods would let other clusters shrink too early.
 */
import { notReadyReason, servesNamespace } from '../../../api/kinds/fleet/member-state.ts';
import {
  Deployment,
  type FleetDeployment,
  MemberCluster,
  Pod,
  Service,
  type Task,
} from '../../../api/kinds/resources.ts';
import { taskHealth } from '../../../api/kinds/tasks/task-health.ts';
import { ApiError, undefinedIfNotFound } from '../../../api/meta/api-error.ts';
import { causeText, isProblem } from '../../../api/meta/health.ts';
import { formatLabelSelector } from '../../../api/meta/label-selector.ts';
import type { ReconcileContext } from '../../../client/controller.ts';
import { NextDeadline } from '../../../lib/next-deadline.ts';
import type { Member } from '../members/member.ts';
import type { MemberPool } from '../members/pool.ts';
import { isOwned } from './member-objects.ts';

export type Context = ReconcileContext & { pool: MemberPool };

/** The value of `down` for a Ready member that the hub has not connected to since its controllers started. */
export const connecting = 'the hub is still connecting to it';

export interface Observation {
  name: string;
  region?: string;
  /** Set if the member responded. */
  member?: Member;
  /** Why the member is down. */
  down?: string;
  /** Why the FleetDeployment cannot use the member until a user intervenes, for example a name conflict. */
  blocked?: string;
  /** Only objects that the FleetDeployment owns appear here. */
  deployment?: Deployment;
  service?: Service;
  podProblem?: string;
}

export async function observe(fleet: FleetDeployment, name: string, context: Context): Promise<Observation> {
  const { namespace } = fleet.metadata;
  const cluster = context.cache(MemberCluster).get(name);
  if (!cluster || !servesNamespace(cluster, namespace))
    return {
      name,
      blocked: `MemberCluster not found for namespace "${namespace}"; check the name, and the member's spec.namespaces`,
    };
  const { region } = cluster.spec;
  const member = context.pool.ready(name);
  if (!member) return { name, region, down: notReadyReason(cluster) ?? connecting };
  try {
    const found = await readObjects(fleet, member, context);
    const { deployment } = found;
    if (!deployment && cluster.spec.unschedulable) found.blocked = 'the member is unschedulable';
    if (deployment?.spec.replicas && !deployment.status.availableReplicas && cluster.status.nodes === 0)
      found.down = 'NoReadyNodes';
    return { name, region, member, ...found };
  } catch (error) {
    if (!(error instanceof ApiError)) throw error;
    return { name, region, down: error.reason };
  }
}

async function readObjects(
  fleet: FleetDeployment,
  member: Member,
  context: Context,
): Promise<Partial<Observation>> {
  const { namespace, name } = fleet.metadata;
  const { signal } = context;
  const [deployment, service] = await Promise.all([
    member.client.get(Deployment, { namespace, name }, { signal }).catch(undefinedIfNotFound),
    member.client.get(Service, { namespace, name }, { signal }).catch(undefinedIfNotFound),
  ]);
  const own = {
    deployment: deployment && isOwned(deployment, member) ? deployment : undefined,
    service: service && isOwned(service, member) ? service : undefined,
  };
  // A name conflict blocks only a member that does not run the Deployment yet. If a Service that was added
  // later conflicts, the member keeps its replicas and the rollout fails.
  const foreign = deployment ?? (fleet.spec.service && !own.service ? service : undefined);
  if (foreign && !own.deployment)
    return {
      ...own,
      blocked: `${foreign.kind} "${name}" already exists there and belongs to someone else; delete it, or choose another name`,
    };
  return { ...own, podProblem: own.deployment && (await podProblemOf(own.deployment, member, context)) };
}

async function podProblemOf(
  { metadata, spec, status }: Deployment,
  member: Member,
  { clock, signal }: Context,
): Promise<string | undefined> {
  if (!status.unavailableReplicas) return undefined;
  const { items } = await member.client.list(Pod, {
    namespace: metadata.namespace,
    labelSelector: formatLabelSelector(spec.selector),
    fieldSelector: 'status.phase!=Failed',
    limit: 200,
    signal,
  });
  for (const pod of items) {
    const health = taskHealth(pod as unknown as Task, new NextDeadline(clock.now()));
    if (isProblem(health)) return `pod ${pod.metadata.name}: ${causeText(health)}`;
  }
  return undefined;
}
