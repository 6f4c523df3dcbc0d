/**
 * Restores an earlier version of an object. For a job, the ConfigMaps and Secrets that it used at the time
 * are restored too.
 */

import { ApiError, undefinedIf } from '../../api/meta/api-error.ts';
import type { AnyObject } from '../../api/meta/object-meta.ts';
import type { Client, Write, WriteParameters } from '../../client/client.ts';
import { checkRewind, storeProtections } from '../../client/rewind-check.ts';
import { sameJson } from '../../lib/json.ts';
import { UsageError } from '../../lib/usage-error.ts';
import {
  awaitsSettings,
  differInSettingsAlone,
  planSettingsRestore,
  type SettingsRestore,
} from '../jobs/job-settings.ts';
import { isJob } from '../jobs/rollout.ts';
import { retryOnConflict } from '../objects/conflict-retry.ts';
import type { Located } from '../objects/object-source.ts';
import { shownName } from '../objects/resource-names.ts';
import { changeText } from './change-summary.ts';
import { endingVolumeNotes } from './ephemeral-data.ts';
import { objectAt, versionsOf } from './object-history.ts';
import type { Version } from './recorded-versions.ts';
import { recreationNotes, undoneMetadata } from './undo-effects.ts';

export interface UndoRequest {
  /** A version number (`v3`) or a store revision (`1234`). By default, the last change is undone. */
  toRevision?: string | undefined;
  /** If true, the API server only validates the undo, and nothing changes. */
  dryRun?: boolean | undefined;
}

export type UndoResult = {
  /** Describes each ConfigMap and Secret that was restored along with a job. */
  settings: readonly string[];
  /** What the undo means for volumes and backups. */
  notes: readonly string[];
} & (
  | { outcome: 'recreated'; revision: string | undefined }
  /** The existing object was updated. `change` summarizes the changed fields, and is empty if there are none. */
  | { outcome: 'updated'; change: string }
);

/**
 * Restores an object to an earlier version. Throws ApiError Conflict if that would lose data (see the data guards), or if
 * another client changes the object's desired state in the meantime.
 */
export async function undoChange(
  client: Client,
  located: Located,
  { toRevision, dryRun = false }: UndoRequest = {},
): Promise<UndoResult> {
  const { now: seen, wanted } = await chooseVersions(client, located, toRevision);
  const plan = async () => {
    const now = seen && (await readAgain(client, located, seen));
    const change = { now, wanted };
    const { refusal, amended = wanted, protections, notes } = await checkRewind(client, change);
    if (refusal)
      throw new ApiError(
        'Conflict',
        `cannot ${now ? 'revert' : 'bring back'} ${nameOf(located)}, because ${refusal}`,
      );
    notes.push(...(await endingVolumeNotes(client, change)), ...recreationNotes(change));
    const back = isJob(located) ? await planSettingsRestore(client, wanted) : undefined;
    return { now, back, amended, protections, notes };
  };
  return retryOnConflict(plan, async ({ now, back, amended, protections, notes }): Promise<UndoResult> => {
    const own = ownWrite(located, { now, wanted: amended }, back);
    // Do a dry run before patching claims and backups, so that an undo that the API server refuses changes nothing.
    if (dryRun || protections.length > 0) await write(client, [own, ...(back?.writes ?? [])], true);
    if (!dryRun) {
      await storeProtections(client, protections);
      await write(client, [own, ...(back?.writes ?? [])], false);
    }
    const common = { settings: back?.descriptions ?? [], notes };
    return now
      ? { outcome: 'updated', change: changeText(now, wanted), ...common }
      : { outcome: 'recreated', revision: wanted.metadata.resourceVersion, ...common };
  });
}

/** Returns the object with its current status and metadata. Throws ApiError Conflict if a user has changed it. */
async function readAgain(client: Client, located: Located, seen: AnyObject): Promise<AnyObject> {
  const now: AnyObject = await client.get(located.resource, located.key);
  const desiredState = ({ metadata, status: _status, ...content }: AnyObject) => ({
    ...content,
    uid: metadata.uid,
    isDeleted: Boolean(metadata.deletionTimestamp),
  });
  const isCompletedByController = isJob(located) && awaitsSettings(seen) && differInSettingsAlone(seen, now);
  if (isCompletedByController || sameJson(desiredState(seen), desiredState(now))) return now;
  throw new ApiError(
    'Conflict',
    `${nameOf(located)} was changed during the undo, and was not reverted; check 'gantry history ${nameOf(located)}' and try again`,
  );
}

/** Returns the object, unless it was deleted, and the version to restore. */
async function chooseVersions(
  client: Client,
  located: Located,
  toRevision: string | undefined,
): Promise<{ now: AnyObject | undefined; wanted: AnyObject }> {
  const versions = versionsOf(client, located);
  const next = async (): Promise<Version | undefined> => (await versions.next()).value ?? undefined;
  const now = (await next())?.object;
  if (now?.metadata.deletionTimestamp)
    throw new ApiError(
      'Conflict',
      `${nameOf(located)} is being deleted; wait for the deletion to finish, then run undo again`,
    );
  const earlier =
    toRevision === undefined ? await next() : { object: await chosenVersion(client, located, toRevision) };
  if (!earlier) throw new ApiError('NotFound', `no earlier version of ${nameOf(located)} is recorded`);
  if (!earlier.object && !now)
    throw new ApiError(
      'NotFound',
      `${nameOf(located)} does not exist, and its history has no version to bring back; a backup file may have it`,
    );
  if (!earlier.object)
    throw new ApiError(
      'Conflict',
      `the last change created ${nameOf(located)}; use 'gantry delete' to undo that`,
    );
  const wanted = isJob(located) ? await asItRan(client, located, earlier.object) : earlier.object;
  return { now, wanted };
}

function ownWrite(
  located: Located,
  { now, wanted }: { now: AnyObject | undefined; wanted: AnyObject },
  back: SettingsRestore | undefined,
): Write {
  const { resource } = located;
  const { status: _status, metadata, ...content } = wanted;
  const { name, namespace, ownerReferences } = metadata;
  const { labels, annotations: base } = undoneMetadata({ now, wanted });
  const annotations = back ? { ...base, ...back.annotations } : base;
  if (now) {
    const object = { ...content, status: now.status, metadata: { ...now.metadata, labels, annotations } };
    return { verb: 'update', resource, object };
  }
  // Do not restore finalizers, because the saved version may date from when the object was being deleted.
  // Controllers add their finalizers again.
  const draft = { ...content, metadata: { name, namespace, labels, annotations, ownerReferences } };
  return { verb: 'create', resource, draft };
}

/** Formats the result. `suffix` is appended to the first line, and each note gets a line of its own. */
export function undoMessage(located: Located, result: UndoResult, suffix = ''): string {
  return [outcomeText(located, result) + suffix, ...result.notes].join('\n  ');
}

function outcomeText(located: Located, result: UndoResult): string {
  const name = nameOf(located);
  const together = result.settings.length > 0 ? `, with ${result.settings.join(', ')}` : '';
  if (result.outcome === 'recreated') return `${name} recreated from revision ${result.revision}${together}`;
  if (result.change === '' && together === '')
    return `${name} already matches the version to restore; nothing was changed`;
  return `${name} reverted: ${result.change}${together}`;
}

/**
 * Returns the version of the job to roll back to, including the ConfigMap and Secret revisions that its tasks
 * used.
 *
 * A user's edit may lack those revisions, because the job controller adds them to the template in a follow-up
 * edit. For example, the user writes generation 4, and the controller completes it as generation 5. Given
 * generation 4, this function returns generation 5. If there was no such follow-up edit, it returns `job`
 * unchanged.
 */
async function asItRan(client: Client, located: Located, job: AnyObject): Promise<AnyObject> {
  if (!awaitsSettings(job)) return job;
  const { uid, generation = 0 } = job.metadata;
  for await (const { object } of versionsOf(client, located))
    if (object?.metadata.uid === uid && object?.metadata.generation === generation + 1)
      return differInSettingsAlone(job, object) ? object : job;
  return job;
}

/**
 * Writes an object's earlier version back to the API server. Any ConfigMaps and Secrets that are rolled back
 * with it are written in the same transaction.
 */
async function write(client: Client, [own, ...others]: [Write, ...Write[]], dryRun: boolean): Promise<void> {
  const by: WriteParameters = { fieldManager: 'gantry', ...(dryRun && { dryRun }) };
  if (others.length > 0) await client.transact([own, ...others], by);
  else if (own.verb === 'create') await client.create(own.resource, own.draft, by);
  else if (own.verb === 'update') await client.update(own.resource, own.object, by);
}

/**
 * Returns the past state of the object that the user chose from `gantry history`. `text` is either `v` and a
 * `metadata.generation`, such as `v11`, or a store revision, such as `1234`. Throws ApiError NotFound if the
 * history no longer has that state.
 */
async function chosenVersion(client: Client, located: Located, text: string): Promise<AnyObject> {
  const [, generation] = /^v(\d+)$/.exec(text) ?? [];
  if (generation === undefined && !/^\d+$/.test(text))
    throw new UsageError(
      `${text} is not a valid version; run 'gantry history' and use a value from its VERSION column, such as v3, or its REVISION column, such as 1234`,
    );
  if (generation === undefined) {
    const exact = await objectAt(client, located, text).catch(undefinedIf('Expired', 'Gone'));
    if (exact) return exact;
  }
  for await (const { object, edit } of versionsOf(client, located)) {
    const isIt = generation
      ? object?.metadata.generation === Number(generation)
      : edit && edit.revision <= Number(text);
    if (object && isIt) return object;
  }
  throw new ApiError('NotFound', `version ${text} of ${nameOf(located)} was not found in its history`);
}

const nameOf = ({ resource, key }: Located): string => shownName(resource, key.name);
