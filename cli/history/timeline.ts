/** `gantry timeline`: what happened between two moments, in the whole cluster or to one object: changes, moves, failures. */
import { isAbout, type JournalEntry } from '../../api/kinds/history/journal-entry.ts';
import type { AnyObject } from '../../api/meta/object-meta.ts';
import { clockText, dayText } from '../../lib/terminal/local-time.ts';
import { printable } from '../../lib/terminal/output.ts';
import { formatTable } from '../../lib/terminal/table.ts';
import { UsageError } from '../../lib/usage-error.ts';
import { journalOf } from '../../operations/history/journal.ts';
import { versionsOf } from '../../operations/history/object-history.ts';
import type { Version } from '../../operations/history/recorded-versions.ts';
import { parseTargets } from '../../operations/objects/target.ts';
import type { CommandFunction } from '../command.ts';
import { exitCodes } from '../output/failure.ts';
import type { Session } from '../session.ts';
import { authorOf, changeText } from './history.ts';
import { parseMoment } from './moment.ts';

export interface TimelineOptions {
  from: string;
  to?: string;
  allNamespaces?: boolean;
  warnings?: boolean;
  limit: string;
}

/** Whose changes are looked up. */
const mostDetailed = 50;

export const timeline: CommandFunction<TimelineOptions> = async (context, args, options) => {
  const { io, clock, signal } = context;
  const session = await context.session();
  const nowMs = clock.now();
  const from = parseMoment(options.from, '--from', nowMs);
  const to = options.to === undefined ? nowMs : parseMoment(options.to, '--to', nowMs);
  if (from > to) throw new UsageError('--from is later than --to');
  const limit = Number(options.limit);
  if (!Number.isInteger(limit) || limit < 1) throw new UsageError('--limit: want a number of lines');
  const isWanted = await selectionOf(args, session);
  const scope = options.allNamespaces || isWanted.isCluster ? {} : { namespace: session.namespace };
  const entries: JournalEntry[] = [];
  const about = isWanted.about === undefined ? {} : { about: isWanted.about };
  for await (const entry of journalOf(session.client, { from, to, ...scope, ...about }, signal))
    if (isWanted.fits(entry) && (!options.warnings || entry.isWarning)) entries.push(entry);
  entries.sort((left, right) => left.time.localeCompare(right.time));
  if (entries.length === 0) io.err('nothing is on record for that time\n');
  const shown = entries.slice(-limit);
  if (shown.length < entries.length)
    io.err(`the last ${shown.length} of ${entries.length}; --limit shows more, a name or --warnings less\n`);
  if (shown.length === 0) return exitCodes.ok;
  const changes = await changesOf(shown, session);
  const isLong = new Date(from).toDateString() !== new Date(nowMs).toDateString();
  const rows = shown.map((entry) => [
    timeText(entry.time, isLong),
    `${entry.kind.toLowerCase()}/${entry.name}`,
    ...(options.allNamespaces ? [entry.namespace ?? ''] : []),
    entry.what,
    changes.get(entry) ?? wordsOf(entry),
  ]);
  const head = ['TIME', 'OBJECT', ...(options.allNamespaces ? ['NAMESPACE'] : []), 'WHAT', 'DETAILS'];
  io.out(printable(formatTable([head, ...rows]), io));
  return exitCodes.ok;
};

interface Selection {
  /** Of no namespace. */
  isCluster: boolean;
  /** Where it is one thing: so the API server says no more than that. */
  about?: string;
  fits: (entry: JournalEntry) => boolean;
}

/** `job/web` has its tasks with it, and `node/n2` what ran there. */
export async function selectionOf(args: readonly string[], { discovery }: Session): Promise<Selection> {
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

/** Who changed what, from the versions on record. */
export async function changesOf(
  entries: readonly JournalEntry[],
  session: Session,
): Promise<Map<JournalEntry, string>> {
  const texts = new Map<JournalEntry, string>();
  const changed = entries.filter(({ user }) => user !== undefined);
  const objects = new Map<string, JournalEntry[]>();
  for (const entry of changed) {
    const id = `${entry.kind}/${entry.namespace ?? ''}/${entry.name}`;
    objects.set(id, [...(objects.get(id) ?? []), entry]);
  }
  for (const group of [...objects.values()].slice(0, mostDetailed)) {
    const [{ kind, namespace, name }] = group as [JournalEntry];
    const resource = await session.discovery.one(kind).catch(() => undefined);
    if (!resource) continue;
    const located = { resource, key: { name, ...(namespace === undefined ? {} : { namespace }) } };
    let after: Version | undefined;
    for await (const version of versionsOf(session.client, located)) {
      const edit = after?.edit;
      const entry =
        // Versions come newest first; of those of one second, so do their entries.
        edit && group.findLast((one) => one.time === edit.time && one.user === edit.user && !texts.has(one));
      if (edit && entry)
        texts.set(entry, [changeBetween(version.object, after?.object), authorOf(edit).by].join('  by '));
      after = version;
    }
  }
  return texts;
}

function changeBetween(before: AnyObject | undefined, after: AnyObject | undefined): string {
  const isEnding = before && !before.metadata.deletionTimestamp && after?.metadata.deletionTimestamp;
  return isEnding ? 'deletion began' : changeText(before, after);
}

export function wordsOf({ message = '', node, user, program }: JournalEntry): string {
  const by = [user, program].filter(Boolean).join(', ');
  const isSaid = message.split(/[\s,:]+/).includes(node ?? '');
  return [message, !isSaid && node && `on ${node}`, by && `by ${by}`].filter(Boolean).join('  ');
}

function timeText(time: string, isLong: boolean): string {
  const date = new Date(time);
  return isLong ? `${dayText(date)} ${clockText(date)}` : clockText(date);
}
