/**
 * Determines how much traffic the new version of a job may get during a staged release or a canary update, and
 * which tasks the job needs so that the stable version can take the rest. Pure functions.
 */
import { desiredTaskCount } from '../../../api/kinds/jobs/job-state.ts';
import { isUnderway } from '../../../api/kinds/jobs/release-state.ts';
import type { Job, Task } from '../../../api/kinds/resources.ts';
import type { TrafficShare } from '../../../api/kinds/services/traffic-share.ts';
import { stagingOf } from './canary.ts';
import {
  activeRelease,
  canSurge,
  isStaged,
  percentOf,
  stableVersionOf,
  stepOf,
  versionOf,
  versionOfTask,
} from './release-step.ts';

/** The traffic limit for all tasks of a job that do not run the stable version. */
export interface TrafficLimit extends Omit<TrafficShare, 'job'> {
  stableVersion: string;
  /** The version of the current or the latest release. `isStrict` applies only to its tasks. */
  newVersion: string;
  /** Whether the release is in progress, as opposed to waiting for its start time or rolling back. */
  isTrying: boolean;
  /** If set, only the tasks with a lower index are limited. */
  belowIndex?: number;
}

export function trafficLimitOf(job: Job): TrafficLimit | undefined {
  const { staged, belowIndex } = stagingOf(job);
  const limit = releaseLimitOf(staged);
  return limit && belowIndex !== undefined ? { ...limit, belowIndex } : limit;
}

/** Returns the share that a task of the job counts toward, or undefined if its traffic is not limited. */
export function shareOfTask(job: Job, task: Task, limit: TrafficLimit): TrafficShare | undefined {
  const { stableVersion, newVersion, percent, isExact, belowIndex = Number.POSITIVE_INFINITY } = limit;
  const version = versionOfTask(job, task);
  if (version === stableVersion || (task.spec.index ?? 0) >= belowIndex) return undefined;
  // Tasks of an abandoned release get no strict limit, because they may have replaced every stable task.
  return { job: job.metadata.name, percent, isExact, isStrict: limit.isStrict && version === newVersion };
}

/** Returns whether the job's only replica needs a second task, so that both versions run. */
export function needsExtraTask(job: Job): boolean {
  if (desiredTaskCount(job) !== 1 || !canSurge(job)) return false;
  const limit = trafficLimitOf(job);
  return limit?.isTrying === true && limit.percent < 100;
}

function releaseLimitOf(job: Job): TrafficLimit | undefined {
  const plan = job.spec.update.release;
  if (!plan) return undefined;
  const stableVersion = stableVersionOf(job);
  const last = job.status.release;
  const isUndone = last?.phase !== 'Promoted' && last?.previousVersion === stableVersion;
  if (!isStaged(job) && !isUndone) return undefined;
  // If the stable version's ReplicaSet is gone, no task could serve the remaining traffic, so set no limit.
  if (job.spec.update.replicaSets?.every(({ name }) => name !== stableVersion)) return undefined;
  const release = isStaged(job) ? activeRelease(job) : last;
  const step = stepOf(plan, release?.step ?? 1);
  const percent = percentOf(step);
  if (step.traffic === undefined && percent === 100) return undefined;
  const isTrying =
    isStaged(job) && release !== undefined && isUnderway(release) && release.phase !== 'Scheduled';
  return {
    stableVersion,
    newVersion: release?.version ?? versionOf(job),
    percent,
    // Enforce the exact share only once all tasks of the step are available, so that the first ones are not overloaded.
    isExact: step.traffic !== undefined && isTrying && release.pauseStartTime !== undefined,
    isStrict: step.traffic !== undefined && percent < 100 && job.spec.type === 'Service',
    isTrying,
  };
}
