/**
 * Lets Helm install or upgrade the chart of a recorded release.
 *
 * Invariant: Helm's record shows how far an earlier attempt came, so the deployer may be killed at any point.
 */
import { applicationAnnotation } from '../../../api/kinds/applications/application-names.ts';
import type { Member, Release } from '../../../api/kinds/applications/application-shapes.ts';
import {
  applicationKeyOf,
  isGood,
  memberOf,
  uniqueMembers,
} from '../../../api/kinds/applications/application-state.ts';
import { isCustomKind } from '../../../api/kinds/names.ts';
import type { Application, Job } from '../../../api/kinds/resources.ts';
import { undefinedIf } from '../../../api/meta/api-error.ts';
import { type AnyObject, keyOf } from '../../../api/meta/object-meta.ts';
import { applyTogether } from '../../apply/apply-objects.ts';
import type { AppliedObject } from '../../apply/decide-rollback.ts';
import type { DesiredObject } from '../../apply/manifest-objects.ts';
import { deletePreviousRun, isRerunnable } from '../../apply/rerun.ts';
import { type AppAccess, changeStatus } from '../app-access.ts';
import { restoreObjects } from '../apply-release.ts';
import { findDrift } from '../drift.ts';
import { handOver } from '../plan/hand-over.ts';
import { settingsFor } from '../plan/write-objects.ts';
import { removalContext } from '../prune.ts';
import { hasAmbiguousList, isAppliedOnServer } from './apply-method.ts';
import { hookEvents, isChartHook, type Operation, prepareHooks, withoutFinishedRuns } from './chart-hooks.ts';
import { observeWrites, readLive, transferFields } from './chart-objects.ts';
import { keyIn, runOperation, secretsIn, withoutDeletions } from './helm-operation.ts';
import { type HelmAccess, helmFeatures, type StoredChart, withRenderedChart } from './helm-program.ts';
import {
  deleteRevisions,
  endInterrupted,
  inputsLabel,
  listRevisions,
  objectsIn,
  type Revision,
  releaseOf,
} from './helm-records.ts';

export interface ChartRun {
  application: Application;
  release: Release;
  /** The objects of the release, with the hooks that are due. */
  wanted: readonly DesiredObject[];
  timeoutMs: number;
}

/** Each of an application's ten releases can take two revisions, if it fails and is rolled back. */
const maxRevisions = 20;

/** Returns whether another release has succeeded with the same revision of Helm. */
export const hasRevisionRun = ({ status }: Application, { helmRevision }: Release): boolean =>
  status.releases?.some((each) => isGood(each) && each.helmRevision === helmRevision) ?? false;

/** Returns the flags that every operation which writes objects has. */
export async function writeFlags(
  access: HelmAccess,
  {
    application,
    operation,
    objects,
  }: { application: Application; operation: Operation; objects: readonly AnyObject[] },
): Promise<{ flags: string[]; adoption: string[] }> {
  const { adoption, hasServerSideApply } = await helmFeatures(access);
  const method = isAppliedOnServer(objects)
    ? ['--server-side=true', '--force-conflicts']
    : ['--server-side=false'];
  // The deployer's own wait ends early if a task keeps failing, so Helm waits only if a hook depends on it.
  const waits =
    application.spec.waitBeforePostHooks &&
    objects.some((object) => hookEvents(object).includes(`post-${operation}`));
  return {
    flags: [
      `--history-max=${maxRevisions}`,
      ...(hasServerSideApply ? method : []),
      ...(waits ? ['--wait', '--wait-for-jobs'] : []),
    ],
    adoption,
  };
}

export async function setRevision(
  access: AppAccess,
  { number }: Release,
  helmRevision: number,
): Promise<void> {
  await changeStatus(access, ({ releases }) => {
    Object.assign(releases?.find((each) => each.number === number) ?? {}, { helmRevision });
  });
}

/** Returns the objects, without hooks, once Helm has written them and run the hooks. */
export async function upgradeChart(
  access: HelmAccess,
  { application, release, wanted, timeoutMs }: ChartRun,
  chart: StoredChart,
): Promise<AppliedObject[]> {
  const members = wanted.filter(({ object }) => !isChartHook(object));
  const before: (AnyObject | undefined)[] = [];
  for (const one of members) before.push(await readLive(access, one));
  const revisions = await listRevisions(access);
  const last = revisions.at(-1);
  const attempt =
    last && last.number === release.helmRevision && last.inputs === chart.inputs ? last : undefined;
  if (attempt?.status === 'deployed') {
    // The jobs of a revision that has succeeded before may have expired long ago.
    const isDue = (_: unknown, index: number): boolean =>
      !hasRevisionRun(application, release) || !!before[index];
    return finishWrites(access, members.filter(isDue), before.filter(isDue));
  }

  if (attempt) revisions.pop();
  await endInterrupted(access, revisions);
  const previous = revisions.at(-1);
  const revision = (previous?.number ?? 0) + 1;
  if (revision !== release.helmRevision) await setRevision(access, release, revision);
  const operation = previous && previous.status !== 'uninstalled' ? 'upgrade' : 'install';
  const from =
    operation === 'upgrade'
      ? (revisions.findLast(({ status }) => status === 'deployed') ?? previous)
      : undefined;
  const objects = members.map(({ object }) => object);
  if (from) await adoptLeavingObjects(access, from, objects);

  let hooks = wanted.map(({ object }) => object).filter(isChartHook);
  if (attempt)
    hooks = await withoutFinishedRuns(access, hooks, { attempt: releaseOf(attempt), operation, timeoutMs });
  hooks = await prepareHooks(access, [...hooks, ...chart.otherHooks], { operation, timeoutMs });
  await handOver(access, wanted, { timeoutMs });
  await deleteChangedRuns(access, members, timeoutMs);
  if (isAppliedOnServer(objects))
    for (const one of wanted) {
      const live = await readLive(access, one);
      if (live) await transferFields(access, one, live);
    }
  const all = [...objects, ...hooks];
  const { flags, adoption } = await writeFlags(access, { application, operation, objects: all });
  const labels = `--labels=${inputsLabel}=${chart.inputs}`;
  await withoutDeletions(access, { from, objects }, () =>
    withRenderedChart(chart, all, async (chartArgs) => {
      await deleteRevisions(access, attempt ? [attempt] : []);
      const args = ['upgrade', ...chartArgs, '--install', '--reset-values', labels, ...flags, ...adoption];
      await runOperation(access, { args, revision, timeoutMs, contents: [...secretsIn(all), chart.values] });
    }),
  );
  return finishWrites(access, members, before);
}

/** Corrects the lists that Helm's patches have got wrong, and returns what has happened to each object. */
export async function finishWrites(
  access: AppAccess,
  members: readonly DesiredObject[],
  before: readonly (AnyObject | undefined)[],
): Promise<AppliedObject[]> {
  const doubtful = members.filter(
    ({ object }, index) =>
      before[index] &&
      !isCustomKind(object) &&
      !isAppliedOnServer([object]) &&
      hasAmbiguousList([object.spec, before[index].spec]),
  );
  const wrong = (await findDrift(access, doubtful)).map(({ wanted }) => wanted);
  await restoreObjects(access, wrong);
  return observeWrites(access, members, before);
}

/** Makes the objects that only a revision of plain Helm has a part of the application, so that they are pruned. */
async function adoptLeavingObjects(
  access: AppAccess,
  from: Revision,
  staying: readonly AnyObject[],
): Promise<void> {
  const { client, namespace, name } = access;
  const keys = new Set(staying.map((object) => keyIn(access, object)));
  const unreadable = undefinedIf('NotFound', 'Forbidden');
  for (const object of objectsIn(releaseOf(from).manifest)) {
    if (keys.has(keyIn(access, object))) continue;
    const resource = await removalContext(access).resourceOf(object);
    const key = {
      name: object.metadata.name,
      ...(resource?.namespaced && { namespace: object.metadata.namespace || namespace }),
    };
    const live = resource && (await client.get(resource, key).catch(unreadable));
    const { 'meta.helm.sh/release-name': owner, 'meta.helm.sh/release-namespace': place } =
      live?.metadata.annotations ?? {};
    if (!live || applicationKeyOf(live) !== undefined || owner !== name || place !== namespace) continue;
    const member: Member = memberOf(live);
    await changeStatus(access, (status) => {
      status.objects = uniqueMembers([...(status.objects ?? []), member]);
    });
    const body = { metadata: { annotations: { [applicationAnnotation]: keyOf({ metadata: access }) } } };
    await client.patch(resource, key, { type: 'merge', body });
  }
}

/** Deletes the jobs with `gantry.dev/rerun` that have to run again, because Helm can only change a job in place. */
async function deleteChangedRuns(
  access: AppAccess,
  members: readonly DesiredObject[],
  timeoutMs: number,
): Promise<void> {
  const { client, clock, signal, onProgress } = access;
  const onWait = (job: string): void => onProgress(`job/${job}: waiting for the previous run to finish`);
  const wait = { clock, signal, onWait, deadlineMs: clock.monotonicMs() + timeoutMs };
  for (const one of members.filter(isRerunnable)) {
    const [{ verb, before } = {}] = await applyTogether(client, [one], settingsFor(one, { dryRun: true }));
    if (verb === 'replaced') await deletePreviousRun(client, before as Job, wait);
  }
}
