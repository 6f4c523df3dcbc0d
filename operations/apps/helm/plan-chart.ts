/** The steps that a chart adds to the planning of a release. They write only Helm's records and the application. */
import {
  appliedRelease,
  currentRelease,
  isGood,
  memberOf,
} from '../../../api/kinds/applications/application-state.ts';
import { Application } from '../../../api/kinds/resources.ts';
import { undefinedIfNotFound } from '../../../api/meta/api-error.ts';
import { type AnyObject, timestamp } from '../../../api/meta/object-meta.ts';
import type { JsonObject } from '../../../lib/json.ts';
import { someNames } from '../../../lib/name-list.ts';
import { differences } from '../../objects/object-changes.ts';
import { type AppAccess, readApplication } from '../app-access.ts';
import { shownMember } from '../prune.ts';
import { type NewRelease, readChart, readRelease } from '../release-records.ts';
import { hookEvents, isChartHook, recordOfHook } from './chart-hooks.ts';
import { withEncodedData } from './chart-objects.ts';
import { keyIn } from './helm-operation.ts';
import { storedChartOf } from './helm-program.ts';
import {
  changeRevision,
  createRevision,
  deleteRevisions,
  endInterrupted,
  listRevisions,
  manifestOf,
  releaseOf,
} from './helm-records.ts';
import { setRevision } from './upgrade-chart.ts';

export interface RunningChart {
  /** The content of Chart.yaml. */
  metadata: JsonObject;
  /** Returns the hash of the inputs from which the running release was rendered, if they can still be found. */
  inputs(): Promise<string | undefined>;
}

/**
 * Gives Helm a record of a running release that it did not install, so that it upgrades that release instead of running
 * the hooks of an installation. Touches none of the release's objects. Returns the application.
 */
export async function moveToHelm(
  access: AppAccess,
  application: Application,
  chart: RunningChart,
): Promise<Application> {
  const { client, namespace, name, clock } = access;
  const running = currentRelease(application.status);
  const revisions = running ? await listRevisions(access) : [];
  if (!running || (running.helmRevision !== undefined && revisions.length > 0)) return application;
  const objects = (await readRelease(access, application, running.number).catch(undefinedIfNotFound)) ?? [];
  // Deployers that imitated Helm ran these hooks only once the workloads were ready.
  if (running.helmRevision === undefined && application.spec.waitBeforePostHooks === undefined)
    await client.patch(Application, application.metadata, {
      type: 'merge',
      body: { spec: { waitBeforePostHooks: true } },
    });
  const version = (revisions.at(-1)?.number ?? 0) + 1;
  const time = timestamp(clock.now());
  const {
    apiVersion = 'v2',
    name: chartName = name,
    version: chartVersion = '0.0.0',
    appVersion = '',
  } = chart.metadata;
  await createRevision(
    access,
    {
      name,
      namespace,
      version,
      info: {
        status: 'deployed',
        description: `Recorded from release ${running.number}`,
        first_deployed: running.time,
        last_deployed: time,
      },
      chart: {
        metadata: {
          apiVersion: String(apiVersion),
          name: String(chartName),
          version: String(chartVersion),
          appVersion: String(appVersion),
        },
      },
      manifest: manifestOf(objects.filter((object) => !isChartHook(object))),
    },
    (await chart.inputs()) ?? 'unknown',
  );
  for (const { number } of revisions.filter(({ status }) => status === 'deployed'))
    await changeRevision(access, number, ({ info }) => {
      info.status = 'superseded';
    });
  await setRevision(access, running, version);
  access.onProgress(`release ${running.number} is now revision ${version} of the Helm release ${name}`);
  return readApplication(access);
}

export type Plan = Pick<NewRelease, 'objects' | 'chart'> & { helmRevision?: number };

/** Returns the content of the release that runs or is under way, if it was rendered from these inputs. */
export async function planWithInputs(
  access: AppAccess,
  application: Application,
  inputs: string,
): Promise<Plan | undefined> {
  const applied = appliedRelease(application.status);
  if (applied?.helmRevision === undefined) return undefined;
  const objects = await readRelease(access, application, applied.number).catch(undefinedIfNotFound);
  const stored = objects && (await readChart(access, application, applied.number));
  if (!objects) return undefined;
  if (applied.phase === 'Underway')
    return stored?.inputs === inputs
      ? { objects, chart: stored, helmRevision: applied.helmRevision }
      : undefined;
  const last = (await listRevisions(access)).at(-1);
  if (!isGood(applied) || last?.status !== 'deployed' || last.inputs !== inputs) return undefined;
  const chart = stored ?? storedChartOf(releaseOf(last), { otherHooks: [], inputs });
  return { objects, chart, helmRevision: last.number };
}

/**
 * Makes Helm's records ready for the next revision. If the deployer's installation failed before it wrote any object, the
 * next revision installs again. If it failed later, the next one upgrades, and the returned function selects the
 * post-install hooks that still have to run.
 */
export async function prepareRecords(access: AppAccess): Promise<(object: AnyObject) => boolean> {
  const revisions = await listRevisions(access);
  await endInterrupted(access, revisions);
  const isUnfinished =
    revisions[0]?.number === 1 && revisions.every(({ status, inputs }) => status === 'failed' && inputs);
  if (!isUnfinished) return () => false;
  const attempts = revisions.map(releaseOf);
  const stoppedEarly = attempts[0]!.hooks?.some(
    ({ events = [], last_run }) =>
      events.includes('pre-install') && !events.includes('post-install') && last_run?.phase !== 'Succeeded',
  );
  if (stoppedEarly && revisions.length === 1) {
    await deleteRevisions(access, revisions);
    return () => false;
  }
  return (object) =>
    hookEvents(object).includes('post-install') &&
    !attempts.some((attempt) => recordOfHook(attempt, object)?.last_run?.phase === 'Succeeded');
}

/**
 * Returns the fields that differ, by the object's name. Ignores hooks, and the metadata that the deployer adds. With
 * `revisions`, a field or a name that differs only by those two numbers counts as the same.
 */
export function changedFields(
  access: AppAccess,
  left: readonly AnyObject[],
  right: readonly AnyObject[],
  revisions?: { left: number; right: number },
): Map<string, string[]> {
  const byKey = (objects: readonly AnyObject[]) =>
    new Map(
      objects
        .filter((object) => !isChartHook(object))
        .map((object) => [keyIn(access, object), withEncodedData(object)]),
    );
  const asLeft = (text: string): string =>
    revisions
      ? text.replace(new RegExp(`(?<!\\d)${revisions.right}(?!\\d)`, 'g'), `${revisions.left}`)
      : text;
  const [lefts, given] = [byKey(left), byKey(right)];
  const rights = new Map(
    [...given].map(([key, object]) => [lefts.has(key) || given.has(asLeft(key)) ? key : asLeft(key), object]),
  );
  const textOf = (value: unknown): string => asLeft(JSON.stringify([value]));
  const changed = new Map<string, string[]>();
  for (const [key, object] of new Map([...lefts, ...rights])) {
    const [one, other] = [lefts, rights].map((side) => ({ ...side.get(key), metadata: null }));
    const fields = differences(one, other).flatMap(({ path, before, after }) =>
      textOf(before) === textOf(after) ? [] : path,
    );
    if (fields.length > 0) changed.set(shownMember(memberOf(object)), fields);
  }
  return changed;
}

export function randomValueWarnings(random: ReadonlyMap<string, readonly string[]>): string[] {
  return [...random].map(
    ([object, fields]) =>
      `${object}: ${someNames(fields, 3)} is different in each rendering, so every change of the chart or its values replaces it; set a fixed value, or keep it with lookup`,
  );
}
