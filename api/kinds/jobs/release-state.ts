/** What controllers and clients both need to know about a staged release. Loads no schema. */
import type { ReleaseStatus } from './staged-release.ts';

/** The condition that a job or Deployment has while a staged release holds some of its tasks back. */
export const releasingCondition = 'Releasing';

/**
 * Annotation on Job, set by `gantry rollout promote`. Identifies the step of a staged release that a user has
 * promoted.
 *
 * The value is a `promotionToken`.
 */
export const promotedStepAnnotation = 'gantry.dev/promoted-step';

/** Annotation on Job, set by `gantry rollout abort`. The ID of the staged release to roll back. */
export const abortedReleaseAnnotation = 'gantry.dev/aborted-release';

export function releaseId({ version, generation }: ReleaseStatus): string {
  return `${version}/${generation}`;
}

export function isUnderway({ phase }: ReleaseStatus): boolean {
  return phase === 'Scheduled' || phase === 'Updating' || phase === 'Paused';
}

/** The reasons for which a release stands still because its new version cannot be tried. */
export const haltReasons = { suspended: 'Suspended', noRoom: 'NoRoomForNewVersion' } as const;

/** Returns whether the release stays at its step even if a user ends the step's pause. */
export function isHalted({ phase, reason }: ReleaseStatus): boolean {
  return phase === 'Paused' && Object.values<string | undefined>(haltReasons).includes(reason);
}

/** Identifies the current step or the whole release, so that a promotion never applies to a later one. */
export function promotionToken(release: ReleaseStatus, scope: 'step' | 'full'): string {
  const current = release.phase === 'Scheduled' ? 'start' : release.step;
  return `${releaseId(release)}/${scope === 'full' ? scope : current}`;
}
