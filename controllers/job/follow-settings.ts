/**
 * `update.follow: settings`: writes into a job's template which state of its ConfigMaps and Secrets the tasks are to have
 * (task-settings.ts). A changed setting is then a changed template, and canaries, budgets and going back hold as for any other.
 *
 *   setting changed ──▶ template says so ──▶ update          stuck ──▶ template before ──▶ tasks with the former content
 *
 * Invariants: a change is followed once, so a job that went back stays there until it or a setting is changed. Of a setting that is deleted, tasks
 * keep the content that it had. Of the jobs that share a setting, only some update at a time.
 */
import { isDeepStrictEqual } from 'node:util';
import { followedAnnotation } from '../../api/kinds/jobs/job-labels.ts';
import { isFinished } from '../../api/kinds/jobs/job-state.ts';
import { ConfigMap, Job, Secret } from '../../api/kinds/resources.ts';
import {
  type Pin,
  type Pins,
  pinsOf,
  settingsAnnotation,
  settingsOf,
  textOfPins,
} from '../../api/kinds/tasks/task-settings.ts';
import { hasReason, undefinedIfNotFound } from '../../api/meta/api-error.ts';
import { conditionOf, isConditionTrue } from '../../api/meta/conditions.ts';
import { keyOf } from '../../api/meta/object-meta.ts';
import type { Caches, KeyMapping, ReconcileContext, Result } from '../../client/controller.ts';
import { RecentMap } from '../../lib/recent-map.ts';
import { ignoringChanges } from '../ignoring-changes.ts';

type Setting = ConfigMap | Secret;

export const settingIndex = 'setting';
/** Jobs that update for one setting at the same time. */
const mostAtOnce = 10;
const againMs = 2000;
const countAgainMs = 1000;
/** So long the cache may not show what was just written. */
const unseenMs = 5000;

const follows = ({ spec }: Job): boolean => spec.update.follow === 'settings';

/** `default/configmap/conf` */
export function settingKeysOf(job: Job): string[] {
  if (!follows(job)) return [];
  return settingsOf(job.spec.template.spec).map((name) => `${job.metadata.namespace}/${name}`);
}

export function followersOf(kind: 'configmap' | 'secret'): KeyMapping<Setting> {
  return ({ metadata: { namespace, name } }, { cache }) =>
    cache(Job).by(settingIndex, `${namespace}/${kind}/${name}`).map(keyOf);
}

/** Spares calls and bridges the time until the cache has caught up; without it, all goes on as well. */
export class RecentSettings {
  /** Whether a setting differs from what it was, so that nobody asks again when only labels have changed. */
  readonly compared = new RecentMap<string, boolean>(10_000);
  /** When a job has taken up a state of a setting. */
  readonly begunMs = new RecentMap<string, number>(10_000);
  /** When enough jobs were found to be updating for a state of a setting: the many that wait do not all count them. */
  readonly fullMs = new RecentMap<string, number>(10_000);
}

/** Undefined: the job is as it is to be, and goes on. */
export async function followSettings(
  job: Job,
  context: ReconcileContext,
  recent: RecentSettings,
): Promise<Result | 'written' | undefined> {
  if (!follows(job) || isFinished(job) || job.metadata.deletionTimestamp !== undefined) return undefined;
  const pins = pinsOf(job.spec.template.metadata);
  const hasGoneBack = isConditionTrue(job.status.conditions, 'Reverted');
  // To a template from before it followed any.
  if (pins.size === 0 && hasGoneBack) return undefined;
  const followed = new Map([...pins, ...pinsOf(job.metadata, followedAnnotation)]);
  const [wanted, changed] = [new Map<string, Pin>(), new Map<string, Pin>()];
  for (const name of settingsOf(job.spec.template.spec)) {
    const known = followed.get(name);
    const setting = settingNamed(job, name, context);
    const next = setting && (await nextPin(setting, known, { context, recent }));
    const pin = next ?? (hasGoneBack ? pins.get(name) : undefined) ?? known;
    if (next) changed.set(name, next);
    if (pin) wanted.set(name, pin);
  }
  if (textOfPins(wanted) === textOfPins(pins)) return undefined;
  if (pins.size > 0 && isCrowded(job, changed, { context, recent })) return { requeueAfterMs: againMs };
  // Who goes back writes the job and its settings at once, and the job may be heard of first.
  if (await isOutOfDate(job, changed, context)) return { requeueAfterMs: againMs };
  const taken = [...wanted, ...followed, ...changed].filter(([name]) => isNamed(job, name));
  await ignoringChanges(() => context.client.update(Job, withPins(job, wanted, new Map(taken))));
  return 'written';
}

/** By the template, or by the one that the job may go back to. Others are forgotten: some make a new name for each change. */
function isNamed({ spec, status }: Job, name: string): boolean {
  const templates = [spec.template, ...(status.stableTemplate ? [status.stableTemplate] : [])];
  return templates.some((template) => settingsOf(template.spec).includes(name));
}

function settingNamed({ metadata }: Job, name: string, { cache }: Caches): Setting | undefined {
  const [kind, ...rest] = name.split('/');
  const key = `${metadata.namespace}/${rest.join('/')}`;
  return kind === 'secret' ? cache(Secret).get(key) : cache(ConfigMap).get(key);
}

interface Asking {
  context: ReconcileContext;
  recent: RecentSettings;
}

/** Undefined when its content is what it was. */
async function nextPin(setting: Setting, known: Pin | undefined, asking: Asking): Promise<Pin | undefined> {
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
    // What it had then has at least that revision, unless it is not on record, or another store was restored into this one.
    const isOther = Number(then.metadata.resourceVersion) < Number(revision);
    return isOther || !isDeepStrictEqual(contentOf(then), contentOf(setting));
  } catch (error) {
    if (hasReason(error, 'NotFound')) return true;
    throw error;
  }
}

/** Whether one of them has changed again since, or is gone. */
async function isOutOfDate({ metadata }: Job, changed: Pins, { client }: ReconcileContext): Promise<boolean> {
  const { namespace } = metadata;
  const states = await Promise.all(
    [...changed].map(async ([setting, { revision }]) => {
      const [kind, ...rest] = setting.split('/');
      const resource = (kind === 'secret' ? Secret : ConfigMap) as typeof ConfigMap;
      const now = await client
        .get<Setting>(resource, { namespace, name: rest.join('/') })
        .catch(undefinedIfNotFound);
      return now?.metadata.resourceVersion === revision;
    }),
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

/** Whether enough others have begun with these changes, and not come to an end. */
function isCrowded(job: Job, changed: Pins, { context, recent }: Asking): boolean {
  const { cache, clock } = context;
  const nowMs = clock.monotonicMs();
  const idOf = (other: Job, name: string, { revision }: Pin): string =>
    `${other.metadata.uid} ${name} ${revision}`;
  const hasJustBegun = (id: string): boolean => nowMs - (recent.begunMs.get(id) ?? -unseenMs) < unseenMs;
  const isFull = [...changed].some(([name, pin]) => {
    const state = `${job.metadata.namespace}/${name}@${pin.revision}`;
    if (nowMs - (recent.fullMs.get(state) ?? -countAgainMs) < countAgainMs) return true;
    const users = cache(Job).by(settingIndex, `${job.metadata.namespace}/${name}`);
    const hasIt = (other: Job): boolean =>
      pinsOf(other.spec.template.metadata).get(name)?.revision === pin.revision;
    const underway = users.filter((other) =>
      hasIt(other) ? isUpdating(other) : hasJustBegun(idOf(other, name, pin)),
    );
    if (underway.length < mostAtOnce) return false;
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
  const annotated = { ...template.metadata.annotations, [settingsAnnotation]: textOfPins(pins) };
  return {
    ...job,
    metadata: {
      ...metadata,
      annotations: { ...metadata.annotations, [followedAnnotation]: textOfPins(followed) },
    },
    spec: {
      ...spec,
      template: { ...template, metadata: { ...template.metadata, annotations: annotated } },
    },
  };
}
