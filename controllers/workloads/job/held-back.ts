/**
 * Decides which tasks of a job keep an older template during an update. A job can ask for this in two ways:
 *
 * - `update.release` gives the new template to as many tasks as its current step allows (release-step.ts). The
 *   others keep the last template that rolled out successfully. `update.canary` is such a release (canary.ts).
 * - `update.keep` works like a StatefulSet partition. Tasks with an index below `keep.below` use
 *   `keep.template`, which the user typically sets to the previous version.
 *
 * If a task that was left out of the update fails, its replacement is left out too.
 */
import { desiredTaskCount, firstIndex } from '../../../api/kinds/jobs/job-state.ts';
import type { Job } from '../../../api/kinds/resources.ts';
import { stagingOf } from './canary.ts';
import { stagedReplicas } from './release-step.ts';
import { templateHash } from './task-template.ts';

/**
 * Returns the job with the task template that the task at the given index should use. During a staged release,
 * some indexes still use the older template.
 */
export function jobFor(job: Job, index: number): Job {
  return isHeldBack(job, index) ? (heldBack(job) ?? job) : job;
}

/** Returns whether a release or partitioned update leaves the task at this index on the older template. */
export function isHeldBack(job: Job, index: number): boolean {
  const { keep } = job.spec.update;
  return keep ? index < keep.below : index >= firstIndex(job) + stagedCount(job);
}

function stagedCount(job: Job): number {
  const { staged, total } = stagingOf(job);
  return stagedReplicas(staged, total);
}

/** Returns whether a release or partitioned update awaits promotion, so that some tasks keep the old template. */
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
  return keep ? Math.max(0, firstIndex(job) + wanted - keep.below) : Math.min(wanted, stagedCount(job));
}

/**
 * Returns a copy of the job with its older template. A release or partitioned update still uses that template
 * for the task indexes that it has not updated. Returns undefined if no index uses an older template.
 */
export function heldBack(job: Job): Job | undefined {
  const { spec, status } = job;
  const { keep, release, replicaSets } = stagingOf(job).staged.spec.update;
  // The Deployment controller stages a release through the sizes of its ReplicaSets.
  if (replicaSets) return undefined;
  const template = keep?.template ?? (release && status.stableTemplate);
  if (!template) return undefined;
  const before = { ...job, spec: { ...spec, template } };
  return templateHash(before) === templateHash(job) ? undefined : before;
}
