/**
 * Decides when a job with `spec.after` may run its current template. Releasing a template copies it to
 * `status.released`, and the rest of the job controller only sees that copy (design 0081).
 *
 * Invariant: a release is stored before any task is created from it, and is never withdrawn.
 */
import { isDeepStrictEqual } from 'node:util';
import type { UnmetDependency } from '../../../../api/kinds/jobs/dependencies.ts';
import { restartedAtAnnotation } from '../../../../api/kinds/jobs/job-labels.ts';
import { dependenciesCondition, waitingForDependency } from '../../../../api/kinds/jobs/job-state.ts';
import type { Job } from '../../../../api/kinds/resources.ts';
import { settingsAnnotation } from '../../../../api/kinds/tasks/config-pins.ts';
import { conditionOf, type NewCondition, withCondition } from '../../../../api/meta/conditions.ts';
import { templateHash } from '../task-template.ts';

type Template = Job['spec']['template'];

const rememberedVersions = 10;

/** Caches the result of `releasedVersion`, because `templateHash` caches by object identity. */
const releasedJobs = new WeakMap<Job, Job>();

/** Returns the job with its released template, from which its tasks are created. */
export function releasedVersion(job: Job): Job {
  const { spec, status } = job;
  if (!spec.after?.length || !status.released) return job;
  const copy = releasedJobs.get(job) ?? withTemplate(job, status.released.template);
  releasedJobs.set(job, copy);
  return copy;
}

/** Returns whether the status holds the result of `decideRelease` for the job's current spec. */
export function isReleaseDecided({ metadata, spec, status }: Job): boolean {
  const condition = conditionOf(status.conditions, dependenciesCondition);
  if (!spec.after?.length) return !condition && !status.released;
  return condition !== undefined && condition.observedGeneration === metadata.generation;
}

/** Returns the job's status with `released` and the DependenciesMet condition brought up to date. */
export function decideRelease(job: Job, unmet: readonly UnmetDependency[], nowMs: number): Job['status'] {
  const { metadata, spec, status } = job;
  if (!spec.after?.length) {
    const { released: _released, conditions = [], ...rest } = status;
    return { ...rest, conditions: conditions.filter(({ type }) => type !== dependenciesCondition) };
  }
  const conditionsWith = (state: Omit<NewCondition, 'type'>) =>
    withCondition(
      status.conditions,
      { type: dependenciesCondition, ...state, observedGeneration: metadata.generation ?? 0 },
      nowMs,
    );
  const { released, stableTemplate } = status;
  const version = versionOf(job, spec.template);
  const versions = released ? (released.versions ?? [versionOf(job, released.template)]) : [];
  const hasRun =
    versions.includes(version) || (released && stableTemplate && versionOf(job, stableTemplate) === version);
  const [worst] = unmet;
  if (worst && !hasRun) {
    const { reason } = worst;
    const message =
      reason === waitingForDependency ? unmet.map((one) => one.message).join(' ') : worst.message;
    return { ...status, conditions: conditionsWith({ status: 'False', reason, message }) };
  }
  // After a rollback, drop the later versions from the list, so that reapplying one waits for its dependencies again.
  const earlier = versions.includes(version) ? versions.slice(0, versions.indexOf(version)) : versions;
  return {
    ...status,
    // Report the tasks as outdated at once, so that the queue charges for the larger of the old and new requests.
    ...(isDeepStrictEqual(released?.template, spec.template) ? {} : { updatedReplicas: 0 }),
    released: { template: spec.template, versions: [...earlier, version].slice(-rememberedVersions) },
    conditions: conditionsWith({
      status: 'True',
      reason: 'Released',
      message: 'The current template may run.',
    }),
  };
}

/** Hashes a template for `status.released.versions`. Ignores restarts and changed ConfigMaps or Secrets. */
function versionOf(job: Job, { metadata, spec }: Template): string {
  const {
    [restartedAtAnnotation]: _restart,
    [settingsAnnotation]: _pins,
    ...annotations
  } = metadata.annotations ?? {};
  const { priorityClassName: _class, ...rest } = job.spec;
  return templateHash({
    ...job,
    spec: { ...rest, template: { metadata: { ...metadata, annotations }, spec } },
  });
}

function withTemplate(job: Job, template: Template): Job {
  return { ...job, spec: { ...job.spec, template } };
}
