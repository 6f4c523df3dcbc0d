/** Writes a release stage by stage and wave by wave, as Argo CD does. Without its annotations there is one wave. */
import { hookStagesOf } from '../../../api/kinds/applications/sync-annotations.ts';
import { isCustomKind, traitsOf } from '../../../api/kinds/names.ts';
import { ApiError } from '../../../api/meta/api-error.ts';
import { isHook } from '../../../controllers/applications/remove-objects.ts';
import { poll } from '../../../lib/poll.ts';
import type { AppliedObject } from '../../apply/decide-rollback.ts';
import type { DesiredObject } from '../../apply/manifest-objects.ts';
import { healthReader } from '../../objects/health-reader.ts';
import { shownName } from '../../objects/resource-names.ts';
import type { AppAccess } from '../app-access.ts';
import { type FollowRequest, followRelease, followWorkloads } from '../follow-release.ts';
import { inWaves, isPodHook, runStage, startHook, waitForHooks } from '../hooks.ts';
import { handOver } from './hand-over.ts';
import { applyInOrder } from './write-objects.ts';

export interface SyncRequest extends Omit<FollowRequest, 'objects'> {
  release: number;
  /** A rollback that renders its template again runs no hook. */
  isRollback?: boolean;
  /** Whether to return as soon as the last wave is written, unless hooks have to wait for it. */
  skipsLastWait?: boolean;
}

/** `timeoutMs` applies to each wave. Returns what was done to the objects that are no hooks, and to the `Sync` hooks. */
export async function syncRelease(
  access: AppAccess,
  wanted: readonly DesiredObject[],
  { release, isRollback = false, skipsLastWait, ...follow }: SyncRequest,
): Promise<AppliedObject[]> {
  const { timeoutMs } = follow;
  const objects = wanted.map(({ object }) => object);
  const hooks = isRollback ? [] : wanted.filter(({ object }) => isHook(object));
  const stages = hooks.flatMap(({ object }) => hookStagesOf(object));
  const waitsForLast = !skipsLastWait || stages.includes('Sync') || stages.includes('PostSync');
  const waves = inWaves(
    wanted.filter(({ object }) => !isHook(object) || (!isRollback && hookStagesOf(object).includes('Sync'))),
  );
  await runStage(access, hooks, { stage: 'PreSync', release, timeoutMs });
  const applied: AppliedObject[] = [];
  for (const wave of waves) {
    const earlier = applied.length;
    await handOver(access, wanted, { timeoutMs, takers: wave });
    for (const one of wave)
      applied.push(
        ...(isHook(one.object)
          ? await startHook(access, one, { stage: 'Sync', release, timeoutMs })
          : await applyInOrder(access, [one], timeoutMs, {
              earlier: applied,
              release: { objects, isRollback },
            })),
      );
    // A workload is done once it has rolled out its settings, which may come from an earlier wave.
    const followed = applied.filter(({ object }, index) => index >= earlier || !traitsOf(object).workload);
    if (wave !== waves.at(-1)) {
      await followWorkloads(access, followed, follow);
      await waitForCustomObjects(access, applied.slice(earlier), timeoutMs);
    } else if (waitsForLast) await followRelease(access, followed, { ...follow, objects });
    await waitForHooks(access, applied.slice(earlier).filter(isPodHook), timeoutMs);
  }
  await runStage(access, hooks, { stage: 'PostSync', release, timeoutMs });
  return applied;
}

/** An object that reports no standard conditions counts as healthy, as a kind without a health check does in Argo CD. */
async function waitForCustomObjects(
  { client, clock, signal }: AppAccess,
  applied: readonly AppliedObject[],
  timeoutMs: number,
): Promise<void> {
  const areHealthy = async (isLast: boolean): Promise<boolean> => {
    const readHealth = healthReader(client, clock.now());
    for (const { resource, object } of applied.filter((one) => isCustomKind(one.object))) {
      const health = await readHealth(await client.get(resource, object.metadata));
      if (!health || health.state === 'Healthy' || health.state === 'Complete') continue;
      if (!isLast && health.state !== 'Failed') return false;
      const name = shownName(resource, object.metadata.name);
      throw new ApiError(
        'Conflict',
        `${name} is ${health.state}, so the next wave cannot start: ${health.message}`,
      );
    }
    return true;
  };
  await poll(areHealthy, { clock, signal, intervalMs: 1000, timeoutMs });
}
