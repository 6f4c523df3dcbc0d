/** Lets Helm carry out the plan of a rollback, with the chart's hooks for rollbacks. */
import type { Release } from '../../../api/kinds/applications/application-shapes.ts';
import { memberOf, uniqueMembers, usesHelm } from '../../../api/kinds/applications/application-state.ts';
import { storeProtections } from '../../../client/rewind-check.ts';
import type { AppliedObject } from '../../apply/decide-rollback.ts';
import { changeStatus } from '../app-access.ts';
import { handOver } from '../plan/hand-over.ts';
import { type RollbackStep, resultOf, writeSteps, writesOf } from '../plan/rollback-plan.ts';
import { isAppliedOnServer } from './apply-method.ts';
import { isChartHook, prepareHooks, runsOn } from './chart-hooks.ts';
import { transferFields } from './chart-objects.ts';
import { runOperation, secretsIn, withManifest, withoutDeletions } from './helm-operation.ts';
import { type HelmAccess, storedChartOf, withRenderedChart } from './helm-program.ts';
import {
  changeRevision,
  endInterrupted,
  hookObjects,
  inputsLabel,
  listRevisions,
  manifestOf,
  type Revision,
  releaseOf,
} from './helm-records.ts';
import { type ChartRun, finishWrites, setRevision, writeFlags } from './upgrade-chart.ts';

export interface RollbackPlan {
  /** Unset if the release has just left the history. */
  target: Release | undefined;
  steps: readonly RollbackStep[];
}

/**
 * `wanted` has the objects of `target`. `release` is the failed release, or the one that records a requested rollback.
 * Returns undefined if Helm has no release to roll back.
 */
export async function rollBackChart(
  access: HelmAccess,
  { application, release, wanted, timeoutMs }: ChartRun,
  { target, steps }: RollbackPlan,
): Promise<AppliedObject[] | undefined> {
  const revisions = usesHelm(application) ? await listRevisions(access) : [];
  const last = revisions.at(-1);
  if (last?.inputs === undefined) return undefined;
  await endInterrupted(access, revisions);
  const isForHelm = ({ action, wanted: { object } }: RollbackStep): boolean =>
    action !== 'keep' && !isChartHook(object);
  const [forHelm, others] = [steps.filter(isForHelm), steps.filter((step) => !isForHelm(step))];
  const members = forHelm.map((step) => step.wanted);
  const observe = (): Promise<AppliedObject[]> =>
    finishWrites(
      access,
      members,
      forHelm.map(({ live }) => live),
    );

  // A failed release hands its revision back to the release that runs again.
  const owner = release.phase === 'RollingBack' ? target! : release;
  const isDone = last.status === 'deployed' && last.number === owner.helmRevision;
  await handOver(access, resultOf(steps), { timeoutMs, takers: writesOf(steps) });
  // Helm does not restore a hook, such as a ConfigMap that a migration and the services both read.
  await writeSteps(access, others);
  if (isDone && forHelm.every(({ action }) => action === 'unchanged')) return observe();

  const objects = members.map(({ object }) => object);
  for (const step of forHelm) {
    if (step.live && isAppliedOnServer(objects)) await transferFields(access, step.wanted, step.live);
    if (step.action !== 'write') continue;
    await storeProtections(access.client, step.protections);
    for (const note of step.notes) access.onProgress(note);
  }
  const to = revisions.find(({ number }) => number === target?.helmRevision);
  const hooks = to ? hookObjects(releaseOf(to)).filter((hook) => runsOn(hook, 'rollback')) : [];
  await prepareHooks(access, hooks, { operation: 'rollback', timeoutMs });
  await changeStatus(access, (status) => {
    const listed = hooks.map((hook) => ({ namespace: access.namespace, ...memberOf(hook), run: true }));
    status.objects = uniqueMembers([...listed, ...(status.objects ?? [])]);
  });
  const revision = last.number + 1;
  const { flags, adoption } = await writeFlags(access, {
    application,
    operation: 'rollback',
    objects: [...objects, ...hooks],
  });
  const command = {
    revision,
    timeoutMs,
    contents: [...secretsIn([...objects, ...hooks]), releaseOf(to ?? last).config],
  };
  const rollBack = (to: Revision): Promise<void> =>
    withManifest(access, { revision: to, objects }, () =>
      runOperation(access, { ...command, args: ['rollback', String(to.number), ...flags] }),
    );
  // Helm has forgotten the revision, or the release is older than the application's move to Helm.
  const upgrade = (): Promise<void> =>
    withRenderedChart(storedChartOf(releaseOf(last), { otherHooks: [], inputs: '' }), objects, (chart) =>
      runOperation(access, {
        ...command,
        args: [
          'upgrade',
          ...chart,
          '--reset-values',
          '--description=Rollback',
          `--labels=${inputsLabel}=unknown`,
          ...flags,
          ...adoption,
        ],
      }),
    );
  const from = to ? last : (revisions.findLast(({ status }) => status === 'deployed') ?? last);
  await withoutDeletions(access, { from: from === to ? undefined : from, objects }, () =>
    to ? rollBack(to) : upgrade(),
  );
  await changeRevision(access, revision, (record) => {
    record.manifest = manifestOf(wanted.map(({ object }) => object).filter((object) => !isChartHook(object)));
  });
  await setRevision(access, owner, revision);
  return observe();
}
