/** Kubernetes' rules for the status of its workloads. */
import { sameJson } from '../../../lib/json.ts';
import type { Cause } from '../../meta/api-error.ts';
import { isConditionTrue } from '../../meta/conditions.ts';
import type { AnyObject, KubeObject } from '../../meta/object-meta.ts';
import { type Messages, rules } from '../field-rules.ts';
import { rangesProblem } from '../jobs/index-ranges.ts';
import type { BatchJob } from './batch-job-spec.ts';

type Counts = Record<string, number | undefined>;

/** Pairs of a count and another that it cannot exceed. */
const bounds = [
  ['fullyLabeledReplicas', 'replicas'],
  ['updatedReplicas', 'replicas'],
  ['currentReplicas', 'replicas'],
  ['readyReplicas', 'replicas'],
  ['availableReplicas', 'readyReplicas'],
] as const;

function countMessages(status: Counts, old: Counts): Messages {
  const { collisionCount = -1 } = status;
  return {
    ...Object.fromEntries(
      bounds.map(([field, most]) => [
        field,
        (status[field] ?? 0) > (status[most] ?? 0) && `cannot be greater than status.${most}`,
      ]),
    ),
    collisionCount: collisionCount < (old['collisionCount'] ?? -1) && 'cannot be decremented',
  };
}

function jobConditionError({ spec, status }: BatchJob, old: BatchJob): string | false {
  const has = (type: string): boolean => isConditionTrue(status.conditions, type);
  const lost = ['Complete', 'Failed', 'FailureTarget', 'SuccessCriteriaMet'].find(
    (type) => isConditionTrue(old.status.conditions, type) && !has(type),
  );
  if (lost) return `cannot disable the terminal ${lost}=True condition`;
  if ((has('Complete') || has('SuccessCriteriaMet')) && (has('Failed') || has('FailureTarget')))
    return 'a Job cannot both succeed and fail';
  if (has('Failed') && !has('FailureTarget')) return 'Failed=True requires the condition FailureTarget=True';
  const needsCriteria =
    spec.successPolicy !== undefined || !isConditionTrue(old.status.conditions, 'Complete');
  return (
    has('Complete') &&
    needsCriteria &&
    !has('SuccessCriteriaMet') &&
    'Complete=True requires the condition SuccessCriteriaMet=True'
  );
}

function jobMessages(job: BatchJob, old: BatchJob): Messages {
  const { spec, status } = job;
  const { active = 0, ready = 0, terminating = 0, startTime, completionTime } = status;
  const isComplete = isConditionTrue(status.conditions, 'Complete');
  const isFinished = isComplete || isConditionTrue(status.conditions, 'Failed');
  const uncounted = Object.values(status.uncountedTerminatedPods ?? {}).flat();
  const indexes = (text: string | undefined): string | undefined =>
    text ? rangesProblem(text, spec.completions ?? 0) : undefined;
  const decreases = (field: 'failed' | 'succeeded'): string | false =>
    (status[field] ?? 0) < (old.status[field] ?? 0) && `cannot decrease the ${field} counter`;
  const changes = (field: 'startTime' | 'completionTime'): boolean =>
    old.status[field] !== undefined && Date.parse(status[field] ?? '') !== Date.parse(old.status[field]);
  return {
    conditions: jobConditionError(job, old),
    active: isFinished && active > 0 && 'must be 0 for a finished Job',
    terminating: isFinished && terminating > 0 && 'must be 0 for a finished Job',
    ready: ready > active && 'cannot set more ready pods than active',
    failed: decreases('failed'),
    // An Indexed Job can be scaled down.
    succeeded:
      !(spec.completionMode === 'Indexed' && spec.completions === spec.parallelism) && decreases('succeeded'),
    startTime:
      changes('startTime') &&
      !spec.suspend &&
      !isConditionTrue(old.status.conditions, 'Suspended') &&
      'can change only while the Job is suspended',
    completionTime:
      (changes('completionTime') && 'field is immutable') ||
      (isComplete !== (completionTime !== undefined) && 'must be set exactly if the Job is complete') ||
      (Date.parse(completionTime ?? '') < Date.parse(startTime ?? '') && 'must not be before startTime'),
    completedIndexes:
      status.completedIndexes && spec.completionMode !== 'Indexed'
        ? 'requires indexed completion mode'
        : indexes(status.completedIndexes),
    failedIndexes:
      status.failedIndexes !== undefined && spec.backoffLimitPerIndex === undefined
        ? 'requires backoffLimitPerIndex'
        : indexes(status.failedIndexes),
    uncountedTerminatedPods:
      (isFinished && uncounted.length > 0 && 'must be empty for a finished Job') ||
      ((uncounted.includes('') || new Set(uncounted).size < uncounted.length) && 'must list distinct UIDs'),
  };
}

const statusCauses = rules(([workload, old]: [AnyObject, AnyObject]) =>
  workload.kind === 'Job'
    ? jobMessages(workload as KubeObject as BatchJob, old as KubeObject as BatchJob)
    : countMessages(workload.status as Counts, old.status as Counts),
);

/** Leaves out the problems that the stored status already has. */
export function workloadStatusCauses(workload: AnyObject, old: AnyObject): Cause[] {
  const known = statusCauses([old, old], 'status');
  return statusCauses([workload, old], 'status').filter(
    (cause) => !known.some((one) => sameJson(one, cause)),
  );
}
