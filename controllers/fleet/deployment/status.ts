/** Computes the status of a FleetDeployment, which includes the next step of its rollout. Pure functions. */
import { rolloutCompleteReason } from '../../../api/kinds/fleet/deployment-state.ts';
import type { ClusterStatus, FleetDeployment } from '../../../api/kinds/workloads/fleet-deployment.ts';
import { type NewCondition, withCondition } from '../../../api/meta/conditions.ts';
import { timestamp } from '../../../api/meta/object-meta.ts';
import type { NextDeadline } from '../../../lib/next-deadline.ts';
import { sum } from '../../../lib/sum.ts';
import { clusterStatusOf, type Outcome, problemOf } from './cluster-status.ts';
import { templateHashOf } from './member-objects.ts';
import {
  advance,
  currentRollout,
  hasReached,
  type Rollout,
  takesPart,
  withIntendedTemplate,
} from './rollout.ts';

type Finding = Omit<NewCondition, 'type'>;

export function fleetStatus(
  fleet: FleetDeployment,
  all: readonly Outcome[],
  time: NextDeadline,
): FleetDeployment['status'] {
  const { metadata, spec, status } = fleet;
  const outcomes = all.filter(
    ({ weight, down, deployment, service }) => weight || down || deployment || service,
  );
  const clusters = outcomes.map(clusterStatusOf);
  const staying = clusters.filter(({ state }) => state !== 'Removing');
  const hash = templateHashOf(fleet);
  const current = currentRollout(fleet, hash);
  const rollout =
    current && advance(current, { clusters: staying, pauseSeconds: spec.regionPauseSeconds, time });
  const availableReplicas = sum(clusters.map((each) => each.availableReplicas));
  const conditions: NewCondition[] = [
    { type: 'Available', ...availability(fleet, outcomes, availableReplicas) },
    {
      type: 'Progressing',
      ...(metadata.deletionTimestamp
        ? about(clusters, 'True', 'Terminating')
        : progress(fleet, staying, rollout)),
    },
    { type: 'Degraded', ...degradation(outcomes) },
  ];
  return {
    observedGeneration: metadata.generation,
    availableReplicas,
    updatedReplicas: sum(clusters.map((each) => each.updatedReplicas)),
    stableTemplateHash: rollout ? status.stableTemplateHash : hash,
    rollout,
    clusters: clusters.map((cluster) => withIntendedTemplate(cluster, rollout)),
    conditions: conditions.reduce((known, next) => withCondition(known, next, time.nowMs), status.conditions),
  };
}

function about(
  clusters: readonly Pick<ClusterStatus, 'name' | 'message'>[],
  status: Finding['status'],
  reason: string,
): Finding {
  return {
    status,
    reason,
    message: clusters.map(({ name, message }) => `cluster ${name}: ${message}`).join('; '),
  };
}

function availability({ spec }: FleetDeployment, outcomes: readonly Outcome[], available: number): Finding {
  if (available > 0 || spec.replicas === 0) return { status: 'True', reason: 'PodsAvailable' };
  return outcomes.some(({ down, member }) => down && !member)
    ? { status: 'Unknown', reason: 'ClusterUnreachable' }
    : { status: 'False', reason: 'NoPodsAvailable' };
}

function progress(
  { spec }: FleetDeployment,
  clusters: readonly ClusterStatus[],
  rollout: Rollout | undefined,
): Finding {
  const reached = clusters.filter((each) => takesPart(each, rollout) && hasReached(rollout, each));
  const failed = reached.filter(({ state }) => state === 'Failed');
  if (failed.length > 0) return about(failed, 'False', 'RolloutFailed');
  const message =
    'was lost after the rollout reached it; to continue without it, remove it from spec.clusters';
  const lost = reached.filter(({ state }) => state === 'Lost').map(({ name }) => ({ name, message }));
  if (lost.length > 0) return about(lost, 'False', 'ClusterLost');
  const busy = reached.filter(({ state }) => state !== 'Ready' && state !== 'Waiting');
  if (busy.length > 0) return about(busy, 'True', 'Updating');
  const region = rollout?.regions.at(-1);
  if (rollout?.healthySince) {
    const end = timestamp(Date.parse(rollout.healthySince) + spec.regionPauseSeconds * 1000);
    return {
      status: 'True',
      reason: 'Pausing',
      message: `region ${region} is up to date; the next region starts at ${end}`,
    };
  }
  if (reached.length === 0) return about(clusters, 'False', 'NoUsableCluster');
  if (rollout) return { status: 'True', reason: 'Updating', message: `starting region ${region}` };
  const blocked = clusters.filter(({ state }) => state === 'Blocked');
  if (blocked.length > 0) return about(blocked, 'False', 'ClusterBlocked');
  const counts = clusters.map(
    ({ name, state, replicas }) => `${name}: ${state === 'Lost' ? 'lost' : replicas}`,
  );
  return {
    status: 'True',
    reason: rolloutCompleteReason,
    message: `all pods are up to date and available (${counts.join(', ')})`,
  };
}

function degradation(outcomes: readonly Outcome[]): Finding {
  const down = outcomes.filter((each) => each.down).map(clusterStatusOf);
  if (down.length > 0)
    return about(
      down,
      'True',
      down.some(({ state }) => state === 'Lost') ? 'FailedOver' : 'ClusterUnreachable',
    );
  const failing = outcomes
    .map((each) => ({ name: each.name, message: each.blocked ?? each.error?.message ?? problemOf(each) }))
    .filter(({ message }) => message);
  return failing.length > 0
    ? about(failing, 'True', 'ClusterProblem')
    : { status: 'False', reason: 'AsExpected' };
}
