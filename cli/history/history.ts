/**
 * `gantry history`: what was changed of an object, when and by whom; `gantry undo` takes the last change back.
 */
import { Job, PersistentVolume } from '../../api/kinds/resources.ts';
import { ApiError, hasReason } from '../../api/meta/api-error.ts';
import { type Condition, isConditionTrue } from '../../api/meta/conditions.ts';
import type { AnyObject, ManagedFieldsEntry } from '../../api/meta/object-meta.ts';
import type { Client, Write } from '../../client/client.ts';
import { age } from '../../lib/terminal/age.ts';
import { printable } from '../../lib/terminal/output.ts';
import { formatTable } from '../../lib/terminal/table.ts';
import { UsageError } from '../../lib/usage-error.ts';
import { objectAt, versionsOf } from '../../operations/history/object-history.ts';
import type { Edit, Version } from '../../operations/history/recorded-versions.ts';
import {
  awaitsSettings,
  differInSettingsAlone,
  type SettingsBack,
  settingsBack,
} from '../../operations/jobs/job-settings.ts';
import { changeLine, changesBetween } from '../../operations/objects/object-changes.ts';
import { type Located, namedObjects } from '../../operations/objects/object-source.ts';
import { shownName } from '../../operations/objects/resource-names.ts';
import type { CommandFunction } from '../command.ts';
import { eachReported, exitCodes } from '../output/failure.ts';

const changesShown = 3;

export const history: CommandFunction = async (context, args) => {
  const { io, clock } = context;
  const session = await context.session();
  const objects = await namedObjects(args, session);
  const [located] = objects;
  if (!located || objects.length > 1) throw new UsageError('name one object');
  const rows = [['REVISION', 'VERSION', 'AGE', 'BY', 'CHANGE']];
  let oldest: AnyObject | undefined;
  for await (const { object, next } of versionsOf(session.client, located)) {
    if (next) rows.push(changeRow(next, object, clock.now()));
    oldest = object;
  }
  if (oldest)
    rows.push([
      oldest.metadata.resourceVersion ?? '',
      versionOf(oldest),
      '',
      '',
      'nothing older is remembered',
    ]);
  if (rows.length === 1)
    throw new ApiError('NotFound', `${nameOf(located)} is nowhere in what is remembered`);
  io.out(printable(formatTable(rows), io));
  return exitCodes.ok;
};

function changeRow(
  { object, revision, edit, next }: Version,
  before: AnyObject | undefined,
  nowMs: number,
): string[] {
  const at = String(edit?.revision ?? object?.metadata.resourceVersion ?? revision);
  const { time, by } = edit ? authorOf(edit) : editorOf(object, before);
  const ago = time === undefined ? '' : age(time, nowMs);
  if (!object) return [at, '', ago, by, 'deleted'];
  if (object.metadata.deletionTimestamp && before && !before.metadata.deletionTimestamp)
    return [at, '', ago, by, 'deletion began'];
  const change = changeText(before, edit ? asMade(object, edit) : object);
  return [at, versionOf(object), ago, by, [change, ...(next ? endOf(object) : [])].join(', ')];
}

interface Editor {
  time?: string | undefined;
  by: string;
}

/** `jane, apply`. */
export function authorOf({ time, user, manager = '' }: Edit): Editor {
  const by = user.startsWith('system:gantry-') ? [clusterItself] : [user, commandOf(manager)];
  return { time, by: by.filter((name) => name !== '').join(', ') };
}

/** From what the object says itself, where the change is not on record. */
function editorOf(object: AnyObject | undefined, before: AnyObject | undefined): Editor {
  if (!object || object.metadata.deletionTimestamp) return { by: '' };
  const { manager = '', time = before ? undefined : object.metadata.creationTimestamp } =
    editOf(object, before) ?? {};
  return { time, by: commandOf(manager) };
}

/** Gantry's own parts. */
const clusterItself = 'the cluster';

function asMade(object: AnyObject, { labels = {}, annotations = {} }: Edit): AnyObject {
  return { ...object, metadata: { ...object.metadata, labels, annotations } };
}

/** Its spec's, which `undo --to` takes. */
function versionOf({ metadata: { generation } }: AnyObject): string {
  return generation === undefined ? '' : `v${generation}`;
}

/** How it went with a version, as its conditions had it last. */
function endOf(object: AnyObject): string[] {
  const { generation } = object.metadata;
  const { conditions = [], observedGeneration } = (object['status'] ?? {}) as {
    conditions?: Condition[];
    observedGeneration?: number;
  };
  // It was replaced before anybody had judged it: they are those of the version before.
  if (observedGeneration && observedGeneration !== generation) return [];
  if (isConditionTrue(conditions, 'Failed')) return ['which failed'];
  if (isConditionTrue(conditions, 'Stalled')) return ['which got stuck'];
  return conditions.some(({ type, status }) => type === 'Ready' && status === 'False')
    ? ['which was not ready in the end']
    : [];
}

/** gantry and kubectl are one manager to the server, so that they can take turns: `apply`, `patch`. */
function commandOf(manager: string): string {
  return manager.replace(/^kubectl-(client-side-)?/, '');
}

/**
 * Who made `after` of `before`: the entry of managedFields that came with it, or else the latest. Gantry's own parts have
 * none: others only lose fields to them.
 */
function editOf(
  after: AnyObject,
  before: AnyObject | undefined,
): Pick<ManagedFieldsEntry, 'manager' | 'time'> | undefined {
  const edits = (object: AnyObject | undefined): ManagedFieldsEntry[] =>
    (object?.metadata.managedFields ?? []).filter(({ subresource }) => subresource !== 'status');
  const idOf = ({ manager, operation, time }: ManagedFieldsEntry): string =>
    JSON.stringify([manager, operation, time]);
  const earlier = new Set(edits(before).map(idOf));
  const byTime = edits(after).sort((left, right) => (right.time ?? '').localeCompare(left.time ?? ''));
  const sizeOf = (entries: readonly ManagedFieldsEntry[]): number => JSON.stringify(entries).length;
  const newest = byTime.find((entry) => !earlier.has(idOf(entry)));
  return newest ?? (sizeOf(byTime) < sizeOf(edits(before)) ? { manager: clusterItself } : byTime[0]);
}

export function changeText(before: AnyObject | undefined, after: AnyObject | undefined): string {
  if (!after) return 'deleted';
  if (!before) return 'created';
  const changes = changesBetween(before, after);
  const more = changes.length > changesShown ? [`and ${changes.length - changesShown} more`] : [];
  return [...changes.slice(0, changesShown).map((change) => changeLine(change)), ...more].join(', ');
}

export interface UndoOptions {
  to?: string;
  toRevision?: string;
}

export const undo: CommandFunction<UndoOptions> = async (context, args, { to, toRevision = to }) => {
  const session = await context.session();
  const objects = await namedObjects(args, session);
  return eachReported(context, objects, async (located) => {
    const done = await undoOne(session.client, located, toRevision);
    context.io.out(printable(`${nameOf(located)} ${done}\n`, context.io));
  });
};

/** Gives what was done. */
async function undoOne(client: Client, located: Located, toRevision: string | undefined): Promise<string> {
  const versions = versionsOf(client, located);
  const next = async (): Promise<Version | undefined> => (await versions.next()).value ?? undefined;
  const now = (await next())?.object;
  if (now?.metadata.deletionTimestamp)
    throw new ApiError('Conflict', `${nameOf(located)} is being deleted: undo that when it is gone`);
  const earlier =
    toRevision === undefined ? await next() : { object: await chosenVersion(client, located, toRevision) };
  if (!earlier) throw new ApiError('NotFound', `no earlier version of ${nameOf(located)} is remembered`);
  if (!earlier.object)
    throw new ApiError('Conflict', `its last change made ${nameOf(located)}: gantry delete takes that back`);
  const isJob = located.resource.kind === Job.kind && located.resource.group === Job.group;
  const wanted = isJob ? await asItRan(client, located, earlier.object) : earlier.object;
  refuseReclaim(located, { now, wanted });
  const { status: _status, metadata, ...content } = wanted;
  const { name, namespace, labels, ownerReferences } = metadata;
  const back = isJob ? await settingsBack(client, wanted) : undefined;
  const annotations = back ? { ...metadata.annotations, ...back.annotations } : metadata.annotations;
  const together = back && back.told.length > 0 ? `, with ${back.told.join(', ')}` : '';
  const { resource } = located;
  if (!now) {
    // Finalizers are left to those who set them: the last version may be one that was on its way out.
    const own = { name, namespace, labels, annotations, ownerReferences };
    await write(client, { verb: 'create', resource, draft: { ...content, metadata: own } }, back);
    return `created again as of revision ${metadata.resourceVersion}${together}`;
  }
  const restored = { ...content, status: now.status, metadata: { ...now.metadata, labels, annotations } };
  await write(client, { verb: 'update', resource, object: restored }, back);
  const change = changeText(now, wanted);
  return change === '' && together === '' ? 'is as it was then' : `changed back: ${change}${together}`;
}

/** An undo does not show what it will change, so it is no request to delete the data of a volume. */
function refuseReclaim(
  located: Located,
  { now, wanted }: { now: AnyObject | undefined; wanted: AnyObject },
): void {
  const { kind, group } = located.resource;
  const deletes = (volume?: AnyObject): boolean =>
    volume?.spec?.['persistentVolumeReclaimPolicy'] === 'Delete';
  if (kind !== PersistentVolume.kind || group !== PersistentVolume.group || !deletes(wanted) || deletes(now))
    return;
  throw new ApiError(
    'Conflict',
    `undo would set the reclaim policy of ${nameOf(located)} to Delete, which deletes its data once it has no claim; set spec.persistentVolumeReclaimPolicy yourself if you want that`,
  );
}

/** Which settings a job has, the cluster writes into it after the person: then the next version is the one that ran. */
async function asItRan(client: Client, located: Located, job: AnyObject): Promise<AnyObject> {
  if (!awaitsSettings(job)) return job;
  const { uid, generation = 0 } = job.metadata;
  for await (const { object } of versionsOf(client, located))
    if (object?.metadata.uid === uid && object?.metadata.generation === generation + 1)
      return differInSettingsAlone(job, object) ? object : job;
  return job;
}

/** With the settings that it had: all or nothing. */
async function write(client: Client, own: Write, back: SettingsBack | undefined): Promise<void> {
  const by = { fieldManager: 'gantry' };
  if (back && back.writes.length > 0) await client.transact([own, ...back.writes], by);
  else if (own.verb === 'create') await client.create(own.resource, own.draft, by);
  else if (own.verb === 'update') await client.update(own.resource, own.object, by);
}

/** `v11`, or a revision. Throws ApiError NotFound, or Expired when it is no longer remembered. */
async function chosenVersion(client: Client, located: Located, text: string): Promise<AnyObject> {
  const [, generation] = /^v(\d+)$/.exec(text) ?? [];
  if (generation === undefined && !/^\d+$/.test(text))
    throw new UsageError(`${text} is no version: want one of 'gantry history', such as v3 or 1234`);
  if (generation === undefined) {
    const exact = await objectAt(client, located, text).catch((error: unknown) => {
      if (!hasReason(error, 'Expired', 'Gone')) throw error;
    });
    if (exact) return exact;
  }
  for await (const { object, edit } of versionsOf(client, located)) {
    const isIt = generation
      ? object?.metadata.generation === Number(generation)
      : edit && edit.revision <= Number(text);
    if (object && isIt) return object;
  }
  throw new ApiError('NotFound', `version ${text} of ${nameOf(located)} is not remembered`);
}

const nameOf = ({ resource, key }: Located): string => shownName(resource, key.name);
