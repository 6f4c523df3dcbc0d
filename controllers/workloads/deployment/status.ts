/** Computes the status of a Deployment from its ReplicaSets, with the conditions of Kubernetes. Pure functions. */

import { releasingCondition } from '../../../api/kinds/jobs/release-state.ts';
import type { Deployment } from '../../../api/kinds/resources.ts';
import { conditionOf, type NewCondition, withCondition } from '../../../api/meta/conditions.ts';
import { timestamp } from '../../../api/meta/object-meta.ts';
import { sumBy } from '../../../lib/sum.ts';
import { replicaFailureType, withReplicaFailure } from '../kubernetes/replica-failure.ts';
import { allOf, limitsOf, type ReplicaSets } from './sizes.ts';

type Status = Deployment['status'];
type Conditions = NonNullable<Status['conditions']>;

const type = 'Progressing';
const completeReason = 'NewReplicaSetAvailable';
const timedOutReason = 'ProgressDeadlineExceeded';
const pausedReason = 'DeploymentPaused';
const stagedReason = 'ReleaseInProgress';
/** As in Kubernetes, this value of progressDeadlineSeconds turns the Progressing condition off. */
const noDeadline = 2 ** 31 - 1;

interface Rollout extends ReplicaSets {
  /** The condition that reports a staged release or its rollback. */
  release?: NewCondition | undefined;
  /** Whether a staged release has failed, and the Deployment still has the failed template. */
  isRollingBack?: boolean;
  /** If the Deployment resizes in place, the number of pods that have the current resources. */
  resized?: number | undefined;
}

/**
 * Returns the Progressing condition during a staged release, whose controller enforces the deadline for each step.
 * Any failure is reported as a timeout, because no other reason makes `kubectl rollout status` fail.
 */
function stagedProgress({ message = '' }: NewCondition, isRollingBack: boolean): NewCondition {
  return isRollingBack
    ? { type, status: 'False', reason: timedOutReason, message }
    : { type, status: 'True', reason: stagedReason, message: 'A staged release is in progress.' };
}

export function deploymentStatus(
  deployment: Deployment,
  { release, isRollingBack = false, resized, ...sets }: Rollout,
  nowMs: number,
): Status {
  const { metadata, status: before } = deployment;
  const counts = countsOf(sets);
  if (resized !== undefined) counts.updatedReplicas = Math.min(counts.updatedReplicas, resized);
  let conditions = (before.conditions ?? []).filter(
    (known) => known.type === release?.type || ![releasingCondition, 'Reverted'].includes(known.type),
  );
  const set = (condition: NewCondition, isProgress = false): void => {
    const known = conditionOf(conditions, condition.type);
    const isSame = known?.status === condition.status && known.reason === condition.reason;
    const updated = { ...condition, lastUpdateTime: timestamp(nowMs) };
    if (isProgress || !isSame || known.message !== condition.message)
      conditions = withCondition(conditions, updated, nowMs);
  };
  set(availability(deployment, counts));
  const isProgress = hasProgressed(before, counts);
  if (release) set(release);
  const progress =
    release?.type === releasingCondition
      ? stagedProgress(release, isRollingBack)
      : progressOf(deployment, { sets, counts, isProgress, nowMs });
  if (deployment.spec.progressDeadlineSeconds === noDeadline)
    conditions = conditions.filter((condition) => condition.type !== type);
  else if (progress) set(progress, isProgress && progress.reason === 'ReplicaSetUpdated');
  const failures = allOf(sets).flatMap(
    ({ status }) => conditionOf(status.conditions, replicaFailureType) ?? [],
  );
  const status: Status = {
    ...(metadata.generation === undefined ? {} : { observedGeneration: metadata.generation }),
    ...counts,
    ...(before.collisionCount === undefined ? {} : { collisionCount: before.collisionCount }),
    conditions,
  };
  return withReplicaFailure(status, { before: before.conditions, message: failures.at(-1)?.message, nowMs });
}

/** Returns the status with the condition that starts the progress deadline for a new ReplicaSet. */
export function withCreatedReplicaSet({ spec, status }: Deployment, name: string, nowMs: number): Status {
  if (spec.progressDeadlineSeconds === noDeadline) return status;
  const message = `Created new replica set "${name}"`;
  const created = {
    type,
    status: 'True',
    reason: 'NewReplicaSetCreated',
    message,
    lastUpdateTime: timestamp(nowMs),
  } as const;
  return { ...status, conditions: withCondition(status.conditions, created, nowMs) };
}

type Counts = Record<'replicas' | `${'updated' | 'ready' | 'available' | 'unavailable'}Replicas`, number>;

function countsOf(sets: ReplicaSets): Counts {
  const all = allOf(sets);
  const availableReplicas = sumBy(all, ({ status }) => status.availableReplicas);
  return {
    replicas: sumBy(all, ({ status }) => status.replicas),
    updatedReplicas: sets.current?.status.replicas ?? 0,
    readyReplicas: sumBy(all, ({ status }) => status.readyReplicas),
    availableReplicas,
    unavailableReplicas: Math.max(0, sumBy(all, ({ spec }) => spec.replicas) - availableReplicas),
  };
}

function availability(deployment: Deployment, { availableReplicas }: Counts): NewCondition {
  return availableReplicas >= deployment.spec.replicas - limitsOf(deployment).unavailable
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

export function isComplete({ spec }: Deployment, status: Status): boolean {
  return [status.replicas, status.updatedReplicas, status.availableReplicas].every(
    (count = 0) => count === spec.replicas,
  );
}

function hasProgressed(before: Status, counts: Counts): boolean {
  const { replicas = 0, updatedReplicas = 0, readyReplicas = 0, availableReplicas = 0 } = before;
  return (
    counts.updatedReplicas > updatedReplicas ||
    counts.replicas - counts.updatedReplicas < replicas - updatedReplicas ||
    counts.readyReplicas > readyReplicas ||
    counts.availableReplicas > availableReplicas
  );
}

interface Observed {
  sets: ReplicaSets;
  counts: Counts;
  isProgress: boolean;
  nowMs: number;
}

/** Returns the new Progressing condition, or undefined if it stays as it is. */
function progressOf(deployment: Deployment, observed: Observed): NewCondition | undefined {
  const { sets, counts, isProgress, nowMs } = observed;
  const { metadata, spec, status } = deployment;
  const { reason, message = '' } = conditionOf(status.conditions, type) ?? {};
  // Pausing or resuming does not hide that the rollout has timed out.
  if (spec.paused)
    return reason === timedOutReason
      ? undefined
      : { type, status: 'Unknown', reason: pausedReason, message: 'Deployment is paused' };
  const subject = sets.current
    ? `ReplicaSet "${sets.current.metadata.name}"`
    : `Deployment "${metadata.name}"`;
  // Kubernetes' status has no field for the ReplicaSet that the condition is about.
  const isSameSet = message.includes(`"${(sets.current ?? deployment).metadata.name}"`);
  // A completed rollout stays complete, even if pods are later lost or the Deployment is scaled.
  const wasComplete = reason === completeReason && isSameSet && counts.replicas === counts.updatedReplicas;
  if (wasComplete || (sets.current && isComplete(deployment, counts)))
    return {
      type,
      status: 'True',
      reason: completeReason,
      message: `${subject} has successfully progressed.`,
    };
  const isNewRollout = reason !== pausedReason && reason !== 'DeploymentResumed' && !isSameSet;
  // The deadline must start again if a complete rollout has old pods, for example after a ReplicaSet was scaled.
  if (isProgress || isNewRollout || reason === completeReason)
    return { type, status: 'True', reason: 'ReplicaSetUpdated', message: `${subject} is progressing.` };
  if (reason === pausedReason)
    return { type, status: 'Unknown', reason: 'DeploymentResumed', message: 'Deployment is resumed' };
  if ((deadlineMs(deployment, status.conditions) ?? Number.POSITIVE_INFINITY) > nowMs) return undefined;
  return { type, status: 'False', reason: timedOutReason, message: `${subject} has timed out progressing.` };
}

/** Returns the time at which the rollout times out unless it progresses, or undefined if none is running. */
export function deadlineMs({ spec }: Deployment, conditions: Conditions = []): number | undefined {
  const { reason = completeReason, lastUpdateTime = '' } = conditions.find((one) => one.type === type) ?? {};
  if ([completeReason, timedOutReason, pausedReason, stagedReason].includes(reason)) return undefined;
  return (Date.parse(lastUpdateTime) || 0) + (spec.progressDeadlineSeconds + 1) * 1000;
}
