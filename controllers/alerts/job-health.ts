/** Evaluates the health of a job from its conditions and its tasks. Pure functions. */
import { isFinished, progressSeconds } from '../../api/kinds/jobs/job-state.ts';
import type { Job, PersistentVolumeClaim, Task } from '../../api/kinds/resources.ts';
import { almostFullCondition } from '../../api/kinds/storage/volume-size.ts';
import { whyNotRunning } from '../../api/kinds/tasks/task-phase.ts';
import { conditionOf, isConditionTrue } from '../../api/meta/conditions.ts';
import { timestamp } from '../../api/meta/object-meta.ts';
import { NextDeadline } from '../../lib/next-deadline.ts';
import type { ActiveAlert, ObjectHealth } from './health.ts';

export interface JobHealthInput {
  tasks: readonly Task[];
  /** The PersistentVolumeClaims that the tasks mount. */
  claims?: readonly PersistentVolumeClaim[];
  lateAfterSeconds?: number | undefined;
  nowMs: number;
}

export function evaluateJobHealth(
  job: Job,
  { tasks, claims = [], lateAfterSeconds, nowMs }: JobHealthInput,
): ObjectHealth {
  const next = new NextDeadline(nowMs);
  const { spec, status } = job;
  if (spec.suspend && !isFinished(job)) return { activeAlerts: [], isHealthy: false };
  const current = tasks.filter(({ metadata }) => metadata.deletionTimestamp === undefined);
  const activeAlerts = isFinished(job)
    ? failure(job)
    : [
        ...(spec.type === 'Batch' ? [] : crash(current, next)),
        ...stuck(job, current, next),
        ...late(job, lateAfterSeconds, next),
      ];
  const isServing = spec.type === 'Batch' || isConditionTrue(status.conditions, 'Available');
  return {
    // A volume that is almost full does not keep the job's other alerts from recovering.
    activeAlerts: [...activeAlerts, ...(isFinished(job) ? [] : almostFull(claims))],
    isHealthy: activeAlerts.length === 0 && isServing,
    changesAtMs: next.ms,
  };
}

function almostFull(claims: readonly PersistentVolumeClaim[]): ActiveAlert[] {
  const [first, ...others] = claims
    .flatMap(({ status }) => conditionOf(status.conditions, almostFullCondition) ?? [])
    .filter(({ status }) => status === 'True');
  if (!first) return [];
  const { message = '', lastTransitionTime: since = '' } = first;
  const more = others.length > 0 ? ` (and ${others.length} more)` : '';
  return [{ on: 'AtRisk', reason: 'VolumeAlmostFull', message: `${message}${more}`, since }];
}

function failure({ status }: Job): ActiveAlert[] {
  const condition = conditionOf(status.conditions, 'Failed');
  if (condition?.status !== 'True') return [];
  const { reason = 'Failed', message = '', lastTransitionTime = '' } = condition;
  return [{ on: 'Failed', reason, message, since: lastTransitionTime }];
}

/** The number of restarts that counts as a crash loop. A single crash may be a one-off. */
const minRestarts = 2;
/**
 * A container that has not crashed for this long is no longer crash-looping. The node agent resets its
 * restart backoff after the same time.
 */
const crashLoopResetMs = 600_000;

function crash(tasks: readonly Task[], next: NextDeadline): ActiveAlert[] {
  for (const task of tasks)
    for (const { name, restartCount, state, lastState } of task.status.containerStatuses ?? []) {
      const end = state.terminated ?? lastState?.terminated;
      if (restartCount < minRestarts || !end || end.exitCode === 0) continue;
      const endMs = Date.parse(end.finishedAt ?? '') || 0;
      if (next.hasPassed(endMs + crashLoopResetMs)) continue;
      const how = end.reason === undefined || end.reason === 'Error' ? '' : ` (${end.reason})`;
      const message = `container ${name} of task ${task.metadata.name} exited with code ${end.exitCode}${how} and has been restarted ${restartCount} times`;
      return [{ on: 'Failed', reason: 'CrashLoopBackOff', message, since: timestamp(endMs) }];
    }
  return [];
}

function stuck(job: Job, tasks: readonly Task[], next: NextDeadline): ActiveAlert[] {
  const progress = conditionOf(job.status.conditions, 'Progressing');
  if (progress?.status === 'False') {
    const { reason = 'ProgressDeadlineExceeded', message = '', lastTransitionTime = '' } = progress;
    return [{ on: 'Stuck', reason, message, since: lastTransitionTime }];
  }
  const pending = tasks
    .filter(({ status }) => status.phase === 'Pending')
    .filter(({ metadata }) =>
      next.hasPassed((Date.parse(metadata.creationTimestamp ?? '') || 0) + progressSeconds(job) * 1000),
    );
  const [first] = pending;
  if (!first) return [];
  const { name, creationTimestamp = '' } = first.metadata;
  const others = pending.length > 1 ? ` and ${pending.length - 1} more` : '';
  const why = whyNotRunning(first.status);
  const message = `task ${name}${others} pending for too long${why === undefined ? '' : `: ${why}`}`;
  return [{ on: 'Stuck', reason: 'TaskPending', message, since: creationTimestamp }];
}

function late({ metadata, spec }: Job, seconds: number | undefined, next: NextDeadline): ActiveAlert[] {
  const { creationTimestamp = '' } = metadata;
  if (seconds === undefined || spec.type !== 'Batch') return [];
  if (!next.hasPassed(Date.parse(creationTimestamp) + seconds * 1000)) return [];
  const message = `the job has not finished within ${seconds} s of its creation`;
  return [{ on: 'Late', reason: 'NotEndedInTime', message, since: creationTimestamp }];
}
