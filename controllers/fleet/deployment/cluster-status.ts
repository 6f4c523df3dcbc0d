/** Describes the state of a FleetDeployment in one cluster. Pure functions. */
import type { ClusterStatus } from '../../../api/kinds/workloads/fleet-deployment.ts';
import { conditionOf } from '../../../api/meta/conditions.ts';
import { isComplete } from '../../workloads/deployment/status.ts';
import type { ClusterPlan } from './decide.ts';
import { appliedHashOf } from './member-objects.ts';

export interface Outcome extends ClusterPlan {
  /** The error of a failed write to the cluster. `isRefusal` means that retrying the same write will not help. */
  error?: { message: string; isRefusal: boolean };
}

type State = Pick<ClusterStatus, 'state' | 'message' | 'since'>;

export function clusterStatusOf(outcome: Outcome): ClusterStatus {
  const { name, region, replicas, deployment, service, member, before, hasTemplate } = outcome;
  const addresses = service?.status.loadBalancer?.ingress?.flatMap(
    ({ ip, hostname }) => ip ?? hostname ?? [],
  );
  return {
    name,
    region,
    ...stateOf(outcome),
    replicas,
    availableReplicas: deployment?.status.availableReplicas ?? 0,
    updatedReplicas: (hasTemplate && deployment?.status.updatedReplicas) || 0,
    templateHash: member ? appliedHashOf(deployment) : before?.templateHash,
    addresses: addresses?.length ? addresses : undefined,
  };
}

function stateOf(outcome: Outcome): State {
  const { weight, blocked, down, outage, error, replicas, isReached } = outcome;
  if (weight === undefined && down)
    return {
      state: 'Removing',
      message: `cannot delete the objects there while the member is down (${down}); restore it, or delete its MemberCluster`,
    };
  if (weight === undefined)
    return {
      state: 'Removing',
      message:
        error?.message ??
        (replicas > 0
          ? 'keeps its pods until the other clusters have replaced them'
          : 'deleting its objects'),
    };
  if (blocked) return { state: 'Blocked', message: blocked };
  if (outage) {
    const messages = {
      Unreachable: `the member is down (${down})`,
      Lost: `the member is lost (${down}), and the other clusters take over its replicas`,
      Recovering: 'the member is back, and the other clusters keep its replicas for spec.failbackSeconds',
    };
    return { ...outage, message: messages[outage.state] };
  }
  if (error) return { state: error.isRefusal ? 'Failed' : 'Updating', message: error.message };
  return isReached
    ? deploymentState(outcome)
    : { state: 'Waiting', message: 'the rollout has not reached this region' };
}

function deploymentState(outcome: Outcome): State {
  const { deployment, replicas, hasTemplate, hasService } = outcome;
  const isApplied = hasTemplate && hasService && deployment?.spec.replicas === replicas;
  if (!isApplied || deployment.status.observedGeneration !== deployment.metadata.generation)
    return { state: 'Updating', message: 'applying the latest change' };
  if (isComplete(deployment, deployment.status)) return { state: 'Ready' };
  const { updatedReplicas = 0, availableReplicas = 0, conditions } = deployment.status;
  const old = (deployment.status.replicas ?? 0) - updatedReplicas;
  const counts = `${updatedReplicas} of ${replicas} pods up to date, ${availableReplicas} available${old > 0 ? `, ${old} old` : ''}`;
  const message = deployment.spec.paused ? 'the Deployment is paused there' : (problemOf(outcome) ?? counts);
  return conditionOf(conditions, 'Progressing')?.status === 'False'
    ? { state: 'Failed', message: `no progress within spec.progressDeadlineSeconds: ${message}` }
    : { state: 'Updating', message };
}

/** Returns why pods of the cluster cannot be created or do not work. */
export function problemOf({ deployment, podProblem }: Outcome): string | undefined {
  return conditionOf(deployment?.status.conditions, 'ReplicaFailure')?.message ?? podProblem;
}
