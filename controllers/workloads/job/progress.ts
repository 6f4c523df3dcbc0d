/**
 * Tracks the rollout progress of a service job. Each progress step restarts the
 * `update.progressDeadlineSeconds` timer. If the timer expires, the rollout is reported as stuck until it
 * progresses again. It is also stuck if its tasks have kept failing for that long (rollout-record.ts).
 */
import {
  admittedTasks,
  dependencyWait,
  desiredTaskCount,
  progressSeconds,
  taskExitedReason,
  waitingForDependency,
} from '../../../api/kinds/jobs/job-state.ts';
import type { Job } from '../../../api/kinds/resources.ts';
import { conditionOf, type NewCondition } from '../../../api/meta/conditions.ts';
import { timestamp } from '../../../api/meta/object-meta.ts';
import { hasPlacementTimedOut, waitsToSurge } from './admission.ts';
import { awaitsPromotion, haveCanaries } from './held-back.ts';
import { earlier } from './plan.ts';
import { activeRelease, isStaged, releasing } from './release-step.ts';
import { revertStateOf } from './revert.ts';
import { failedRepeatedlyAtMs, nextRecord, probationEndMs, type RolloutCounts } from './rollout-record.ts';

const type = 'Progressing';
const settledReason = 'NewTasksAvailable';
const triedOutReason = 'CanariesReady';
const updatingReason = 'TasksUpdating';
const never = Number.POSITIVE_INFINITY;

export interface Counts extends RolloutCounts {
  replicas: number;
  /**
   * The number of available replicas, meaning those that have been ready for at least minReadySeconds. An old
   * task and its replacement count as one replica.
   */
  available: number;
  /** For PerNode jobs, whether every reachable node has an available, up-to-date task. */
  isServed?: boolean | undefined;
  /** Describes an up-to-date task that has failed and is not restarted. */
  exitFailure?: string | undefined;
}

/** The status fields and conditions that report rollout progress. */
export interface Progress {
  fields: Pick<Job['status'], 'lastProgressTime' | 'rollout' | 'stableTemplate'>;
  conditions: NewCondition[];
}

export function serviceProgress(job: Job, counts: Counts, nowMs: number): Progress {
  const wanted = desiredTaskCount(job);
  const { replicas, updatedReplicas, available } = counts;
  const isUpToDate = updatedReplicas === wanted || job.spec.update.onDelete === true;
  const { isServed = isUpToDate && replicas === wanted && available === wanted } = counts;
  const wait = dependencyWait(job);
  const isReleasing = isStaged(job);
  const isSettled = isServed && !awaitsPromotion(job) && !isReleasing;
  const isRestart = restartsDeadline(job);
  const { record, hasProgressed } = nextRecord(job, counts, { isRestart, nowMs });
  const hasMoved =
    job.status.lastProgressTime === undefined ||
    (!isSettled && (isRestart || hasProgressed || wasAtRest(job)));
  const lastProgressTime = hasMoved ? timestamp(nowMs) : (job.status.lastProgressTime ?? '');
  const isLate = nowMs >= Date.parse(lastProgressTime) + progressSeconds(job) * 1000;
  const keepsFailing = counts.latest.failing > 0 && nowMs >= (failedRepeatedlyAtMs(job, record) ?? never);
  // Check the canaries themselves. With surge, the old task keeps an index available even if its canary never starts.
  const areCanariesReady = counts.latest.ready >= updatedReplicas && !waitsToSurge(job);
  const isTriedOut =
    !isReleasing && available === wanted && haveCanaries(job, updatedReplicas) && areCanariesReady;
  const { isStableFailing = false } = record;
  const hasDeadline = !isSettled && !isTriedOut && mayProgress(job) && !(isReleasing && isStableFailing);
  const isStuck = hasDeadline && (isLate || keepsFailing || counts.exitFailure !== undefined);
  const isProven = isSettled && nowMs >= (probationEndMs(job, record) ?? 0);
  const { stableTemplate, condition: reverted } = revertStateOf(job, {
    isSettled: isProven,
    isStuck: isStuck && !isStableFailing,
  });
  const hasOldTasks = updatedReplicas < replicas;
  const count =
    hasOldTasks || isTriedOut
      ? `${updatedReplicas} of ${wanted} tasks are up to date.`
      : `${available} of ${wanted} tasks are available.`;
  const details = isStableFailing
    ? `${count} The stable version is failing too, so the update is not rolled back.`
    : keepsFailing
      ? `${count} The new tasks have crashed or become unready ${record.setbacks?.count} times.`
      : count;
  const progressing = isSettled
    ? is('True', settledReason, 'All tasks are up to date.')
    : isTriedOut
      ? is('True', triedOutReason, `${count} ${promotionText(job, updatedReplicas)}`)
      : isStuck
        ? stuckCondition(counts, details)
        : is('True', updatingReason, details);
  return {
    fields: {
      lastProgressTime,
      ...(isProven ? {} : { rollout: record }),
      ...(stableTemplate ? { stableTemplate } : {}),
    },
    conditions: [
      wait ? is('True', waitingForDependency, wait.message ?? '') : progressing,
      ...(reverted ? [reverted] : []),
      ...(isReleasing ? [releasing(activeRelease(job))] : []),
    ],
  };
}

function stuckCondition({ exitFailure }: Counts, details: string): NewCondition {
  return exitFailure
    ? is('False', taskExitedReason, `The ${exitFailure}.`)
    : is('False', 'ProgressDeadlineExceeded', `The rollout exceeded its progress deadline: ${details}`);
}

function promotionText({ spec: { update } }: Job, updatedReplicas: number): string {
  const waiting = 'The update is waiting for you to promote it';
  if (!update.canaryTraffic) return `${waiting}.`;
  return updatedReplicas === 0
    ? `${waiting}; a single replica can have a canary only as a surge task.`
    : `${waiting}; the canaries receive ${update.canaryTraffic} of the traffic.`;
}

function is(status: 'True' | 'False', reason: string, message: string): NewCondition {
  return { type, status, reason, message };
}

/** Returns whether the job's spec has changed, its queue has admitted it, or its dependencies have been met. */
function restartsDeadline(job: Job): boolean {
  const { observedGeneration, conditions } = job.status;
  const hasWaited =
    (conditionOf(conditions, 'Admitted')?.status === 'False' && !hasPlacementTimedOut(job)) ||
    conditionOf(conditions, type)?.reason === waitingForDependency;
  return observedGeneration !== job.metadata.generation || (hasWaited && mayProgress(job));
}

/** Returns whether the rollout was complete, or was waiting for its promotion. No deadline applied then. */
function wasAtRest({ status }: Job): boolean {
  return [settledReason, triedOutReason].includes(conditionOf(status.conditions, type)?.reason ?? '');
}

/** Returns whether the rollout is neither complete, stuck nor waiting. */
export function isUpdating({ conditions }: Job['status']): boolean {
  return conditionOf(conditions, type)?.reason === updatingReason;
}

/**
 * Returns the next time at which the rollout's state changes although no task does: when it exceeds its progress
 * deadline, or when its template becomes the stable one. Returns undefined if there is no such time.
 */
export function progressChangesAtMs(job: Job, nowMs: number): number | undefined {
  const { lastProgressTime, rollout } = job.status;
  const isUnderway = isUpdating(job.status) && mayProgress(job) && lastProgressTime !== undefined;
  const stuckAtMs = isUnderway
    ? [Date.parse(lastProgressTime) + progressSeconds(job) * 1000, failedRepeatedlyAtMs(job, rollout)]
    : [];
  return [...stuckAtMs, probationEndMs(job, rollout)]
    .filter((timeMs = 0) => timeMs > nowMs)
    .reduce(earlier, undefined);
}

/**
 * Returns whether the job's rollout is able to progress. The progress deadline does not apply while the job
 * is suspended, paused, or waiting for its queue, a dependency or the next step of a release.
 */
function mayProgress(job: Job): boolean {
  const { suspend, update } = job.spec;
  if (suspend || update.paused || dependencyWait(job)) return false;
  if (isStaged(job) && activeRelease(job)?.phase !== 'Updating') return false;
  return hasPlacementTimedOut(job) || (admittedTasks(job) >= desiredTaskCount(job) && !waitsToSurge(job));
}
