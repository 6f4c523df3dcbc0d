/**
 * Carries out a recorded release: applies it, waits for it, and prunes, or else restores the release before it.
 *
 * Invariant: the status and the release's Secret hold all that is needed, and every step can be repeated, so a
 * deployer may be killed at any point.
 */
import type { Release } from '../../../api/kinds/applications/application-shapes.ts';
import { currentRelease, isActive, releaseName } from '../../../api/kinds/applications/application-state.ts';
import type { Application } from '../../../api/kinds/resources.ts';
import { ApiError, hasReason } from '../../../api/meta/api-error.ts';
import { isHook } from '../../../controllers/applications/remove-objects.ts';
import { durationMs } from '../../../lib/duration.ts';
import { messageOf } from '../../../lib/errors.ts';
import { UsageError } from '../../../lib/usage-error.ts';
import { type AppAccess, changeStatus } from '../app-access.ts';
import { applyInOrder, isRun } from '../apply-release.ts';
import { followRelease } from '../follow-release.ts';
import { deleteFinishedHooks, runHooks } from '../hooks.ts';
import { handOver } from '../plan/hand-over.ts';
import { carryOutRollback, planRollback } from '../plan/rollback-plan.ts';
import { prune } from '../prune.ts';
import { desiredOfRelease, setOutcome } from '../release-records.ts';

/** Returns without recording anything if the signal aborts. Throws if the step should be repeated after a pause. */
export async function continueRelease(
  access: AppAccess,
  application: Application,
  release: Release,
): Promise<void> {
  const timeoutMs = durationMs(application.spec.timeout)!;
  const isRollingBack = release.phase === 'RollingBack';
  try {
    await (isRollingBack ? restoreCurrent : runRelease)(access, application, { release, timeoutMs });
  } catch (error) {
    if (access.signal.aborted) return;
    const hasTimeLeft = access.clock.now() < Date.parse(release.time) + timeoutMs * (isRollingBack ? 2 : 1);
    if (!(error instanceof ApiError || error instanceof UsageError) || (isPassing(error) && hasTimeLeft))
      throw error;
    const message = isRollingBack
      ? `${release.message}\nThe rollback failed too: ${messageOf(error)}`
      : messageOf(error);
    const phase = !isRollingBack && currentRelease(application.status) ? 'RollingBack' : 'Failed';
    await setOutcome(access, release, { phase, message });
  }
}

/** A wait for workloads times out only after the release's time is up, so an earlier Timeout is that of a request. */
function isPassing(error: unknown): boolean {
  return hasReason(
    error,
    'ServiceUnavailable',
    'Timeout',
    'TooManyRequests',
    'InternalError',
    'Unauthorized',
  );
}

interface Run {
  release: Release;
  timeoutMs: number;
}

async function runRelease(
  access: AppAccess,
  application: Application,
  { release, timeoutMs }: Run,
): Promise<void> {
  const wanted = await desiredOfRelease(access, application, release.number);
  const objects = wanted.map(({ object }) => object);
  const hooks = release.restores === undefined ? wanted.filter(({ object }) => isHook(object)) : [];
  const failFastSince = currentRelease(application.status) && release.time;
  access.onProgress(`starting ${releaseName(release)}`);
  await runHooks(access, hooks, { stage: 'pre', release: release.number, timeoutMs });
  if (release.restores === undefined) await handOver(access, wanted, { timeoutMs });
  const applied =
    release.restores === undefined
      ? await applyInOrder(
          access,
          wanted.filter((one) => !hooks.includes(one)),
          timeoutMs,
        )
      : await carryOutRollback(access, await planRollback(access, wanted), timeoutMs);
  await followRelease(access, applied, {
    timeoutMs,
    failFastSince,
    objects,
    replacesStuckPods: release.restores !== undefined,
  });
  await runHooks(access, hooks, { stage: 'post', release: release.number, timeoutMs });
  await pruneAfter(access, application, { wanted: objects });
  await setOutcome(access, release, { phase: 'Succeeded', objects });
  await deleteFinishedHooks(access, hooks);
}

async function restoreCurrent(
  access: AppAccess,
  application: Application,
  { release, timeoutMs }: Run,
): Promise<void> {
  const current = currentRelease(application.status)!;
  const wanted = await desiredOfRelease(access, application, current.number);
  access.onProgress(`${releaseName(release)} failed; restoring ${releaseName(current)}`);
  const applied = await carryOutRollback(access, await planRollback(access, wanted), timeoutMs);
  await followRelease(access, applied, {
    timeoutMs,
    objects: wanted.map(({ object }) => object),
    replacesStuckPods: true,
  });
  // A failed migration stays until the next release, so that its logs can be read.
  await pruneAfter(access, application, {
    wanted: wanted.map(({ object }) => object),
    isSpared: (object) => isRun({ object }),
  });
  await setOutcome(access, release, { phase: 'RolledBack' });
}

/** A release that runs is not rolled back because an old object cannot be deleted. The next release tries again. */
async function pruneAfter(...[access, application, request]: Parameters<typeof prune>): Promise<void> {
  await prune(access, application, request).catch(async (error: unknown) => {
    if (!(error instanceof ApiError) || isPassing(error)) throw error;
    await changeStatus(access, ({ releases }) => {
      const release = releases?.find(isActive);
      if (release)
        release.warnings = [...new Set([...(release.warnings ?? []), `pruning stopped: ${error.message}`])];
    });
  });
}
