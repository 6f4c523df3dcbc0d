/** Decides what the state of a run's job and tasks means for its user. Pure functions. */
import { parseRanges } from '../../api/kinds/jobs/index-ranges.ts';
import { dependencyWait, waitingForDependency } from '../../api/kinds/jobs/job-state.ts';
import { queuePositionText } from '../../api/kinds/jobs/queue-position.ts';
import type { Job, Task } from '../../api/kinds/resources.ts';
import { disruptionCondition, isTerminal, whyNotRunning } from '../../api/kinds/tasks/task-phase.ts';
import { effectiveLimit } from '../../api/kinds/tasks/task-resources.ts';
import { type TerminationCause, terminationCauseOf } from '../../api/kinds/tasks/termination-cause.ts';
import { conditionOf, isConditionTrue } from '../../api/meta/conditions.ts';
import { humanDuration } from '../../lib/duration.ts';
import { replicaFailureOf } from '../jobs/replica-failure.ts';

/** The exit codes that do not come from the program. Shells, `timeout` and `docker run` use the same. */
export const runExitCodes = {
  timeout: 124,
  noResult: 125,
  cannotRun: 126,
  notFound: 127,
  outOfMemory: 137,
  cancelled: 143,
};

/** How one attempt ended. `text` completes a sentence whose subject is the task. */
export type TaskEnd =
  | { type: 'succeeded' }
  | { type: 'failed'; exitCode: number; text: string }
  /** The cluster stopped the task, which is no failure and uses up no retry. */
  | { type: 'interrupted'; text: string };

export type TaskFailure = Extract<TaskEnd, { type: 'failed' }>;

export interface RunOutcome {
  exitCode: number;
  /** The indexes whose last attempt failed, in ascending order. */
  failedIndexes: number[];
  /** Why the job has no result, if no task's failure explains it. */
  problem?: string;
  /** Set if the job has not finished, and never will. */
  isStuck?: true;
}

/** Returns how a task ended. Call it for a task that has terminated or was deleted. */
export function taskEndOf(task: Task): TaskEnd {
  const { metadata, spec, status } = task;
  const disruption = conditionOf(status.conditions, disruptionCondition);
  if (status.reason === 'DeadlineExceeded') {
    const limit = humanDuration((spec.activeDeadlineSeconds ?? 0) * 1000);
    return failed(runExitCodes.timeout, `reached its time limit of ${limit} (--time)`);
  }
  const isDisrupted = disruption?.status === 'True';
  if (!isDisrupted && status.phase === 'Succeeded') return { type: 'succeeded' };
  if (!isDisrupted && status.phase === 'Failed' && !metadata.deletionTimestamp) return failureOf(task);
  const text = interruptions[terminationCauseOf(task)] ?? 'was stopped';
  const detail = isDisrupted ? (disruption.message ?? disruption.reason) : undefined;
  return { type: 'interrupted', text: detail ? `${text}: ${detail}` : text };
}

const interruptions: Partial<Record<TerminationCause, string>> = {
  Preempted: 'was preempted',
  Drained: 'was evicted, because its node is being drained',
  Evicted: 'was evicted',
  NodePressure: 'was evicted',
  NodeShutdown: 'was stopped, because its node is shutting down',
  NodeLost: 'was lost with its node',
  Suspended: 'was stopped, because the job is suspended',
  GroupRestarted: 'was stopped, because all tasks start again',
  Deleted: 'was deleted',
};

function failureOf({ spec, status }: Task): TaskFailure {
  const [container] = spec.containers;
  const { exitCode = 0, reason, message = '' } = status.containerStatuses?.[0]?.state.terminated ?? {};
  if (reason === 'OOMKilled') {
    const limit = effectiveLimit(spec, container, 'memory')?.amount;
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
  for (const index of parseRanges(job.spec.cancelIndexes ?? '', job.spec.completions ?? 1))
    if (!completed.has(index)) codes.set(index, runExitCodes.cancelled);
  const failedIndexes = [...codes.keys()].sort((left, right) => left - right);
  if (codes.size === 0) {
    const problem = `the job failed: ${conditionOf(job.status.conditions, 'Failed')?.message}`;
    return { exitCode: noResult, failedIndexes, problem };
  }
  return { exitCode: [...codes.values()].reduce((most, code) => Math.max(most, code)), failedIndexes };
}

/** Returns why the job will never start, if a job that it waits for has failed or is gone. */
export function whyNeverStarts(job: Job): string | undefined {
  const wait = dependencyWait(job);
  return wait && wait.reason !== waitingForDependency ? wait.message : undefined;
}

/** Returns why no task of the job runs, or undefined if one does or the reason is not known yet. */
export function whyWaiting(job: Job, tasks: readonly Task[], nowMs: number): string | undefined {
  const live = tasks.filter(({ status }) => !isTerminal(status.phase));
  if (live.some(({ status }) => status.phase === 'Running')) return undefined;
  if (job.spec.suspend) return 'the job is suspended';
  const dependency = dependencyWait(job);
  if (dependency) return dependency.message?.replace(/^Waiting for /, 'for ');
  const unreachable = live.find(({ status }) => status.phase === 'Unknown');
  if (unreachable) return `node ${unreachable.spec.nodeName} is unreachable`;
  const pending = live.map(({ status }) => whyNotRunning(status)).find(Boolean);
  const admitted = conditionOf(job.status.conditions, 'Admitted');
  const queued = admitted?.status === 'False' ? admitted.message : undefined;
  const unschedulable = job.status.admission?.unschedulable ? queued : undefined;
  return replicaFailureOf(job) ?? pending ?? unschedulable ?? queuePositionText(job, nowMs) ?? queued;
}
