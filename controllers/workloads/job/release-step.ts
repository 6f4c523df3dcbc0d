/**
 * Reads the progress of a staged release, which controllers/workloads/release writes to the job. Pure functions.
 *
 * Invariant: a version that differs from `status.stableTemplate` gets no further than the first step, unless
 * `status.release` says so for that version.
 */
import { templateHashLabel } from '../../../api/kinds/jobs/job-labels.ts';
import { admittedTasks, desiredTaskCount } from '../../../api/kinds/jobs/job-state.ts';
import { isUnderway, releasingCondition } from '../../../api/kinds/jobs/release-state.ts';
import type { ReleasePlan, ReleaseStatus, ReleaseStep } from '../../../api/kinds/jobs/staged-release.ts';
import type { Job, Task } from '../../../api/kinds/resources.ts';
import type { NewCondition } from '../../../api/meta/conditions.ts';
import { resolveCount } from '../../../lib/percent.ts';
import { workloadNameOf } from './replica-sets.ts';
import { templateHash } from './task-template.ts';

/** Returns the name of the template's ReplicaSet if the job runs a Deployment, and otherwise its hash. */
export function versionOf(job: Job, template = job.spec.template): string {
  if (job.spec.update.replicaSets) return workloadNameOf(template) ?? '';
  return templateHash({ ...job, spec: { ...job.spec, template } });
}

export function versionOfTask({ spec }: Job, task: Task): string | undefined {
  return spec.update.replicaSets ? workloadNameOf(task) : task.metadata.labels?.[templateHashLabel];
}

/** Returns the version to roll back to. Without `status.stableTemplate`, the current template counts as stable. */
export function stableVersionOf(job: Job): string {
  return versionOf(job, job.status.stableTemplate);
}

/** Returns whether the job's template has yet to pass the steps of a release. */
export function isStaged(job: Job): boolean {
  return job.spec.update.release !== undefined && versionOf(job) !== stableVersionOf(job);
}

/** Returns the status of the unfinished release of a version. */
export function activeRelease(job: Job, version = versionOf(job)): ReleaseStatus | undefined {
  const { release } = job.status;
  if (release?.version !== version) return undefined;
  return isUnderway(release) || release.phase === 'RollingBack' ? release : undefined;
}

/** Returns a step by number. Users may remove steps during a release, so a number past the end means the last. */
export function stepOf({ steps }: ReleasePlan, step: number): ReleaseStep {
  return steps[Math.min(step, steps.length) - 1] ?? {};
}

/** Returns the highest percentage of traffic that a step gives the new version: 100 if it only sets a task count. */
export function percentOf({ traffic, replicas }: ReleaseStep): number {
  return Number.parseInt(traffic ?? (typeof replicas === 'string' ? replicas : '100'), 10);
}

/** Returns the step that applies to a staged version now. */
export function currentStep(job: Job, version = versionOf(job)): ReleaseStep | undefined {
  const plan = job.spec.update.release;
  if (!plan) return undefined;
  const { phase = plan.startTime ? 'Scheduled' : 'Updating', step = 1 } = activeRelease(job, version) ?? {};
  return phase === 'Scheduled' || phase === 'RollingBack' ? undefined : stepOf(plan, step);
}

/** Returns the replicas to divide between the versions. A queue limits their number, except for a Deployment. */
export function sharedReplicas(job: Job): number {
  const desired = desiredTaskCount(job);
  return job.spec.update.replicaSets ? desired : Math.min(desired, admittedTasks(job));
}

/** Returns how many of `total` tasks should run a staged version now. */
export function stagedReplicas(job: Job, total = sharedReplicas(job), version = versionOf(job)): number {
  const step = currentStep(job, version);
  if (!step) return 0;
  const { replicas, traffic = 1 } = step;
  // Round up if the count is derived from `traffic`, so that the new tasks can handle that share.
  const count = resolveCount(replicas ?? traffic, total, replicas === undefined ? 'up' : 'down');
  return Math.min(Math.max(1, count), mostNewTasks(job, total, percentOf(step)));
}

/**
 * Returns how many of `total` tasks can run a version that gets `percent` of the traffic. The rest of the traffic
 * needs a stable task, so a single replica can get the new version only as a surge task.
 */
function mostNewTasks(job: Job, total: number, percent: number): number {
  if (percent === 100 || total === 0) return total;
  return total === 1 && canSurge(job) && admittedTasks(job) > 1 ? 1 : total - 1;
}

export function canSurge({ spec }: Job): boolean {
  return spec.type === 'Service' && !spec.identity && resolveCount(spec.update.maxSurge, 1, 'up') > 0;
}

export function releasing(release: ReleaseStatus | undefined): NewCondition {
  const { reason = 'Starting', message = 'waiting for the release controller to start the release' } =
    release ?? {};
  return { type: releasingCondition, status: 'True', reason, message };
}
