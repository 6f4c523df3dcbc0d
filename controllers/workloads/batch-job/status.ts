/**
 * Computes the status of a batch/v1 Job from the status of the Gantry Job that runs its pods. Pure functions.
 */
import type { BatchJob, Job } from '../../../api/kinds/resources.ts';
import {
  type Condition,
  conditionOf,
  isConditionTrue,
  type NewCondition,
  withCondition,
} from '../../../api/meta/conditions.ts';
import { timestamp } from '../../../api/meta/object-meta.ts';
import type { Happening } from '../../../client/event-recorder.ts';

type Status = BatchJob['status'];

export function batchJobStatus(batchJob: BatchJob, status: Job['status'], nowMs: number): Status {
  const { spec, status: before } = batchJob;
  const { replicas = 0, readyReplicas = 0, terminating = 0, succeeded = 0 } = status;
  // The failed count includes aborted pods, which are pods that were still active when the job failed.
  const failed = (status.failed ?? 0) + (status.aborted ?? 0);
  const conditions = conditionsOf(batchJob, status, nowMs);
  // A job that is suspended before its first status is written has started nevertheless, if it has created a pod.
  const startTime =
    status.startTime ?? before.startTime ?? (status.nextAttempts ? timestamp(nowMs) : undefined);
  const isComplete = isConditionTrue(conditions, 'Complete');
  const completionTime = before.completionTime ?? (isComplete ? timestamp(nowMs) : undefined);
  return {
    // Omit `active`, `succeeded` and `failed` when they are zero, as Kubernetes does.
    ...Object.fromEntries(
      Object.entries({ active: replicas, succeeded, failed }).filter(([, count]) => count > 0),
    ),
    ready: readyReplicas,
    terminating,
    ...(spec.completionMode === 'Indexed' && status.completedIndexes
      ? { completedIndexes: withPairs(status.completedIndexes) }
      : {}),
    ...(spec.backoffLimitPerIndex === undefined
      ? {}
      : { failedIndexes: withPairs(status.failedIndexes ?? '') }),
    ...(startTime === undefined ? {} : { startTime }),
    ...(completionTime === undefined ? {} : { completionTime }),
    uncountedTerminatedPods: {},
    ...(conditions.length > 0 ? { conditions } : {}),
  };
}

/**
 * Formats index ranges as Kubernetes does. A range of only two indexes is written with a comma: `0-1,3-5`
 * becomes `0,1,3-5`.
 */
function withPairs(ranges: string): string {
  return ranges.replaceAll(/(\d+)-(\d+)/g, (range, from, to) => (to - from === 1 ? `${from},${to}` : range));
}

/** Returns the events to record for the conditions that changed between the old status and the new one. */
export function eventsForStatusChange({ conditions = [] }: Status, before: Status): Happening[] {
  return conditions.flatMap((condition): Happening[] => {
    const { type, status, reason = type, message = '' } = condition;
    if (conditionOf(before.conditions, type)?.status === status) return [];
    if (type === 'Complete') return [{ type: 'Normal', reason: 'Completed', message: 'Job completed' }];
    if (type === 'Failed') return [{ type: 'Warning', reason, message }];
    if (type !== 'Suspended') return [];
    return [{ type: 'Normal', reason: status === 'True' ? 'Suspended' : 'Resumed', message }];
  });
}

const messages: Readonly<Record<string, string>> = {
  CompletionsReached: 'Reached expected number of succeeded pods',
  BackoffLimitExceeded: 'Job has reached the specified backoff limit',
  DeadlineExceeded: 'Job was active longer than specified deadline',
  MaxFailedIndexesExceeded: 'Job has exceeded the specified maximal number of failed indexes',
  FailedIndexes: 'Job has failed indexes',
};

function conditionsOf(
  { spec, status: before }: BatchJob,
  { conditions, replicas = 0, terminating = 0 }: Job['status'],
  nowMs: number,
): Condition[] {
  let known = before.conditions ?? [];
  const set = (condition: NewCondition): void => {
    known = withCondition(known, condition, nowMs);
  };
  const end = ['Complete', 'Failed'].flatMap((type) => conditionOf(conditions, type) ?? [])[0];
  if (end) {
    const { reason = end.type, message = '' } = end;
    const outcome = { status: 'True', reason, message: messages[reason] ?? message } as const;
    set({ type: end.type === 'Complete' ? 'SuccessCriteriaMet' : 'FailureTarget', ...outcome });
    // Set Complete or Failed only once no pod is running or terminating.
    if (replicas + terminating === 0) set({ type: end.type, ...outcome });
  } else if (spec.suspend)
    set({ type: 'Suspended', status: 'True', reason: 'JobSuspended', message: 'Job suspended' });
  // Also clear Suspended on a finished job: a short job can finish before its resumption has been reported.
  if (!spec.suspend && isConditionTrue(known, 'Suspended'))
    set({ type: 'Suspended', status: 'False', reason: 'JobResumed', message: 'Job resumed' });
  return known;
}
