/**
 * Tracks the rollout progress of a service job. Each progress step restarts the
 * `update.progressDeadlineSeconds` timer. If the timer expires, the rollout is reported as stuck until it
 * progresses again.
 */
import {
  admittedTasks,
  dependencyWait,
  desiredTaskCount,
  progressSeconds,
  waitingForDependency,
} from '../../api/kinds/jobs/job-state.ts';
import type { Job } from '../../api/kinds/resources.ts';
import { conditionOf, type NewCondition } from '../../api/meta/conditions.ts';
import { timestamp } from '../../api/meta/object-meta.ts';
import { waitsToSurge } from './admission.ts';
import { awaitsPromotion, haveCanaries } from './canary.ts';
import { activeRelease, isStaged, releasing } from './release-step.ts';
import { revertStateOf } from './revert.ts';

const type = 'Progressing';
const settledReason = 'NewTasksAvailable';
const triedOutReason = 'CanariesReady';
const updatingReason = 'TasksUpdating';

export interface Counts {
  replicas: number;
  updatedReplicas: number;
  readyReplicas: number;
  /**
   * The number of available replicas, meaning those that have been ready for at least minReadySeconds. An old
   * task and its replacement count as one replica.
   */
  available: number;
  /** For PerNode jobs, whether every reachable node has an available, up-to-date task. */
  isServed?: boolean | undefined;
  /**
   * True if the job has unavailable tasks and every one of them has failed before. When such a task becomes
   * ready, it has only recovered from a failure. That does not count as rollout progress.
   */
  allUnavailableHaveFailed: boolean;
}

/** The status fields and conditions that report rollout progress. */
export interface Progress {
  fields: Pick<Job['status'], 'lastProgressTime' | 'stableTemplate'>;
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
  const hasMoved = job.status.lastProgressTime === undefined || (!isSettled && madeProgress(job, counts));
  const lastProgressTime = hasMoved ? timestamp(nowMs) : (job.status.lastProgressTime ?? '');
  const lateMs = nowMs - Date.parse(lastProgressTime) - progressSeconds(job) * 1000;
  const isTriedOut = !isReleasing && available === wanted && haveCanaries(job, updatedReplicas);
  const isStuck = !isSettled && !isTriedOut && mayProgress(job) && lateMs >= 0;
  const { stableTemplate, condition: reverted } = revertStateOf(job, { isSettled, isStuck });
  const { canaryTraffic: traffic } = job.spec.update;
  const hasOldTasks = updatedReplicas < replicas;
  const count =
    hasOldTasks || isTriedOut
      ? `${updatedReplicas} of ${wanted} tasks are up to date.`
      : `${available} of ${wanted} tasks are available.`;
  const progressing = isSettled
    ? is('True', settledReason, 'All tasks are up to date.')
    : isTriedOut
      ? is(
          'True',
          triedOutReason,
          `${count} The update is waiting for you to promote it${traffic ? `; the canaries receive ${traffic} of Ingress traffic` : ''}.`,
        )
      : isStuck
        ? is('False', 'ProgressDeadlineExceeded', `The rollout exceeded its progress deadline: ${count}`)
        : is('True', updatingReason, count);
  return {
    fields: { lastProgressTime, ...(stableTemplate ? { stableTemplate } : {}) },
    conditions: [
      wait ? is('True', waitingForDependency, wait.message ?? '') : progressing,
      ...(reverted ? [reverted] : []),
      ...(isReleasing ? [releasing(activeRelease(job))] : []),
    ],
  };
}

function is(status: 'True' | 'False', reason: string, message: string): NewCondition {
  return { type, status, reason, message };
}

/**
 * Returns whether the progress deadline should restart. It restarts in these cases:
 * - The job's spec has changed.
 * - The job's queue has admitted the job.
 * - The job's dependencies have been met.
 * - A completed rollout has become incomplete.
 * - More tasks are updated or ready than before. Retries of failed tasks do not count.
 */
function madeProgress(job: Job, counts: Counts): boolean {
  const { observedGeneration, conditions, updatedReplicas = 0, readyReplicas = 0 } = job.status;
  const isMore = counts.updatedReplicas > updatedReplicas || counts.readyReplicas > readyReplicas;
  return (
    observedGeneration !== job.metadata.generation ||
    (conditionOf(conditions, 'Admitted')?.status === 'False' && mayProgress(job)) ||
    [settledReason, triedOutReason].includes(conditionOf(conditions, type)?.reason ?? '') ||
    (conditionOf(conditions, type)?.reason === waitingForDependency && mayProgress(job)) ||
    (isMore && !counts.allUnavailableHaveFailed)
  );
}

/** Returns whether the rollout is neither complete, stuck nor waiting. */
export function isUpdating({ conditions }: Job['status']): boolean {
  return conditionOf(conditions, type)?.reason === updatingReason;
}

/**
 * Returns the time at which the job's rollout will exceed its progress deadline, assuming that it makes no
 * further progress. Returns undefined if no rollout is in progress.
 */
export function stuckAtMs(job: Job): number | undefined {
  const { lastProgressTime } = job.status;
  const isUnderway = isUpdating(job.status) && mayProgress(job);
  if (!isUnderway || lastProgressTime === undefined) return undefined;
  return Date.parse(lastProgressTime) + progressSeconds(job) * 1000;
}

/**
 * Returns whether the job's rollout is able to progress. The progress deadline does not apply while the job
 * is suspended, paused, or waiting for its queue, a dependency or the next step of a release.
 */
function mayProgress(job: Job): boolean {
  const { suspend, update } = job.spec;
  if (suspend || update.paused || dependencyWait(job)) return false;
  if (isStaged(job) && activeRelease(job)?.phase !== 'Updating') return false;
  return admittedTasks(job) >= desiredTaskCount(job) && !waitsToSurge(job);
}
