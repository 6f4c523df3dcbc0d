/**
 * Implements `update.autoRevert`: if a job's rolling update exceeds its progress deadline, the job rolls back
 * to the last template that rolled out successfully. A staged release that fails is rolled back the same way.
 *
 *   rollout complete ──▶ the template is saved in status.stableTemplate
 *   rollout stuck    ──▶ the Reverted condition is set ──▶ the saved template is restored
 *   job changed      ──▶ the Reverted condition is cleared
 *
 * The condition is written before the template changes, so that clients watching the rollout see the
 * rollback.
 */
import { desiredTaskCount } from '../../../api/kinds/jobs/job-state.ts';
import type { ReleaseStatus } from '../../../api/kinds/jobs/staged-release.ts';
import type { Job } from '../../../api/kinds/resources.ts';
import { conditionOf, isConditionTrue, type NewCondition } from '../../../api/meta/conditions.ts';
import { activeRelease, isStaged } from './release-step.ts';
import { templateHash } from './task-template.ts';

const type = 'Reverted';

export interface RevertState {
  stableTemplate?: Job['spec']['template'];
  condition?: NewCondition;
}

export function revertStateOf(
  job: Job,
  { isSettled, isStuck }: { isSettled: boolean; isStuck: boolean },
): RevertState {
  const { metadata, spec, status } = job;
  const { generation = 0 } = metadata;
  // Remember the current template as the last working one, which automatic rollbacks return to. Skip this if
  // the job wants zero tasks, because the template has then not been tested by running it.
  const stableTemplate = isSettled && desiredTaskCount(job) > 0 ? spec.template : status.stableTemplate;
  if (!stableTemplate) return {};
  const failed = failedRelease(job);
  if (failed) {
    const { reason, message } = failed;
    return {
      stableTemplate,
      condition: { type, status: 'True', reason, message, observedGeneration: generation },
    };
  }
  if (spec.update.autoRevert && !spec.update.release && isStuck && differs(job, stableTemplate)) {
    const reason = 'ProgressDeadlineExceeded';
    const message =
      'The update exceeded its progress deadline and was rolled back to the last working template.';
    const condition: NewCondition = { type, status: 'True', reason, message, observedGeneration: generation };
    return { stableTemplate, condition };
  }
  const reverted = conditionOf(status.conditions, type);
  if (reverted?.status !== 'True') return { stableTemplate };
  // Check whether the job has changed since its automatic rollback. The rollback itself increments the job's
  // generation by one, so only a larger increase indicates another change.
  const isPast = generation > (reverted.observedGeneration ?? 0) + 1 || differs(job, stableTemplate);
  return {
    stableTemplate,
    ...(isPast ? { condition: { type, status: 'False', reason: 'JobChanged' } } : {}),
  };
}

/** Returns the template that the job should roll back to now, or undefined if no rollback is due. */
export function revertedTemplate(job: Job): Job['spec']['template'] | undefined {
  const { metadata, status } = job;
  const isDecided =
    status.observedGeneration === metadata.generation &&
    (conditionOf(status.conditions, 'Progressing')?.status === 'False' || failedRelease(job) !== undefined) &&
    isConditionTrue(status.conditions, type);
  const { stableTemplate } = status;
  return isDecided && stableTemplate && differs(job, stableTemplate) ? stableTemplate : undefined;
}

/**
 * Returns whether the job's current task template equals the last template that is known to have worked
 * (`status.stableTemplate`). This is the case right after a rollback, for example.
 */
export function isBackToStable(job: Job): boolean {
  const { stableTemplate } = job.status;
  return stableTemplate !== undefined && !differs(job, stableTemplate);
}

/** The Deployment controller rolls back the release of a job that runs ReplicaSets. */
function failedRelease(job: Job): ReleaseStatus | undefined {
  const release = isStaged(job) && !job.spec.update.replicaSets ? activeRelease(job) : undefined;
  return release?.phase === 'RollingBack' ? release : undefined;
}

function differs(job: Job, template: Job['spec']['template']): boolean {
  return templateHash({ ...job, spec: { ...job.spec, template } }) !== templateHash(job);
}
