/**
 * Implements `update.follow: settings`, which updates a job's tasks when its ConfigMaps or Secrets change.
 * The controller records ("pins") the revision of each ConfigMap and Secret in the job's template (see
 * config-pins.ts). A new revision then changes the template, so canaries, disruption budgets and rollback
 * apply as in any other update. If that update is rolled back, tasks get the previous content again.
 *
 * Invariants:
 * - Each change is applied once. A job that rolled back stays rolled back until the job, a ConfigMap or a
 *   Secret changes again.
 * - If a ConfigMap or Secret is deleted, tasks keep its last content.
 * - If many jobs share a ConfigMap or Secret, only a limited number of them update at the same time.
 */
import { isDeepStrictEqual } from 'node:util';
import { followedAnnotation } from '../../../api/kinds/jobs/job-labels.ts';
import { isFinished } from '../../../api/kinds/jobs/job-state.ts';
import { ConfigMap, Job, Secret } from '../../../api/kinds/resources.ts';
import {
  followedConfigObjects,
  formatConfigPins,
  type Pin,
  type Pins,
  parseConfigPins,
  settingsAnnotation,
} from '../../../api/kinds/tasks/config-pins.ts';
import { hasReason, undefinedIfNotFound } from '../../../api/meta/api-error.ts';
import { conditionOf, isConditionTrue } from '../../../api/meta/conditions.ts';
import { keyOf } from '../../../api/meta/object-meta.ts';
import type { KeyMapping, ReconcileContext, Result } from '../../../client/controller.ts';
import { RecentMap } from '../../../lib/recent-map.ts';
import { ignoringChanges } from '../../toolkit/ignoring-changes.ts';

type Setting = ConfigMap | Secret;

export const settingIndex = 'setting';
/** The maximum number of jobs that roll out a change to the same ConfigMap or Secret concurrently. */
const maxConcurrentRollouts = 10;
const againMs = 2000;
const countAgainMs = 1000;
/** How long the informer cache is assumed to lag behind this controller's own writes. */
const cacheLagMs = 5000;

const follows = ({ spec }: Job): boolean => spec.update.follow === 'settings';

/**
 * Returns an index key for each ConfigMap and Secret whose changes trigger an update of the job. An example
 * key is `default/configmap/conf`.
 */
export function settingKeysOf(job: Job): string[] {
  if (!follows(job)) return [];
  return followedConfigObjects(job.spec.template.spec).map((name) => `${job.metadata.namespace}/${name}`);
}

export function followersOf(kind: 'configmap' | 'secret'): KeyMapping<Setting> {
  return ({ metadata: { namespace, name } }, { cache }) =>
    cache(Job).by(settingIndex, `${namespace}/${kind}/${name}`).map(keyOf);
}

/**
 * In-memory caches for rolling out ConfigMap and Secret changes to jobs. The caches reduce the number of API
 * requests and compensate for informer lag. Losing them does not affect correctness.
 */
export class RecentSettings {
  /**
   * Caches whether the content of a ConfigMap or Secret differs between two revisions. Without this cache,
   * two revisions that differ only in metadata would be compared repeatedly.
   */
  readonly compared = new RecentMap<string, boolean>(10_000);
  /**
   * Remembers when each job began to roll out a ConfigMap or Secret change, keyed by job, ConfigMap or Secret
   * name, and revision. The number of concurrent rollouts is limited. This map lets the controller count the
   * rollouts that are too recent to show in the informer cache.
   */
  readonly begunMs = new RecentMap<string, number>(10_000);
  /**
   * Only a limited number of jobs may roll out the same ConfigMap or Secret revision concurrently. For each
   * revision, this map holds the time when the controller last found that the limit was reached. Caching that
   * result saves the controller from counting the rollouts again for every waiting job.
   */
  readonly fullMs = new RecentMap<string, number>(10_000);
}

/**
 * When a ConfigMap or Secret that the job uses has changed, writes the new revision of that ConfigMap or
 * Secret into the job's template. Returns 'written' after updating the job, a requeue result if the update
 * must be delayed, or undefined if the job is up to date.
 */
export async function followSettings(
  job: Job,
  context: ReconcileContext,
  recent: RecentSettings,
): Promise<Result | 'written' | undefined> {
  if (!follows(job) || isFinished(job) || job.metadata.deletionTimestamp !== undefined) return undefined;
  const pins = parseConfigPins(job.spec.template.metadata);
  const hasGoneBack = isConditionTrue(job.status.conditions, 'Reverted');
  // Do not disturb a job that was rolled back to a template with no recorded ConfigMap or Secret revisions.
  // Such a template dates from before the job enabled rollouts on configuration changes (`update.follow`).
  // Adding revisions to it would start another rollout right after the rollback.
  if (pins.size === 0 && hasGoneBack) return undefined;
  const followed = new Map([...pins, ...parseConfigPins(job.metadata, followedAnnotation)]);
  const [wanted, changed] = [new Map<string, Pin>(), new Map<string, Pin>()];
  for (const name of followedConfigObjects(job.spec.template.spec)) {
    const known = followed.get(name);
    const setting = await settingNamed(job, name, context);
    const next = setting && (await nextPin(setting, known, { context, recent }));
    const pin = next ?? (hasGoneBack ? pins.get(name) : undefined) ?? known;
    if (next) changed.set(name, next);
    if (pin) wanted.set(name, pin);
  }
  if (formatConfigPins(wanted) === formatConfigPins(pins)) return undefined;
  if (pins.size > 0 && isAtConcurrencyLimit(job, changed, { context, recent }))
    return { requeueAfterMs: againMs };
  // Retry later if the cached ConfigMaps and Secrets are stale. A rollback changes them and the job together,
  // but the cache may see the change to the job first.
  if (await isOutOfDate(job, changed, context)) return { requeueAfterMs: againMs };
  const taken = [...wanted, ...followed, ...changed].filter(([name]) => isNamed(job, name));
  await ignoringChanges(() => context.client.update(Job, withPins(job, wanted, new Map(taken))));
  return 'written';
}

/**
 * Returns whether the job still needs to track a ConfigMap or Secret, such as `configmap/conf`. It does if
 * its current template, or the template that it would roll back to, references that object.
 *
 * The caller drops all other objects from the job annotation that lists the tracked revisions. Some tools
 * create a new ConfigMap or Secret name for every change, so that list would grow without limit.
 */
function isNamed({ spec, status }: Job, name: string): boolean {
  const templates = [spec.template, status.released?.template, status.stableTemplate];
  return templates.some((template) => template && followedConfigObjects(template.spec).includes(name));
}

/**
 * Returns a ConfigMap or Secret that the job uses. If the job's spec is new, it reads from the API server: both are
 * often applied together, and a stale cached value would make the tasks start and then restart at once.
 */
async function settingNamed(job: Job, name: string, context: ReconcileContext): Promise<Setting | undefined> {
  const isNewSpec = job.status.observedGeneration !== job.metadata.generation;
  if (isNewSpec) return readSetting(job, name, context);
  const [kind, ...rest] = name.split('/');
  const key = `${job.metadata.namespace}/${rest.join('/')}`;
  return kind === 'secret' ? context.cache(Secret).get(key) : context.cache(ConfigMap).get(key);
}

function readSetting(
  { metadata }: Job,
  name: string,
  { client }: ReconcileContext,
): Promise<Setting | undefined> {
  const [kind, ...rest] = name.split('/');
  const resource = (kind === 'secret' ? Secret : ConfigMap) as typeof ConfigMap;
  return client
    .get<Setting>(resource, { namespace: metadata.namespace, name: rest.join('/') })
    .catch(undefinedIfNotFound);
}

interface FollowContext {
  context: ReconcileContext;
  recent: RecentSettings;
}

/**
 * Checks whether a ConfigMap or Secret has new content for a job to roll out. `known` is the revision that
 * the job last picked up, if any. Returns the current revision if the content differs from that revision's,
 * or if there is no known revision. Returns undefined if the content is the same.
 */
async function nextPin(
  setting: Setting,
  known: Pin | undefined,
  asking: FollowContext,
): Promise<Pin | undefined> {
  const { resourceVersion = '', uid } = setting.metadata;
  const pin = { revision: resourceVersion, time: changedAt(setting) };
  if (!known) return pin;
  if (known.revision === resourceVersion) return undefined;
  const id = `${uid} ${resourceVersion} ${known.revision}`;
  const hasChanged =
    asking.recent.compared.get(id) ?? (await differs(setting, known.revision, asking.context));
  asking.recent.compared.set(id, hasChanged);
  return hasChanged ? pin : undefined;
}

async function differs(setting: Setting, revision: string, { client }: ReconcileContext): Promise<boolean> {
  const resource = setting.kind === Secret.kind ? Secret : ConfigMap;
  try {
    const then = await client.get<Setting>(resource as typeof ConfigMap, setting.metadata, {
      asOf: revision,
    });
    // The read above fetches a past revision of the ConfigMap or Secret, to compare its data with the current
    // data. The API server may respond with an even older revision. This happens if its history lacks the
    // requested one, or if a backup of a different store was restored. No comparison is possible then, so
    // assume that the data has changed.
    const isOther = Number(then.metadata.resourceVersion) < Number(revision);
    return isOther || !isDeepStrictEqual(contentOf(then), contentOf(setting));
  } catch (error) {
    if (hasReason(error, 'NotFound')) return true;
    throw error;
  }
}

/**
 * Returns whether the informer cache is stale for the ConfigMaps and Secrets that a job is about to roll out.
 * `changed` lists their cached revisions. The result is true if the API server has a different revision of
 * any of them, or if one has been deleted.
 */
async function isOutOfDate(job: Job, changed: Pins, context: ReconcileContext): Promise<boolean> {
  const states = await Promise.all(
    [...changed].map(
      async ([name, { revision }]) =>
        (await readSetting(job, name, context))?.metadata.resourceVersion === revision,
    ),
  );
  return states.includes(false);
}

function contentOf({ data = {}, ...rest }: Setting): unknown {
  return [data, (rest as Partial<ConfigMap>).binaryData ?? {}];
}

function changedAt({ metadata }: Setting): string {
  const times = (metadata.managedFields ?? []).flatMap(({ time }) => time ?? []);
  return times.sort().at(-1) ?? metadata.creationTimestamp ?? '';
}

/**
 * Only a limited number of jobs may roll out the same ConfigMap or Secret change at the same time. Returns
 * whether other jobs have already reached that limit for any of the changes in `changed`.
 */
function isAtConcurrencyLimit(job: Job, changed: Pins, { context, recent }: FollowContext): boolean {
  const { cache, clock } = context;
  const nowMs = clock.monotonicMs();
  const idOf = (other: Job, name: string, { revision }: Pin): string =>
    `${other.metadata.uid} ${name} ${revision}`;
  const hasJustBegun = (id: string): boolean => nowMs - (recent.begunMs.get(id) ?? -cacheLagMs) < cacheLagMs;
  const isFull = [...changed].some(([name, pin]) => {
    const state = `${job.metadata.namespace}/${name}@${pin.revision}`;
    if (nowMs - (recent.fullMs.get(state) ?? -countAgainMs) < countAgainMs) return true;
    const users = cache(Job).by(settingIndex, `${job.metadata.namespace}/${name}`);
    const hasIt = (other: Job): boolean =>
      parseConfigPins(other.spec.template.metadata).get(name)?.revision === pin.revision;
    const underway = users.filter((other) =>
      hasIt(other) ? isUpdating(other) : hasJustBegun(idOf(other, name, pin)),
    );
    if (underway.length < maxConcurrentRollouts) return false;
    recent.fullMs.set(state, nowMs);
    return true;
  });
  if (!isFull) for (const [name, pin] of changed) recent.begunMs.set(idOf(job, name, pin), nowMs);
  return isFull;
}

function isUpdating({ metadata, status }: Job): boolean {
  const isSeen = status.observedGeneration === metadata.generation;
  return !isSeen || conditionOf(status.conditions, 'Progressing')?.reason === 'TasksUpdating';
}

function withPins(job: Job, pins: Pins, followed: Pins): Job {
  const { metadata, spec } = job;
  const { template } = spec;
  const annotated = { ...template.metadata.annotations, [settingsAnnotation]: formatConfigPins(pins) };
  return {
    ...job,
    metadata: {
      ...metadata,
      annotations: { ...metadata.annotations, [followedAnnotation]: formatConfigPins(followed) },
    },
    spec: {
      ...spec,
      template: { ...template, metadata: { ...template.metadata, annotations: annotated } },
    },
  };
}
