/** Computes the column values that `kubectl get jobs` shows for a batch/v1 Job. */

import { humanDuration } from '../../../lib/duration.ts';
import { isConditionTrue } from '../../meta/conditions.ts';
import { isWorkQueue } from '../jobs/job-state.ts';
import type { BatchJob } from './batch-job-spec.ts';

export function stateOf({ metadata, status: { conditions } }: BatchJob): string {
  const found = ['Complete', 'Failed'].find((type) => isConditionTrue(conditions, type));
  if (found) return found;
  if (metadata.deletionTimestamp !== undefined) return 'Terminating';
  if (isConditionTrue(conditions, 'Suspended')) return 'Suspended';
  if (isConditionTrue(conditions, 'FailureTarget')) return 'FailureTarget';
  return isConditionTrue(conditions, 'SuccessCriteriaMet') ? 'SuccessCriteriaMet' : 'Running';
}

export function completionsOf({ spec, status: { succeeded = 0 } }: BatchJob): string {
  const { completions = 1, parallelism = 1 } = spec;
  return `${succeeded}/${completions}${isWorkQueue(spec) && parallelism > 1 ? ` of ${parallelism}` : ''}`;
}

export function durationOf({ status }: BatchJob, nowMs: number): string {
  if (status.startTime === undefined) return '';
  const endMs = status.completionTime === undefined ? nowMs : Date.parse(status.completionTime);
  return humanDuration(endMs - Date.parse(status.startTime));
}
