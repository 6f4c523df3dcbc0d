/**
 * Translates `update.canary` into a staged release with one manual step. The rest of the controller then needs to
 * know only releases (release-step.ts). Pure functions.
 *
 * The translation is not stored, so the release controller never sees it. A canary update therefore has no
 * `status.release`. It reports its wait for promotion in the Progressing condition (progress.ts).
 */
import { promotedTemplateAnnotation } from '../../../api/kinds/jobs/job-labels.ts';
import { firstIndex } from '../../../api/kinds/jobs/job-state.ts';
import type { ReleaseStatus } from '../../../api/kinds/jobs/staged-release.ts';
import type { Job } from '../../../api/kinds/resources.ts';
import { stableVersionOf, versionOf } from './release-step.ts';

export interface Staging {
  /** The job, with `update.release` and `status.release` in place of a canary update that has not been promoted. */
  staged: Job;
  /** The number of tasks to divide between the old and the new version. The default is the job's replicas. */
  total?: number;
  /** If set, the step's share of traffic limits only the tasks with a lower index. */
  belowIndex?: number;
}

export function stagingOf(job: Job): Staging {
  const { metadata, spec, status } = job;
  const { canary, canaryTraffic: traffic, keep } = spec.update;
  if (!canary || keep || !status.stableTemplate) return { staged: job };
  const [version, previousVersion] = [versionOf(job), stableVersionOf(job)];
  const isTrying = version !== previousVersion;
  if (isTrying && metadata.annotations?.[promotedTemplateAnnotation] === version) return { staged: job };
  const steps = [{ replicas: canary, ...(traffic === undefined ? {} : { traffic }), pause: 'manual' }];
  const phase = isTrying ? 'Paused' : 'Canceled';
  const release: ReleaseStatus = {
    version,
    previousVersion,
    generation: metadata.generation ?? 0,
    phase,
    step: 1,
    reason: phase,
    message: '',
    // With this field set, traffic-limit.ts gives the canaries their exact share of traffic from the start.
    pauseStartTime: status.lastProgressTime ?? '',
  };
  const update = { ...spec.update, release: { steps } };
  // The first `canary` indexes are canaries even if that leaves no old task, unless the old version needs traffic.
  const needsStableTask = traffic !== undefined && spec.type === 'Service';
  return {
    staged: { ...job, spec: { ...spec, update }, status: { ...status, release } },
    ...(needsStableTask ? {} : { total: Number.POSITIVE_INFINITY }),
    belowIndex: firstIndex(job) + canary,
  };
}
