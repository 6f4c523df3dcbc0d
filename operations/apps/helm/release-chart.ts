/** Releases a chart: Helm installs or upgrades it, and the deployer waits for its workloads. */
import { isKind } from '../../../api/kinds/health/related.ts';
import { BatchJob, Pod } from '../../../api/kinds/resources.ts';
import type { DesiredObject } from '../../apply/manifest-objects.ts';
import { type FollowRequest, followRelease } from '../follow-release.ts';
import { runHooks } from '../hooks.ts';
import { isRun } from '../plan/object-roles.ts';
import { isChartHook, withoutEvents } from './chart-hooks.ts';
import type { HelmAccess, StoredChart } from './helm-program.ts';
import { type ChartRun, hasRevisionRun, upgradeChart } from './upgrade-chart.ts';

export async function releaseChart(
  access: HelmAccess,
  { chart, follow, ...run }: ChartRun & { chart: StoredChart; follow: FollowRequest },
): Promise<void> {
  const { release, timeoutMs } = run;
  const own = hooksForDeployer(run);
  await runHooks(access, own, { stage: 'pre', release: release.number, timeoutMs });
  const wanted = run.wanted.filter(({ object }) => own.length === 0 || !isChartHook(object));
  const applied = await upgradeChart(access, { ...run, wanted }, chart);
  await followRelease(access, applied, { ...follow, objects: run.wanted.map(({ object }) => object) });
  await runHooks(access, own, { stage: 'post', release: release.number, timeoutMs });
}

/** Helm would not wait for a Gantry job or workflow. If a hook is one, the deployer runs all of them, to keep their order. */
function hooksForDeployer({ application, release, wanted }: ChartRun): DesiredObject[] {
  const hooks = wanted.filter(({ object }) => isChartHook(object));
  const isForeignToHelm = ({ object }: DesiredObject): boolean =>
    isRun({ object }) && !isKind(object, BatchJob) && !isKind(object, Pod);
  if (hasRevisionRun(application, release) || !hooks.some(isForeignToHelm)) return [];
  const suffix = release.helmRevision === 1 ? '-install' : '-upgrade';
  return hooks.flatMap((one) =>
    withoutEvents(one.object, (event) => !event.endsWith(suffix)).map((object) => ({ ...one, object })),
  );
}
