/** Summarizes a job's rollout progress, and the reasons why its tasks are not running. Pure functions. */

import { dependencyWait, desiredTaskCount, waitingForDependency } from '../../api/kinds/jobs/job-state.ts';
import { releasingCondition } from '../../api/kinds/jobs/release-state.ts';
import type { Job, Task } from '../../api/kinds/resources.ts';
import { taskHealth } from '../../api/kinds/tasks/task-health.ts';
import { whyNotRunning } from '../../api/kinds/tasks/task-phase.ts';
import { conditionOf } from '../../api/meta/conditions.ts';
import { isProblem } from '../../api/meta/health.ts';
import { NextDeadline } from '../../lib/next-deadline.ts';
import { newSettings } from '../jobs/job-settings.ts';
import { replicaFailureOf } from '../jobs/replica-failure.ts';
import { withoutProgramText } from '../why/redaction.ts';
import { finishedProgress, type Progress, unobservedProgress } from './progress.ts';

/**
 * Returns the job's rollout progress. `since` identifies the job update that the caller is watching, by its
 * `metadata.generation`. Automatic rollbacks of earlier updates are ignored.
 */
export function jobProgress(
  job: Job,
  { since = 0, nowMs }: { since?: number | undefined; nowMs: number },
): Progress {
  const { metadata, spec, status } = job;
  const finished = finishedProgress(status.conditions, batchText(job));
  if (finished) return finished;
  if (status.observedGeneration !== metadata.generation) return unobservedProgress('job');
  if (spec.suspend) return { state: 'stuck', text: 'is suspended' };
  const dependency = dependencyWait(job);
  if (dependency)
    return {
      state: dependency.reason === waitingForDependency ? 'underway' : 'stuck',
      text: asClauses(dependency.message ?? ''),
    };
  const waits = conditionOf(status.conditions, 'Admitted');
  if (waits?.status === 'False') return { state: 'underway', text: `waiting: ${waits.message}` };
  const refusal = creationFailureText(replicaFailureOf(job));
  if (spec.type === 'Batch') return { state: 'underway', text: batchText(job) + refusal };
  const reverted = conditionOf(status.conditions, 'Reverted');
  if (reverted?.status === 'True' && (reverted.observedGeneration ?? 0) >= since)
    return { state: 'stuck', text: `was rolled back: ${reverted.message}` };
  const releasing = conditionOf(status.conditions, releasingCondition);
  if (releasing) return { state: 'underway', text: `${releasing.message}${refusal}` };
  const progressing = conditionOf(status.conditions, 'Progressing');
  if (progressing?.status === 'False') return { state: 'stuck', text: `is stuck: ${progressing.message}` };
  if (progressing?.reason === 'CanariesReady') {
    const text = `${serviceText(job, nowMs)}; to update the remaining tasks, run gantry rollout promote job/${metadata.name}`;
    return { state: 'done', text };
  }
  if (status.phase === 'Complete') return { state: 'done', text: batchText(job) };
  if (progressing?.reason === 'NewTasksAvailable')
    return { state: 'done', text: serviceText(job, undefined) };
  return { state: 'underway', text: serviceText(job, nowMs) + refusal };
}

/** Turns the sentences of a condition's message into clauses that can follow the job's name. */
function asClauses(message: string): string {
  const sentences = message.replace(/\.$/, '').split('. ');
  return sentences.map((one) => one.charAt(0).toLowerCase() + one.slice(1)).join('; ');
}

/**
 * Returns the clause that says why tasks cannot be created, for example because of a quota, or an empty
 * string. No task exists that could show the reason.
 */
export function creationFailureText(cause: string | undefined): string {
  return cause === undefined ? '' : ` (${cause})`;
}

/**
 * Formats the progress of a long-running job (`spec.type: Service`), such as `2 of 3 tasks up to date, 3
 * ready`.
 *
 * While the job is rolling out a changed ConfigMap or Secret, the text names that object and the time of its
 * change. `nowMs` is the current time, used to omit the date for a change made today. Pass undefined once the
 * rollout is done, to get only the task counts.
 */
function serviceText(job: Job, nowMs: number | undefined): string {
  const { replicas = 0, updatedReplicas = 0, readyReplicas = 0 } = job.status;
  const old = replicas - updatedReplicas;
  const count = `${updatedReplicas} of ${desiredTaskCount(job)} tasks`;
  const settings = nowMs === undefined ? [] : newSettings(job, nowMs);
  const has = updatedReplicas === 1 ? 'has' : 'have';
  const updated = settings.length === 0 ? `${count} up to date` : `${count} ${has} ${settings.join(' and ')}`;
  const parts = [updated, `${readyReplicas} ready`];
  return [...parts, ...(old > 0 ? [`${old} old`] : [])].join(', ');
}

function batchText(job: Job): string {
  const { succeeded = 0, running = 0, pending = 0, failed = 0 } = job.status;
  const counts = Object.entries({ running, pending, 'failed attempts': failed });
  const rest = counts.filter(([, count]) => count > 0).map(([what, count]) => `${count} ${what}`);
  return [`${succeeded} of ${desiredTaskCount(job)} tasks completed`, ...rest].join(', ');
}

/**
 * Lists the distinct reasons why tasks are not ready or have failed, most frequent first, each with one
 * example task.
 */
export function notRunningReasons(tasks: readonly Task[], nowMs: number): string[] {
  const byReason = Map.groupBy(tasks, (task) => obstacleOf(task, nowMs));
  byReason.delete(undefined);
  return [...byReason]
    .sort(([, left], [, right]) => right.length - left.length)
    .map(([reason, [first, ...more]]) => {
      const others = more.length === 0 ? '' : ` and ${more.length} more`;
      return `task/${first!.metadata.name}${others}: ${reason}`;
    });
}

/** Prefers the cause of a crash or a failing probe to the agent's message, which only reports the back-off. */
function obstacleOf(task: Task, nowMs: number): string | undefined {
  const health = taskHealth(task, new NextDeadline(nowMs));
  if (health.state === 'Complete') return undefined;
  const message =
    isProblem(health) && health.state !== 'Failed' && health.message
      ? health.message
      : whyNotRunning(task.status);
  return message && withoutProgramText(message);
}
