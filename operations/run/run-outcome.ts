/** Decides what the state of a run's job and tasks means for its user. Pure functions. */
import { parseRanges } from '../../api/kinds/jobs/index-ranges.ts';
import { queuePositionText } from '../../api/kinds/jobs/queue-position.ts';
import type { Job, Task } from '../../api/kinds/resources.ts';
import { disruptionCondition, isTerminal, whyNotRunning } from '../../api/kinds/tasks/task-phase.ts';
import { conditionOf, isConditionTrue } from '../../api/meta/conditions.ts';
import { humanDuration } from '../../lib/duration.ts';
import { replicaFailureOf } from '../jobs/replica-failure.ts';

/** The exit codes that do not come from the program. Shells, `timeout` and `docker run` use the same. */
export const runExitCodes = { timeout: 124, noResult: 125, cannotRun: 126, notFound: 127, outOfMemory: 137 };

/** How one attempt ended. `text` completes a sentence whose subject is the task. */
export type TaskEnd =
  | { type: 'succeeded' }
  | { type: 'failed'; exitCode: number; text: string }
  /** The cluster stopped the task, so the attempt does not count. */
  | { type: 'interrupted'; text: string };

export type TaskFailure = Extract<TaskEnd, { type: 'failed' }>;

export interface RunOutcome {
  exitCode: number;
  /** The indexes whose last attempt failed, in ascending order. */
  failedIndexes: number[];
  /** Why the job has no result, if no task's failure explains it. */
  problem?: string;
}

/** Returns how a task ended. Call it for a task that has terminated or was deleted. */
export function taskEndOf(task: Task): TaskEnd {
  const { metadata, spec, status } = task;
  const disruption = conditionOf(status.conditions, disruptionCondition);
  if (status.reason === 'DeadlineExceeded') {
    const limit = humanDuration((spec.activeDeadlineSeconds ?? 0) * 1000);
    return failed(runExitCodes.timeout, `reached its time limit of ${limit} (--time)`);
  }
  if (disruption?.status === 'True')
    return { type: 'interrupted', text: `was stopped: ${disruption.message ?? disruption.reason}` };
  if (status.phase === 'Succeeded') return { type: 'succeeded' };
  if (metadata.deletionTimestamp || status.phase !== 'Failed')
    return { type: 'interrupted', text: 'was stopped' };
  return failureOf(task);
}

function failureOf({ spec, status }: Task): TaskFailure {
  const [container] = spec.containers;
  const { exitCode = 0, reason, message = '' } = status.containerStatuses?.[0]?.state.terminated ?? {};
  if (reason === 'OOMKilled') {
    const limit = container?.resources?.limits?.['memory'];
    const advice = limit ? `its limit is ${limit} (--memory)` : 'reserve some with --memory';
    return failed(runExitCodes.outOfMemory, `ran out of memory; ${advice}`);
  }
  if (reason === 'ContainerCannotRun') {
    if (!/not found|no such file/i.test(message))
      return failed(runExitCodes.cannotRun, `could not start: ${message}`);
    const place = container?.image
      ? `in the image ${container.image}`
      : 'on the node; name an image with --image';
    const advice = container?.command?.[0]?.includes('/')
      ? `The program and its interpreter must be ${place}`
      : `Write ./NAME for an uploaded file. Other programs must be ${place}`;
    return failed(runExitCodes.notFound, `could not start: ${message}. ${advice}`);
  }
  if (exitCode === 0 || status.reason !== 'Error')
    return failed(runExitCodes.noResult, `failed: ${status.message ?? status.reason ?? message}`);
  return failed(exitCode, `exited with code ${exitCode}`);
}

function failed(exitCode: number, text: string): TaskFailure {
  return { type: 'failed', exitCode, text };
}

/**
 * Returns the result of a job that has finished, or was deleted (undefined). `failures` are the failed
 * attempts in the order in which they ended. As with `sbatch --wait`, an array gives its highest exit code.
 */
export function outcomeOf(
  job: Job | undefined,
  failures: readonly { task: Task; exitCode: number }[],
): RunOutcome {
  const { noResult } = runExitCodes;
  if (!job)
    return { exitCode: noResult, failedIndexes: [], problem: 'the job was deleted before it finished' };
  if (isConditionTrue(job.status.conditions, 'Complete')) return { exitCode: 0, failedIndexes: [] };
  const completed = parseRanges(job.status.completedIndexes ?? '', job.spec.completions ?? 1);
  // A distributed job restarts all of its members together, so only the failures of the last attempt count.
  const { restarts = 0 } = job.status.distributed ?? {};
  const attemptOf = ({ task }: { task: Task }): number => task.spec.attempt ?? 0;
  const byAttempt = failures
    .filter((failure) => attemptOf(failure) >= restarts)
    .sort((left, right) => attemptOf(left) - attemptOf(right));
  const codes = new Map(byAttempt.map(({ task, exitCode }) => [task.spec.index ?? 0, exitCode]));
  for (const index of completed) codes.delete(index);
  const failedIndexes = [...codes.keys()].sort((left, right) => left - right);
  if (codes.size === 0) {
    const problem = `the job failed: ${conditionOf(job.status.conditions, 'Failed')?.message}`;
    return { exitCode: noResult, failedIndexes, problem };
  }
  return { exitCode: [...codes.values()].reduce((most, code) => Math.max(most, code)), failedIndexes };
}

/** Returns why no task of the job runs, or undefined if one does or the reason is not known yet. */
export function whyWaiting(job: Job, tasks: readonly Task[], nowMs: number): string | undefined {
  const live = tasks.filter(({ status }) => !isTerminal(status.phase));
  if (live.some(({ status }) => status.phase === 'Running')) return undefined;
  if (job.spec.suspend) return 'the job is suspended';
  const unreachable = live.find(({ status }) => status.phase === 'Unknown');
  if (unreachable) return `node ${unreachable.spec.nodeName} is unreachable`;
  const pending = live.map(({ status }) => whyNotRunning(status)).find(Boolean);
  const admitted = conditionOf(job.status.conditions, 'Admitted');
  const queued = admitted?.status === 'False' ? admitted.message : undefined;
  const unschedulable = job.status.admission?.unschedulable ? queued : undefined;
  return replicaFailureOf(job) ?? pending ?? unschedulable ?? queuePositionText(job, nowMs) ?? queued;
}
