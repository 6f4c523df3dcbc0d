/**
 * Reads how far a staged release has come, which controllers/release decides. Pure functions.
 *
 * Invariant: a version that differs from `status.stableTemplate` gets no further than the first step, unless
 * `status.release` says so for that version.
 */
import { templateHashLabel } from '../../api/kinds/jobs/job-labels.ts';
import { isUnderway, releasingCondition } from '../../api/kinds/jobs/release-state.ts';
import type { ReleasePlan, ReleaseStatus, ReleaseStep } from '../../api/kinds/jobs/staged-release.ts';
import type { Job, Task } from '../../api/kinds/resources.ts';
import type { NewCondition } from '../../api/meta/conditions.ts';
import { resolveCount } from '../../lib/percent.ts';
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

/** A job's first template has nothing to roll back to, so it counts as stable. */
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

/** Users may remove steps during a release, so a number beyond the end stands for the last step. */
export function stepOf({ steps }: ReleasePlan, step: number): ReleaseStep {
  return steps[Math.min(step, steps.length) - 1] ?? {};
}

/** Returns how many of `total` tasks should run a staged version now. */
export function stagedReplicas(job: Job, total: number, version = versionOf(job)): number {
  const plan = job.spec.update.release;
  if (!plan) return 0;
  const { phase = plan.startTime ? 'Scheduled' : 'Updating', step = 1 } = activeRelease(job, version) ?? {};
  if (phase === 'Scheduled' || phase === 'RollingBack') return 0;
  const { replicas, traffic = 1 } = stepOf(plan, step);
  return Math.min(total, Math.max(1, resolveCount(replicas ?? traffic, total, 'up')));
}

export function releasing(release: ReleaseStatus | undefined): NewCondition {
  const { reason = 'Starting', message = 'waiting for the release controller to start the release' } =
    release ?? {};
  return { type: releasingCondition, status: 'True', reason, message };
}
