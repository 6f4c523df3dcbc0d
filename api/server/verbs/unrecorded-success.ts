/**
 * Protects the result of a batch task from an eviction. Until the job controller has recorded a success in the job's
 * status, the task is the only evidence of it, and the job would run the index again if the task were removed.
 */
import { parseRanges } from '../../kinds/jobs/index-ranges.ts';
import type { Job } from '../../kinds/jobs/job.ts';
import { desiredTaskCount, isFinished, isWorkQueue } from '../../kinds/jobs/job-state.ts';
import { names } from '../../kinds/names.ts';
import type { Task } from '../../kinds/tasks/task.ts';
import { ApiError } from '../../meta/api-error.ts';
import { controllerOf } from '../../meta/object-meta.ts';
import type { WatchCache } from '../watch/watch-cache.ts';

/** Throws ApiError TooManyRequests, on which drain clients retry, if the task's job has yet to record its success. */
export function refuseUnrecordedSuccess(task: Task, cache: WatchCache): void {
  const { metadata, spec, status } = task;
  if (status.phase !== 'Succeeded' || metadata.deletionTimestamp !== undefined) return;
  const job = cache.kind(names.Job).get(`${metadata.namespace}/${spec.job}`)?.parse() as Job | undefined;
  if (!job || controllerOf(task)?.uid !== job.metadata.uid || !awaitsIndex(job, spec.index ?? 0)) return;
  throw new ApiError(
    'TooManyRequests',
    `task ${metadata.name} has just succeeded, and job ${spec.job} has not recorded that yet; try again`,
    { retryAfterSeconds: 1 },
  );
}

function awaitsIndex(job: Job, index: number): boolean {
  const { metadata, spec, status } = job;
  if (spec.type !== 'Batch' || spec.distributed || isFinished(job) || metadata.deletionTimestamp)
    return false;
  const isWanted = isWorkQueue(spec) || index < desiredTaskCount(job);
  return isWanted && !parseRanges(status.completedIndexes ?? '', index + 1).has(index);
}
