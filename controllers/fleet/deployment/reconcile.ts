/**
 * The FleetDeployment controller (design 0098).
 *
 * Invariant: the hub stores the finalizer, the cluster's status entry and the rollout step before it changes a
 * member. A restarted controller therefore finds every object that it may have created.
 */
import { memberObjectsFinalizer } from '../../../api/kinds/fleet/deployment-state.ts';
import { Deployment, FleetDeployment, MemberCluster, Service } from '../../../api/kinds/resources.ts';
import { hasReason } from '../../../api/meta/api-error.ts';
import { conditionOf } from '../../../api/meta/conditions.ts';
import { keyOf } from '../../../api/meta/object-meta.ts';
import {
  type Caches,
  type ControllerDefinition,
  controller,
  generationChanged,
  type Result,
} from '../../../client/controller.ts';
import { messageOf } from '../../../lib/errors.ts';
import { sameJson } from '../../../lib/json.ts';
import { NextDeadline } from '../../../lib/next-deadline.ts';
import { ignoringChanges, isApiRejection, isWritten } from '../../toolkit/ignoring-changes.ts';
import { statusBody } from '../../toolkit/writes.ts';
import { type MemberPool, withSources } from '../members/pool.ts';
import { actOnCluster } from './act.ts';
import type { Outcome } from './cluster-status.ts';
import { type ClusterPlan, planClusters } from './decide.ts';
import { type Context, connecting, observe } from './observe.ts';
import { fleetStatus } from './status.ts';

/** The poll interval while a cluster is not Ready. No watch reports a failing pod or a resolved name conflict. */
const pollMs = 5_000;

/** How long the hub may take to connect to a ready member before that member counts as down. */
const connectGraceMs = 10_000;

/** When each FleetDeployment began to wait for the hub to connect to a member. Keyed by UID. */
type Waits = Map<string | undefined, number>;

export function fleetDeploymentController(pool: MemberPool): ControllerDefinition {
  const waits: Waits = new Map();
  return withSources(
    controller(FleetDeployment)
      .watches(MemberCluster, ({ metadata }, caches) => fleetsIn(metadata.name, caches), generationChanged)
      .options({
        name: 'fleet-deployments',
        concurrency: 16,
        gatherMs: 100,
        backoff: { baseMs: 50, maxMs: pollMs },
      })
      .reconcile((fleet, context) => reconcileFleet(fleet, { ...context, pool }, waits)),
    pool.watches(Deployment, (deployment) => [keyOf(deployment)]),
    pool.watches(Service, (service) => [keyOf(service)]),
    pool.watchesReadiness(fleetsIn),
  );
}

function clusterNamesOf({ spec, status }: FleetDeployment): string[] {
  return [...new Set([...spec.clusters, ...(status.clusters ?? [])].map(({ name }) => name))];
}

function fleetsIn(cluster: string, { cache }: Caches): string[] {
  return cache(FleetDeployment)
    .list()
    .filter((fleet) => clusterNamesOf(fleet).includes(cluster))
    .map(keyOf);
}

async function reconcileFleet(
  fleet: FleetDeployment,
  context: Context,
  waits: Waits,
): Promise<Result | undefined> {
  const { finalizers = [], deletionTimestamp, uid } = fleet.metadata;
  if (!finalizers.includes(memberObjectsFinalizer))
    return deletionTimestamp
      ? undefined
      : setFinalizers(fleet, [...finalizers, memberObjectsFinalizer], context);
  const observations = await Promise.all(clusterNamesOf(fleet).map((name) => observe(fleet, name, context)));
  // After a restart, wait for the hub to reconnect. A false outage would reset rollout pauses and failover timers.
  if (observations.some(({ down }) => down === connecting)) {
    const nowMs = context.clock.monotonicMs();
    if (!waits.has(uid)) waits.set(uid, nowMs);
    if (nowMs - waits.get(uid)! < connectGraceMs) return { requeueAfterMs: 500 };
  } else waits.delete(uid);
  const time = new NextDeadline(context.clock.now());
  const outcomes = await Promise.all(
    planClusters(fleet, observations, time).map((plan) => carryOut(fleet, plan, context)),
  );
  const status = fleetStatus(fleet, outcomes, time);
  if (deletionTimestamp && status.clusters?.length === 0)
    return setFinalizers(
      fleet,
      finalizers.filter((name) => name !== memberObjectsFinalizer),
      context,
    );
  await writeStatus(fleet, status, context);
  if (status.clusters?.every(({ state }) => state === 'Ready')) return undefined;
  return { requeueAfterMs: Math.min(pollMs, (time.ms ?? Infinity) - time.nowMs) };
}

async function carryOut(fleet: FleetDeployment, plan: ClusterPlan, context: Context): Promise<Outcome> {
  const { member, before } = plan;
  try {
    if (member && before) await actOnCluster(plan, { ...context, fleet, member });
    return plan;
  } catch (error) {
    if (hasReason(error, 'Conflict')) return plan;
    const isRefusal = isApiRejection(error) || hasReason(error, 'AlreadyExists');
    return { ...plan, error: { message: messageOf(error), isRefusal } };
  }
}

function setFinalizers(
  fleet: FleetDeployment,
  finalizers: string[],
  { client }: Context,
): Promise<undefined> {
  return ignoringChanges(() =>
    client.update(FleetDeployment, { ...fleet, metadata: { ...fleet.metadata, finalizers } }),
  );
}

async function writeStatus(
  fleet: FleetDeployment,
  status: FleetDeployment['status'],
  { client, events }: Context,
): Promise<void> {
  if (sameJson(status, fleet.status)) return;
  if (!(await isWritten(() => client.updateStatus(FleetDeployment, statusBody(fleet, status))))) return;
  for (const { type, status: value, reason, message } of status.conditions ?? [])
    if (reason && message && reason !== conditionOf(fleet.status.conditions, type)?.reason)
      events.record(fleet, {
        type: type === 'Degraded' || value === 'False' ? 'Warning' : 'Normal',
        reason,
        message,
      });
}
