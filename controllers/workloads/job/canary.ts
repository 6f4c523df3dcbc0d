/**
 * Implements updates that give the new template to only some of a job's tasks. A job can ask for this in three
 * ways:
 *
 * - `update.canary: N` updates only the first N tasks until a user promotes the update. The other tasks keep
 *   the last template that rolled out successfully.
 * - `update.release` does the same with a number that grows in steps (release-step.ts).
 * - `update.keep` works like a StatefulSet partition. Tasks with an index below `keep.below` use
 *   `keep.template`, which the user typically sets to the previous version.
 *
 * If a task that was left out of the update fails, its replacement is left out too.
 */
import { promotedTemplateAnnotation } from '../../../api/kinds/jobs/job-labels.ts';
import { desiredTaskCount, firstIndex } from '../../../api/kinds/jobs/job-state.ts';
import type { Job } from '../../../api/kinds/resources.ts';
import { mostNewTasks, sharedReplicas, stagedReplicas } from './release-step.ts';
import { templateHash } from './task-template.ts';

/**
 * Returns the job with the task template that the task at the given index should use. During a canary update,
 * some indexes still use the older template.
 */
export function jobFor(job: Job, index: number): Job {
  return isHeldBack(job, index) ? (heldBack(job) ?? job) : job;
}

/** Returns whether a canary or partitioned update leaves the task at this index on the older template. */
export function isHeldBack(job: Job, index: number): boolean {
  const { keep } = job.spec.update;
  return keep ? index < keep.below : index >= firstIndex(job) + canaryLimit(job);
}

function canaryLimit(job: Job): number {
  const { canary = 0, canaryTraffic, release } = job.spec.update;
  if (release) return stagedReplicas(job);
  if (canaryTraffic === undefined || job.spec.type !== 'Service') return canary;
  return Math.min(canary, mostNewTasks(job, sharedReplicas(job), Number.parseInt(canaryTraffic, 10)));
}

/**
 * Returns whether a canary or partitioned update is waiting to be promoted. Until then, some of the job's
 * tasks keep the old template.
 */
export function awaitsPromotion(job: Job): boolean {
  return heldBack(job) !== undefined;
}

/** Returns whether all canary tasks have been updated, so that the update is only waiting for promotion. */
export function haveCanaries(job: Job, updatedReplicas: number): boolean {
  return awaitsPromotion(job) && updatedReplicas >= canaryCount(job);
}

function canaryCount(job: Job): number {
  const { keep } = job.spec.update;
  const wanted = desiredTaskCount(job);
  return keep ? Math.max(0, firstIndex(job) + wanted - keep.below) : Math.min(wanted, canaryLimit(job));
}

/**
 * Returns a copy of the job with its older template. A canary or partitioned update still uses that template
 * for the task indexes that it has not updated. Returns undefined if no index uses an older template.
 */
export function heldBack(job: Job): Job | undefined {
  const { metadata, spec, status } = job;
  const { canary, keep, release, replicaSets } = spec.update;
  // The Deployment controller stages a release through the sizes of its ReplicaSets.
  if (replicaSets) return undefined;
  const template = keep?.template ?? (canary || release ? status.stableTemplate : undefined);
  if (!template) return undefined;
  const hash = templateHash(job);
  if (!keep && !release && metadata.annotations?.[promotedTemplateAnnotation] === hash) return undefined;
  const before = { ...job, spec: { ...spec, template } };
  return templateHash(before) === hash ? undefined : before;
}
