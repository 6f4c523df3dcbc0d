/**
 * Carries out a recorded release: applies it, waits for it, and prunes, or else restores the release before it.
 *
 * Invariant: the status and the release's Secret hold all that is needed, and every step can be repeated, so a
 * deployer may be killed at any point.
 */
import type { Release } from '../../../api/kinds/applications/application-shapes.ts';
import {
  currentRelease,
  isActive,
  memberOf,
  releaseName,
  uniqueMembers,
} from '../../../api/kinds/applications/application-state.ts';
import { hasDeletePolicy, hookStagesOf } from '../../../api/kinds/applications/sync-annotations.ts';
import type { Application } from '../../../api/kinds/resources.ts';
import { ApiError, hasReason, undefinedIf } from '../../../api/meta/api-error.ts';
import { deleteHelmRecords } from '../../../controllers/applications/release-secrets.ts';
import { durationMs } from '../../../lib/duration.ts';
import { messageOf } from '../../../lib/errors.ts';
import { UsageError } from '../../../lib/usage-error.ts';
import type { AppliedObject } from '../../apply/decide-rollback.ts';
import type { DesiredObject } from '../../apply/manifest-objects.ts';
import { healthReader } from '../../objects/health-reader.ts';
import { type AppAccess, changeStatus, readApplication } from '../app-access.ts';
import { followRelease } from '../follow-release.ts';
import type { HelmAccess } from '../helm/helm-program.ts';
import { releaseChart } from '../helm/release-chart.ts';
import { type RollbackPlan, rollBackChart } from '../helm/roll-back-chart.ts';
import type { ChartRun } from '../helm/upgrade-chart.ts';
import { markFinishedHooks, runStage } from '../hooks.ts';
import { finishPruning } from '../plan/finish-pruning.ts';
import { isRun, isTemporary } from '../plan/object-roles.ts';
import { carryOutRollback, planRollback } from '../plan/rollback-plan.ts';
import { followsFailure } from '../plan/stuck-pods.ts';
import { syncRelease } from '../plan/sync-waves.ts';
import { prune, readMember, shownMember } from '../prune.ts';
import { desiredOfRelease, readChart, setOutcome } from '../release-records.ts';

/** Returns without recording anything if the signal aborts. Throws if the step should be repeated after a pause. */
export async function continueRelease(
  access: HelmAccess,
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
    const hasMoreToDo =
      !isRollingBack &&
      (currentRelease(application.status) || (await failureHooks(access, application, release)).length > 0);
    await setOutcome(access, release, { phase: hasMoreToDo ? 'RollingBack' : 'Failed', message });
  }
  await finishPruning(access, await readApplication(access));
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
  access: HelmAccess,
  application: Application,
  { release, timeoutMs }: Run,
): Promise<void> {
  const wanted = await desiredOfRelease(access, application, release.number);
  const objects = wanted.map(({ object }) => object);
  const run = { application, release, wanted, timeoutMs };
  const follow = { timeoutMs, failFastSince: currentRelease(application.status) && release.time };
  access.onProgress(`starting ${releaseName(release)}`);
  if (release.restores === undefined) {
    const replacesStuckPods = followsFailure(application.status, release);
    const chart = await readChart(access, application, release.number);
    if (chart) await releaseChart(access, { ...run, chart, follow: { ...follow, replacesStuckPods } });
    else await syncRelease(access, wanted, { ...follow, release: release.number, replacesStuckPods });
    if (!chart) await deleteHelmRecords(access.client, application);
  } else {
    const target = application.status.releases?.find(({ number }) => number === release.restores);
    const applied = await rollBack(access, run, { target, steps: await planRollback(access, wanted) });
    await followRelease(access, applied, { ...follow, objects, replacesStuckPods: true });
  }
  // Helm may have adopted further objects.
  await pruneAfter(access, await readApplication(access), { wanted: objects });
  if (release.restores !== undefined) await warnOfUnfinishedRuns(access);
  await markFinishedHooks(access, wanted, 'Succeeded');
  await setOutcome(access, release, { phase: 'Succeeded', objects });
}

/** Runs the SyncFail hooks of a failed release, and restores the release before it, if there is one. */
async function restoreCurrent(
  access: HelmAccess,
  application: Application,
  { release, timeoutMs }: Run,
): Promise<void> {
  await runFailureHooks(access, application, { release, timeoutMs });
  const current = currentRelease(application.status);
  if (!current) {
    await setOutcome(access, release, { phase: 'Failed' });
    return;
  }
  const wanted = await desiredOfRelease(access, application, current.number);
  const objects = wanted.map(({ object }) => object);
  access.onProgress(`${releaseName(release)} failed; restoring ${releaseName(current)}`);
  const steps = await planRollback(access, wanted);
  // The failed release may have pruned some of these objects already, and an object is listed before it is created.
  await changeStatus(access, (status) => {
    const restored = steps.flatMap(({ action, wanted: { object } }) =>
      action === 'keep' ? [] : { ...memberOf(object), run: isTemporary(object) },
    );
    status.objects = uniqueMembers([...(status.objects ?? []), ...restored]);
  });
  const applied = await rollBack(
    access,
    { application, release, wanted, timeoutMs },
    { target: current, steps },
  );
  await followRelease(access, applied, { timeoutMs, objects, replacesStuckPods: true });
  // A failed migration stays until the next release, so that its logs can be read.
  await pruneAfter(access, application, { wanted: objects, isSpared: (object) => isRun({ object }) });
  await warnOfUnfinishedRuns(access);
  await setOutcome(access, release, { phase: 'RolledBack' });
}

/** A rollback does not stop the migration of the release that it replaces, because that could leave its data half changed. */
async function warnOfUnfinishedRuns(access: AppAccess): Promise<void> {
  const readHealth = healthReader(access.client, access.clock.now());
  for (const member of (await readApplication(access)).status.objects ?? []) {
    const object = member.run && (await readMember(access, member).catch(undefinedIf('Forbidden')));
    if (!object || !isRun({ object }) || object.metadata.deletionTimestamp) continue;
    const state = (await readHealth(object))?.state;
    if (state !== undefined && !['Complete', 'Failed', 'Suspended'].includes(state))
      await addWarning(
        access,
        `${shownMember(member)} still runs, beside the restored release; delete it if it must not finish`,
      );
  }
}

async function rollBack(access: HelmAccess, run: ChartRun, plan: RollbackPlan): Promise<AppliedObject[]> {
  return (await rollBackChart(access, run, plan)) ?? carryOutRollback(access, plan.steps, run.timeoutMs);
}

/** Returns the hooks of Argo CD that a failure of the release concerns. Its record may be the cause of the failure. */
async function failureHooks(
  access: AppAccess,
  application: Application,
  release: Release,
): Promise<DesiredObject[]> {
  if (release.restores !== undefined || release.helmRevision !== undefined) return [];
  const wanted = await desiredOfRelease(access, application, release.number).catch(
    undefinedIf('NotFound', 'BadRequest'),
  );
  return (wanted ?? []).filter(
    ({ object }) => hookStagesOf(object).includes('SyncFail') || hasDeletePolicy(object, 'HookFailed'),
  );
}

/** The rollback goes ahead whatever becomes of these hooks. */
async function runFailureHooks(
  access: AppAccess,
  application: Application,
  { release, timeoutMs }: Run,
): Promise<void> {
  const hooks = await failureHooks(access, application, release);
  await runStage(access, hooks, { stage: 'SyncFail', release: release.number, timeoutMs }).catch(
    (error: unknown) => {
      if (access.signal.aborted || !(error instanceof ApiError)) throw error;
      return addWarning(access, `a SyncFail hook failed too: ${error.message.slice(0, 500)}`);
    },
  );
  await markFinishedHooks(access, hooks, 'Failed');
}

async function addWarning(access: AppAccess, text: string): Promise<void> {
  await changeStatus(access, ({ releases }) => {
    const release = releases?.find(isActive);
    if (release) release.warnings = [...new Set([...(release.warnings ?? []), text])];
  });
}

/** A release that runs is not rolled back because an old object cannot be deleted. The next release tries again. */
async function pruneAfter(...[access, application, request]: Parameters<typeof prune>): Promise<void> {
  await prune(access, application, request).catch(async (error: unknown) => {
    if (!(error instanceof ApiError) || isPassing(error)) throw error;
    await addWarning(access, `pruning stopped: ${error.message}`);
  });
}
