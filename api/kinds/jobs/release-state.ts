/** What controllers and clients both need to know about a staged release. Loads no schema. */
import type { ReleaseStatus } from './staged-release.ts';

/** The condition that a job or Deployment has while a staged release holds some of its tasks back. */
export const releasingCondition = 'Releasing';

/** Annotation on a job, which `gantry rollout promote` sets to a `promotionToken`. */
export const promotedStepAnnotation = 'gantry.dev/promoted-step';

/** Annotation on a job, which `gantry rollout abort` sets to a `releaseId`. */
export const abortedReleaseAnnotation = 'gantry.dev/aborted-release';

export function releaseId({ version, generation }: ReleaseStatus): string {
  return `${version}/${generation}`;
}

export function isUnderway({ phase }: ReleaseStatus): boolean {
  return phase === 'Scheduled' || phase === 'Updating' || phase === 'Paused';
}

/** Identifies the current step or the whole release, so that a promotion never applies to a later one. */
export function promotionToken(release: ReleaseStatus, scope: 'step' | 'full'): string {
  const current = release.phase === 'Scheduled' ? 'start' : release.step;
  return `${releaseId(release)}/${scope === 'full' ? scope : current}`;
}
