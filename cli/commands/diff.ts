/** `gantry diff`: what applying manifests would change, or what has changed since a moment of the past. */
import { Namespace } from '../../api/kinds/resources.ts';
import { ApiError } from '../../api/meta/api-error.ts';
import { type AnyObject, keyOf } from '../../api/meta/object-meta.ts';
import { lineDiff } from '../../lib/terminal/line-diff.ts';
import { printable } from '../../lib/terminal/output.ts';
import { UsageError } from '../../lib/usage-error.ts';
import { applyManager, applyTogether } from '../../operations/apply/apply-objects.ts';
import { placedError, wantedObjects } from '../../operations/apply/manifest-objects.ts';
import { journalOf } from '../../operations/history/journal.ts';
import type { ApiResource } from '../../operations/objects/discovery.ts';
import { type Change, changeLine, changesBetween } from '../../operations/objects/object-changes.ts';
import { fetchObjects } from '../../operations/objects/object-source.ts';
import { shownName } from '../../operations/objects/resource-names.ts';
import { parseTargets, type Target } from '../../operations/objects/target.ts';
import type { CommandContext, CommandFunction } from '../command.ts';
import { parseMoment } from '../history/moment.ts';
import { pastRevision } from '../history/past-revision.ts';
import { writeParameters } from '../manifests/dry-run.ts';
import { type FileOptions, readManifests } from '../manifests/manifest-files.ts';
import { exitCodes, reportFailure } from '../output/failure.ts';
import type { GlobalOptions, Session } from '../session.ts';

export interface DiffOptions extends FileOptions {
  from?: string;
  to?: string;
  allNamespaces?: boolean;
}

const longestValue = 2000;

/** As kubectl's: 0 nothing differs, 1 something does, 2 it cannot be told. */
export const diff: CommandFunction<DiffOptions> = async (context, args, options) => {
  const { filename, from, to } = options;
  if (filename !== undefined && (args.length > 0 || from !== undefined || to !== undefined))
    throw new UsageError(
      'manifests (-f) are compared with what is there now: leave out names, --from and --to',
    );
  if (filename === undefined && from === undefined)
    throw new UsageError(
      'say what to compare: manifests (-f FILE), or objects with the past (jobs --from 5m)',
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

/** By the server's own word, which is what would be stored. */
async function diffManifests(
  context: CommandContext,
  session: Session,
  options: FileOptions & GlobalOptions,
): Promise<boolean> {
  const wanted = await wantedObjects(await readManifests(context, options), session, options);
  const parameters = writeParameters({ dryRun: 'server' }, applyManager);
  const newNamespaces = new Set<string>();
  let differs = false;
  for (const one of wanted) {
    const { resource, object } = one;
    // The server cannot try what needs a kind or a namespace that only these manifests bring.
    const pretend = resource.verbs.length === 0 || newNamespaces.has(object.metadata.namespace ?? '');
    const settings = { parameters, pretend };
    const [applied] = await applyTogether(session.client, [one], settings).catch((error: unknown) => {
      throw placedError(error, one);
    });
    if (!applied) continue;
    const { before, object: after } = applied;
    if (!before && resource.kind === Namespace.kind) newNamespaces.add(after.metadata.name);
    differs = tell(context, session, { resource, before, after }) || differs;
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
  const moment = (text: string, flag: string): Promise<string> =>
    pastRevision(text, flag, { client: session.client, clock: context.clock });
  const then = await moment(from, '--from');
  const later = to === undefined ? undefined : await moment(to, '--to');
  const moments = [then, later];
  let differs = false;
  if (args.length === 0) {
    for (const { resource, keys } of await changedObjects(context, session, { from, to, allNamespaces }))
      for (const compared of await objectsAt(session, { resource, names: [], allNamespaces, moments }))
        if (keys.has(keyOf((compared.after ?? compared.before)!)))
          differs = tell(context, session, compared) || differs;
    return differs;
  }
  for (const target of await parseTargets(args, session.discovery))
    for (const compared of await objectsAt(session, { ...target, allNamespaces, moments }))
      differs = tell(context, session, compared) || differs;
  return differs;
}

/** Of all kinds, by what the journal has on them; without those that the cluster makes for itself. */
async function changedObjects(
  { clock, signal }: CommandContext,
  session: Session,
  { from, to, allNamespaces }: Pick<PastQuery, 'from' | 'to' | 'allNamespaces'>,
): Promise<{ resource: ApiResource; keys: Set<string> }[]> {
  if (/^\d+$/.test(from))
    throw new UsageError('say which resources changed since that revision: a type (jobs), or TYPE/NAME');
  const nowMs = clock.now();
  const query = {
    from: parseMoment(from, '--from', nowMs),
    ...(to === undefined || /^\d+$/.test(to) ? {} : { to: parseMoment(to, '--to', nowMs) }),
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
      const resource = await session.discovery.one(kind).catch(() => undefined);
      return resource ? [{ resource, keys }] : [];
    }),
  );
  return found.flat();
}

interface TwoMoments extends Target {
  allNamespaces: boolean;
  /** Two revisions; undefined is now. */
  moments: (string | undefined)[];
}

/** What there was at either moment. Throws ApiError NotFound for a name that was there at neither. */
async function objectsAt(
  session: Session,
  { resource, names, allNamespaces, moments }: TwoMoments,
): Promise<Compared[]> {
  const scope = resource.namespaced && !allNamespaces ? { namespace: session.namespace } : {};
  const [before, after] = await Promise.all(
    moments.map(async (at) => {
      const fetched = await fetchObjects(session, { resource, ...scope, at });
      return new Map(fetched.map(({ object }) => [keyOf(object), object]));
    }),
  );
  const all = [...new Map([...before!, ...after!])];
  const missing = names.find((name) => !all.some(([, { metadata }]) => metadata.name === name));
  if (missing !== undefined)
    throw new ApiError('NotFound', `there was no ${shownName(resource, missing)} at either moment`);
  return all
    .filter(([, { metadata }]) => names.length === 0 || names.includes(metadata.name))
    .map(([key]) => ({ resource, before: before!.get(key), after: after!.get(key) }));
}

interface Compared {
  resource: ApiResource;
  /** Undefined: there was none. */
  before: AnyObject | undefined;
  after: AnyObject | undefined;
}

/** Gives whether anything differs. */
function tell({ io }: CommandContext, session: Session, { resource, before, after }: Compared): boolean {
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

/** Texts of several lines are compared line by line. */
function changeLines(change: Change): string[] {
  const { path, before = '', after = '' } = change;
  const isText = typeof before === 'string' && typeof after === 'string' && /\n/.test(before + after);
  if (!isText) return [`  ${changeLine(change, longestValue)}`];
  return [`  ${path}:`, ...lineDiff(before, after).map((line) => `    ${line}`)];
}
