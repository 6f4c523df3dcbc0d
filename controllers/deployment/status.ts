/** Computes the status of Deployments and ReplicaSets in the format that Kubernetes uses. Pure functions. */
import type { Deployment, Job, ReplicaSet } from '../../api/kinds/resources.ts';
import { type Condition, conditionOf, withCondition } from '../../api/meta/conditions.ts';
import { type KubeObject, timestamp } from '../../api/meta/object-meta.ts';
import { updateLimits } from '../job/plan-service.ts';
import { podHashLabel } from '../workloads/job-of.ts';
import type { PodCounts } from '../workloads/pod-counts.ts';
import { hashOf } from './versions.ts';

/** Returns the status of a ReplicaSet. `job` is the Gantry Job that creates its pods, if any. */
export function replicaSetStatus(
  { metadata }: KubeObject,
  counts: PodCounts,
  job: Job | undefined,
): ReplicaSet['status'] {
  const { generation } = metadata;
  const failure = replicaFailure(job);
  return {
    ...(generation === undefined ? {} : { observedGeneration: generation }),
    ...counts,
    fullyLabeledReplicas: counts.replicas,
    ...(failure ? { conditions: [failure] } : {}),
  };
}

const failureType = 'ReplicaFailure';

/**
 * Returns the job's ReplicaFailure condition, which is true while pods cannot be created, for example because
 * a quota is exceeded.
 */
function replicaFailure(job: Job | undefined): Condition | undefined {
  const failure = conditionOf(job?.status.conditions, failureType);
  return failure?.status === 'True' ? { ...failure, reason: 'FailedCreate' } : undefined;
}

export interface Observed {
  deployment: Deployment;
  /**
   * The ReplicaSet for the current template. Undefined if the Deployment was paused before that ReplicaSet
   * was created.
   */
  current: ReplicaSet | undefined;
  job: Job | undefined;
  all: PodCounts;
  ofCurrent: PodCounts;
  nowMs: number;
}

export function deploymentStatus(observed: Observed): Deployment['status'] {
  const { deployment, all, ofCurrent, nowMs } = observed;
  const { metadata, spec, status } = deployment;
  let conditions = (status.conditions ?? []).filter(({ type }) => type !== failureType);
  for (const condition of [available(observed), progressing(observed)]) {
    const before = conditionOf(conditions, condition.type);
    const isSame = before?.status === condition.status && before.reason === condition.reason;
    const lastUpdateTime = isSame ? (before as { lastUpdateTime?: string }).lastUpdateTime : timestamp(nowMs);
    const updated = { ...condition, lastUpdateTime };
    conditions = withCondition(conditions, updated, nowMs);
  }
  const { generation } = metadata;
  const failure = replicaFailure(observed.job);
  return {
    ...(generation === undefined ? {} : { observedGeneration: generation }),
    ...all,
    updatedReplicas: ofCurrent.replicas,
    unavailableReplicas: Math.max(0, Math.max(spec.replicas, all.replicas) - all.availableReplicas),
    conditions: failure ? [...conditions, failure] : conditions,
  };
}

type NewCondition = Pick<Condition, 'type' | 'status' | 'reason' | 'message'>;

function available({ deployment: { spec }, job, all }: Observed): NewCondition {
  const isRolling = spec.strategy.type === 'RollingUpdate' && job !== undefined;
  const allowedUnavailable = isRolling ? updateLimits(job, spec.replicas).maxUnavailable : 0;
  return all.availableReplicas >= spec.replicas - allowedUnavailable
    ? {
        type: 'Available',
        status: 'True',
        reason: 'MinimumReplicasAvailable',
        message: 'Deployment has minimum availability.',
      }
    : {
        type: 'Available',
        status: 'False',
        reason: 'MinimumReplicasUnavailable',
        message: 'Deployment does not have minimum availability.',
      };
}

const progressed = ' has successfully progressed.';

/**
 * Returns the Deployment's Progressing condition. A Gantry Job runs the Deployment's pods, and that Job's
 * status determines whether the progress deadline was exceeded.
 */
function progressing({ deployment, current, job, all, ofCurrent }: Observed): NewCondition {
  const type = 'Progressing';
  const { spec } = deployment;
  if (spec.paused)
    return { type, status: 'Unknown', reason: 'DeploymentPaused', message: 'Deployment is paused' };
  const name = current ? `ReplicaSet "${current.metadata.name}"` : 'The new ReplicaSet';
  const isComplete = [all.replicas, ofCurrent.availableReplicas].every((count) => count === spec.replicas);
  // A completed rollout stays complete, even if pods are later lost or the Deployment is scaled.
  const isRolledOut =
    all.replicas === ofCurrent.replicas &&
    conditionOf(deployment.status.conditions, type)?.message === `${name}${progressed}`;
  if ((isComplete || isRolledOut) && runsRevision(job, current))
    return {
      type,
      status: 'True',
      reason: 'NewReplicaSetAvailable',
      message: `${name}${progressed}`,
    };
  const isSeen = job?.status.observedGeneration === job?.metadata.generation;
  const { status = 'True', reason } = conditionOf(job?.status.conditions, type) ?? {};
  if (status === 'False' && reason === 'ProgressDeadlineExceeded' && isSeen && runsRevision(job, current))
    return { type, status, reason, message: `${name} has timed out progressing.` };
  return { type, status: 'True', reason: 'ReplicaSetUpdated', message: `${name} is progressing.` };
}

function runsRevision(job: Job | undefined, current: ReplicaSet | undefined): boolean {
  return current !== undefined && job?.spec.template.metadata.labels?.[podHashLabel] === hashOf(current);
}
