/** `gantry diff`: shows what applying manifests would change, or what has changed since a past time. */
import { ApiError, undefinedIfNotFound } from '../../api/meta/api-error.ts';
import { type AnyObject, keyOf } from '../../api/meta/object-meta.ts';
import { lineDiff } from '../../lib/terminal/line-diff.ts';
import { printable } from '../../lib/terminal/output.ts';
import { UsageError } from '../../lib/usage-error.ts';
import { applyManager } from '../../operations/apply/apply-objects.ts';
import { JobOrder } from '../../operations/apply/job-order.ts';
import { desiredObjects } from '../../operations/apply/manifest-objects.ts';
import { ServerDryRun } from '../../operations/apply/server-dry-run.ts';
import { journalOf } from '../../operations/history/journal.ts';
import type { ApiResource } from '../../operations/objects/discovery.ts';
import { type Change, changeLine, changesBetween } from '../../operations/objects/object-changes.ts';
import { fetchObjects } from '../../operations/objects/object-source.ts';
import { shownName } from '../../operations/objects/resource-names.ts';
import { parseTargets, type Target } from '../../operations/objects/target.ts';
import type { CommandContext, CommandFunction } from '../command.ts';
import { parsePastTime } from '../history/parse-time.ts';
import { pastRevision } from '../history/past-revision.ts';
import { writeParameters } from '../manifests/dry-run.ts';
import { manifestClient } from '../manifests/manifest-client.ts';
import type { FileOptions } from '../manifests/manifest-files.ts';
import { readManifests } from '../manifests/source-manifests.ts';
import { exitCodes, reportFailure } from '../output/failure.ts';
import type { GlobalOptions, Session } from '../session.ts';

export interface DiffOptions extends FileOptions {
  from?: string;
  to?: string;
  allNamespaces?: boolean;
}

const longestValue = 2000;

/**
 * Runs `gantry diff`. The exit code is the same as for `kubectl diff`: 0 if there are no differences, 1 if
 * there are differences, and 2 on error.
 */
export const diff: CommandFunction<DiffOptions> = async (context, args, options) => {
  const { filename, from, to } = options;
  if (filename !== undefined && (args.length > 0 || from !== undefined || to !== undefined))
    throw new UsageError(
      '-f compares manifests with the live objects and cannot be combined with names, --from or --to',
    );
  if (filename === undefined && from === undefined)
    throw new UsageError(
      "specify what to compare: manifests (-f FILE), or objects and a past time (such as 'gantry diff jobs --from 5m')",
    );
  try {
    const session = await context.session();
    const differs =
      from === undefined
        ? await diffManifests(context, session, options)
        : await diffPast(context, session, { ...options, args, from });
    return differs ? exitCodes.failed : exitCodes.ok;
  } catch (error) {
    reportFailure(error, context.io);
    return exitCodes.usage;
  }
};

/**
 * Compares manifests with the live objects using a server-side dry run, which shows exactly what would be
 * stored.
 */
async function diffManifests(
  context: CommandContext,
  session: Session,
  options: FileOptions & GlobalOptions,
): Promise<boolean> {
  const wanted = await desiredObjects(await readManifests(context, options), session, options);
  const parameters = writeParameters({ dryRun: 'server' }, applyManager);
  const dryRun = new ServerDryRun(manifestClient(session, wanted, context.io), {
    parameters,
    clientDryRun: false,
  });
  let differs = false;
  for (const one of new JobOrder(wanted).objects) {
    const { resource } = one;
    const { verb, before, object: after, warning, unvalidatedFor } = await dryRun.apply(one);
    // Objects in a new namespace or of a new kind are ordinary in a diff, and need no warning.
    if (unvalidatedFor === 'template')
      context.io.err(`Warning: ${shownName(resource, after.metadata.name)}: ${warning}\n`);
    differs = printDifferences(context, session, { resource, before, after }) || differs;
    if (verb !== 'replaced') continue;
    context.io.out(`${shownName(resource, after.metadata.name)} would be replaced and run again\n`);
    differs = true;
  }
  return differs;
}

interface PastQuery extends DiffOptions {
  args: readonly string[];
  from: string;
}

async function diffPast(
  context: CommandContext,
  session: Session,
  { args, from, to, allNamespaces = false }: PastQuery,
): Promise<boolean> {
  const resolveRevision = (text: string, flag: string): Promise<string> =>
    pastRevision(text, flag, { client: session.client, clock: context.clock });
  const then = await resolveRevision(from, '--from');
  const later = to === undefined ? undefined : await resolveRevision(to, '--to');
  const revisions = [then, later];
  let differs = false;
  if (args.length === 0) {
    for (const { resource, keys } of await changedObjects(context, session, { from, to, allNamespaces }))
      for (const compared of await objectsAt(session, { resource, names: [], allNamespaces, revisions }))
        if (keys.has(keyOf((compared.after ?? compared.before)!)))
          differs = printDifferences(context, session, compared) || differs;
    return differs;
  }
  for (const target of await parseTargets(args, session.discovery))
    for (const compared of await objectsAt(session, { ...target, allNamespaces, revisions }))
      differs = printDifferences(context, session, compared) || differs;
  return differs;
}

/**
 * Returns the objects of any kind that changed in the time range, according to the journal (the API server's
 * change log). Omits objects created by system components.
 */
async function changedObjects(
  { clock, signal }: CommandContext,
  session: Session,
  { from, to, allNamespaces }: Pick<PastQuery, 'from' | 'to' | 'allNamespaces'>,
): Promise<{ resource: ApiResource; keys: Set<string> }[]> {
  if (/^\d+$/.test(from))
    throw new UsageError(
      'when --from is a revision, specify the resources to compare: a type (jobs) or TYPE/NAME',
    );
  const nowMs = clock.now();
  const query = {
    from: parsePastTime(from, '--from', nowMs),
    ...(to === undefined || /^\d+$/.test(to) ? {} : { to: parsePastTime(to, '--to', nowMs) }),
    ...(allNamespaces ? {} : { namespace: session.namespace }),
  };
  const changed = new Map<string, Set<string>>();
  const own = new Set<string>();
  for await (const { kind, namespace, name, user, what } of journalOf(session.client, query, signal)) {
    if (user === undefined) continue;
    const key = keyOf({ metadata: { name, ...(namespace === undefined ? {} : { namespace }) } });
    if (what === 'Created' && user.startsWith('system:')) own.add(`${kind} ${key}`);
    if (!own.has(`${kind} ${key}`)) changed.set(kind, (changed.get(kind) ?? new Set()).add(key));
  }
  const found = await Promise.all(
    [...changed].map(async ([kind, keys]) => {
      const resource = await session.discovery.one(kind).catch(undefinedIfNotFound);
      return resource ? [{ resource, keys }] : [];
    }),
  );
  return found.flat();
}

interface RevisionRangeQuery extends Target {
  allNamespaces: boolean;
  /** The two revisions to compare. An undefined entry stands for the current state. */
  revisions: (string | undefined)[];
}

/**
 * Returns the objects that existed at one or both of the two revisions being compared. Throws ApiError
 * NotFound if the user named an object that did not exist at either revision.
 */
async function objectsAt(
  session: Session,
  { resource, names, allNamespaces, revisions }: RevisionRangeQuery,
): Promise<Compared[]> {
  const scope = resource.namespaced && !allNamespaces ? { namespace: session.namespace } : {};
  const [before, after] = await Promise.all(
    revisions.map(async (at) => {
      const fetched = await fetchObjects(session, { resource, ...scope, at });
      return new Map(fetched.map(({ object }) => [keyOf(object), object]));
    }),
  );
  const all = [...new Map([...before!, ...after!])];
  const missing = names.find((name) => !all.some(([, { metadata }]) => metadata.name === name));
  if (missing !== undefined)
    throw new ApiError(
      'NotFound',
      `${shownName(resource, missing)} existed neither at the --from time nor at the --to time (default: now)`,
    );
  return all
    .filter(([, { metadata }]) => names.length === 0 || names.includes(metadata.name))
    .map(([key]) => ({ resource, before: before!.get(key), after: after!.get(key) }));
}

interface Compared {
  resource: ApiResource;
  /** The object before the change. Undefined if the object did not exist. */
  before: AnyObject | undefined;
  after: AnyObject | undefined;
}

/** Prints the differences between two versions of an object, and returns whether there are any. */
function printDifferences(
  { io }: CommandContext,
  session: Session,
  { resource, before, after }: Compared,
): boolean {
  const { name, namespace = session.namespace } = (after ?? before)!.metadata;
  const where = namespace === session.namespace ? '' : ` in namespace ${namespace}`;
  const shown = `${shownName(resource, name)}${where}`;
  if (!before || !after) {
    io.out(printable(`${shown} ${before ? 'deleted' : 'created'}\n`, io));
    return true;
  }
  const changes = changesBetween(before, after);
  if (changes.length === 0) return false;
  io.out(printable([shown, ...changes.flatMap(changeLines), ''].join('\n'), io));
  return true;
}

/** Formats a changed field. Multi-line strings are diffed line by line. */
function changeLines(change: Change): string[] {
  const { path, before = '', after = '' } = change;
  const isText = typeof before === 'string' && typeof after === 'string' && /\n/.test(before + after);
  if (!isText) return [`  ${changeLine(change, longestValue)}`];
  return [`  ${path}:`, ...lineDiff(before, after).map((line) => `    ${line}`)];
}
