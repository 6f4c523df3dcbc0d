/**
 * `gantry history` lists the changes to an object with their time and author. `gantry undo` reverts the last
 * change.
 */

import { ApiError } from '../../api/meta/api-error.ts';
import { type Condition, isConditionTrue } from '../../api/meta/conditions.ts';
import type { AnyObject, ManagedFieldsEntry } from '../../api/meta/object-meta.ts';
import { age } from '../../lib/terminal/age.ts';
import { printable } from '../../lib/terminal/output.ts';
import { formatTable } from '../../lib/terminal/table.ts';
import { UsageError } from '../../lib/usage-error.ts';
import {
  authorOf,
  changeText,
  clusterItself,
  commandOf,
  type Editor,
} from '../../operations/history/change-summary.ts';
import { versionsOf } from '../../operations/history/object-history.ts';
import type { Edit, Version } from '../../operations/history/recorded-versions.ts';
import { undoChange, undoMessage } from '../../operations/history/undo.ts';
import { type Located, namedObjects } from '../../operations/objects/object-source.ts';
import { shownName } from '../../operations/objects/resource-names.ts';
import type { CommandFunction } from '../command.ts';
import { eachReported, exitCodes } from '../output/failure.ts';

export const history: CommandFunction = async (context, args) => {
  const { io, clock } = context;
  const session = await context.session();
  const objects = await namedObjects(args, session);
  const [located] = objects;
  if (!located || objects.length > 1) throw new UsageError('specify exactly one object');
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
      'no older history is retained',
    ]);
  if (rows.length === 1) throw new ApiError('NotFound', `no history found for ${nameOf(located)}`);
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
    return [at, '', ago, by, 'deletion started'];
  const change = changeText(before, edit ? asMade(object, edit) : object);
  return [at, versionOf(object), ago, by, [change, ...(next ? outcomeNotes(object) : [])].join(', ')];
}

/**
 * Derives the author and time of a change from the object's managedFields. Used for changes whose author is
 * not in the API server's version history.
 */
function editorOf(object: AnyObject | undefined, before: AnyObject | undefined): Editor {
  if (!object || object.metadata.deletionTimestamp) return { by: '' };
  const { manager = '', time = before ? undefined : object.metadata.creationTimestamp } =
    editOf(object, before) ?? {};
  return { time, by: commandOf(manager) };
}

function asMade(object: AnyObject, { labels = {}, annotations = {} }: Edit): AnyObject {
  return { ...object, metadata: { ...object.metadata, labels, annotations } };
}

/**
 * Formats `metadata.generation` as the label that `gantry history` shows and `gantry undo --to` accepts. For
 * example, generation 3 becomes `v3`.
 */
function versionOf({ metadata: { generation } }: AnyObject): string {
  return generation === undefined ? '' : `v${generation}`;
}

/**
 * Returns a note that says how the rollout of this version of the object ended, for example that it failed.
 * The note is based on the last status conditions of that version.
 */
function outcomeNotes(object: AnyObject): string[] {
  const { generation } = object.metadata;
  const { conditions = [], observedGeneration } = (object['status'] ?? {}) as {
    conditions?: Condition[];
    observedGeneration?: number;
  };
  // In this version of the object, the status describes an earlier generation. The object was changed again
  // before its controller observed this generation, so there is no rollout outcome to report.
  if (observedGeneration && observedGeneration !== generation) return [];
  if (isConditionTrue(conditions, 'Failed')) return ['which failed'];
  if (isConditionTrue(conditions, 'Stalled')) return ['which stalled'];
  return conditions.some(({ type, status }) => type === 'Ready' && status === 'False')
    ? ['which was not ready when the next change was made']
    : [];
}

/**
 * Infers who made a change to an object. It compares `metadata.managedFields`, which has an entry for each
 * client that wrote the object, before and after the change:
 * - If an entry is new or has a new timestamp, its client made the change. If there are several, the latest
 *   wins.
 * - Otherwise, if managedFields shrank, the author is "the cluster". Gantry's own components get no entry.
 *   When one of them overwrites a value, the only trace is that the previous writer's entry stops listing
 *   that value.
 * - Otherwise, the client with the latest entry is the best guess.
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

export interface UndoOptions {
  to?: string;
  toRevision?: string;
  dryRun?: boolean;
}

export const undo: CommandFunction<UndoOptions> = async (context, args, { to, toRevision = to, dryRun }) => {
  const session = await context.session();
  const objects = await namedObjects(args, session);
  return eachReported(context, objects, async (located) => {
    const result = await undoChange(session.client, located, { toRevision, dryRun });
    context.io.out(printable(`${undoMessage(located, result, dryRun ? ' (dry run)' : '')}\n`, context.io));
  });
};

const nameOf = ({ resource, key }: Located): string => shownName(resource, key.name);
