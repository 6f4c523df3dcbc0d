/**
 * Queries the journal, which is the API server's log of changes and task events. A query selects a time
 * period, and covers either the whole cluster or specific objects.
 */
import { from, lastValueFrom, mergeMap, toArray } from 'rxjs';
import { isAbout, isNotable, type JournalEntry } from '../../api/kinds/history/journal-entry.ts';
import { undefinedIf, undefinedIfNotFound } from '../../api/meta/api-error.ts';
import type { AnyObject } from '../../api/meta/object-meta.ts';
import type { ClusterAccess } from '../objects/cluster-access.ts';
import { parseTargets } from '../objects/target.ts';
import { authorOf, changeText } from './change-summary.ts';
import { journalOf } from './journal.ts';
import { recordedVersions, type Version } from './recorded-versions.ts';

export interface TimelineQuery {
  /**
   * The objects whose timeline to return, written as on the command line, such as `job/web`. An empty list
   * selects all objects.
   */
  targets: readonly string[];
  /**
   * The namespace to query, or undefined for all namespaces. Ignored if `targets` includes a cluster-scoped
   * object, such as a node.
   */
  namespace: string | undefined;
  /** The start of the period, in milliseconds since the Unix epoch. */
  from: number;
  to?: number;
  /** Restricts the result to warnings, or to `notable` entries (everything except routine task events). */
  only?: 'warnings' | 'notable' | undefined;
  /** The maximum number of entries to return. If more match, the most recent ones are returned. */
  limit: number;
}

export interface Timeline {
  /**
   * The entries of the API server's change log (the journal) that match the query, oldest first. An entry's
   * `details` field says what changed and who changed it. If that is unknown, `details` repeats the entry's
   * message.
   */
  entries: (JournalEntry & { details: string })[];
  /** The number of matching entries before the limit was applied. */
  total: number;
}

/**
 * The maximum number of objects for which the timeline fetches the details of each change. The number is
 * limited because each object costs extra API requests.
 */
const mostDetailed = 50;
const concurrentReads = 6;

export async function queryTimeline(
  access: ClusterAccess,
  { targets, namespace, only, limit, ...period }: TimelineQuery,
  signal?: AbortSignal,
): Promise<Timeline> {
  const { isCluster, fits, about } = await selectionOf(targets, access);
  const query = {
    ...period,
    ...(isCluster || namespace === undefined ? {} : { namespace }),
    ...(about === undefined ? {} : { about }),
    ...(only === 'notable' ? { notable: true } : {}),
  };
  const passes = (entry: JournalEntry): boolean =>
    only === undefined || (only === 'notable' ? isNotable(entry) : Boolean(entry.isWarning));
  const matching: JournalEntry[] = [];
  for await (const entry of journalOf(access.client, query, signal))
    if (fits(entry) && passes(entry)) matching.push(entry);
  const latest = matching.sort((left, right) => left.time.localeCompare(right.time)).slice(-limit);
  const changes = await changesOf(latest, access);
  return {
    entries: latest.map((entry) => ({ ...entry, details: changes.get(entry) ?? entryDetails(entry) })),
    total: matching.length,
  };
}

interface Selection {
  /**
   * Whether the user asked about any cluster-scoped object, such as a node. If so, the history request must
   * not be limited to one namespace.
   */
  isCluster: boolean;
  /**
   * Asks the API server to return only the history entries about this object. Set only if the query names
   * exactly one object, because the server cannot filter by several.
   */
  about?: string;
  fits: (entry: JournalEntry) => boolean;
}

/**
 * Builds a filter that selects the journal entries (recorded changes and events) about the given objects.
 * `job/web` also selects the entries about the job's tasks. `node/n2` also selects those about the tasks that
 * ran on the node.
 */
async function selectionOf(args: readonly string[], { discovery }: ClusterAccess): Promise<Selection> {
  if (args.length === 0) return { isCluster: false, fits: () => true };
  const targets = await parseTargets(args, discovery);
  const tests = targets.map(
    ({ resource: { kind }, names: wanted }) =>
      (entry: JournalEntry): boolean =>
        wanted.length === 0 ? entry.kind === kind : wanted.some((name) => isAbout(entry, { kind, name })),
  );
  const [
    {
      resource,
      names: [name = '', ...others],
    } = { resource: undefined, names: [] },
    ...rest
  ] = targets;
  const isOne = resource && name !== '' && others.length + rest.length === 0;
  return {
    ...(isOne ? { about: `${resource.kind}/${name}` } : {}),
    isCluster: targets.some(({ resource }) => !resource.namespaced),
    fits: (entry) => tests.some((test) => test(entry)),
  };
}

/**
 * Describes the writes to the most recently changed objects, from their version history. An object that was only
 * created or deleted costs no request, because its journal entries say everything.
 */
async function changesOf(
  entries: readonly JournalEntry[],
  access: ClusterAccess,
): Promise<Map<JournalEntry, string>> {
  const texts = new Map<JournalEntry, string>();
  const newestFirst = entries.filter(({ user }) => user !== undefined).reverse();
  const objects = Map.groupBy(
    newestFirst,
    ({ kind, namespace = '', name }) => `${kind}/${namespace}/${name}`,
  );
  const describe = async (group: JournalEntry[]): Promise<void> => {
    const [{ kind, namespace, name }] = group as [JournalEntry];
    const resource = await access.discovery.one(kind).catch(undefinedIfNotFound);
    if (!resource) return;
    const located = { resource, key: { name, ...(namespace === undefined ? {} : { namespace }) } };
    let after: Version | undefined;
    // A user may read the timeline without being allowed to read every object in it.
    const versions = await recordedVersions(access.client, located).catch(undefinedIf('Forbidden'));
    for (const version of versions ?? []) {
      const edit = after?.edit;
      const entry =
        // Find the journal entry for this version of the object, by timestamp and user. Several entries may
        // match. Versions are read newest first, so take the newest entry that has not been matched to a
        // version yet.
        edit && group.find((one) => one.time === edit.time && one.user === edit.user && !texts.has(one));
      if (edit && entry)
        texts.set(entry, [changeBetween(version.object, after?.object), authorOf(edit).by].join('  by '));
      after = version;
    }
  };
  const groups = [...objects.values()]
    .filter((group) => group.some(({ what }) => what === 'Changed'))
    .slice(0, mostDetailed);
  await lastValueFrom(from(groups).pipe(mergeMap(describe, concurrentReads), toArray()));
  return texts;
}

function changeBetween(before: AnyObject | undefined, after: AnyObject | undefined): string {
  const isEnding = before && !before.metadata.deletionTimestamp && after?.metadata.deletionTimestamp;
  return isEnding ? 'deletion began' : changeText(before, after);
}

function entryDetails({ message = '', node, user, program, what, time }: JournalEntry): string {
  if (user !== undefined && (what === 'Created' || what === 'Deleted'))
    return `${what.toLowerCase()}  by ${authorOf({ time, user, manager: program }).by}`;
  const by = [user, program].filter(Boolean).join(', ');
  const mentionsNode = message.split(/[\s,:]+/).includes(node ?? '');
  return [message, !mentionsNode && node && `on ${node}`, by && `by ${by}`].filter(Boolean).join('  ');
}
