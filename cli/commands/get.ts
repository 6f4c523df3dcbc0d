/** `gantry get`: prints objects as a table or in another format. With -w, it then watches for changes. */
import { names } from '../../api/kinds/names.ts';
import { hasReason } from '../../api/meta/api-error.ts';
import { TableWriter } from '../../lib/terminal/table.ts';
import { UsageError } from '../../lib/usage-error.ts';
import { fetchObjects } from '../../operations/objects/object-source.ts';
import { shownType } from '../../operations/objects/resource-names.ts';
import { fetchTable, type Query, type Table } from '../../operations/objects/table-source.ts';
import { parseTargets, type Target } from '../../operations/objects/target.ts';
import { claimArguments, volumeTable } from '../../operations/volumes/volume-table.ts';
import type { CommandContext, CommandFunction } from '../command.ts';
import { memberSession } from '../fleet/member-session.ts';
import { exitCodes, reportFailure } from '../output/failure.ts';
import { type GetOptions, viewOptions } from '../output/get-options.ts';
import { type OutputFormat, parseOutputFormat, printObjects } from '../output/output-format.ts';
import { asQueueTree, withJobDetails } from '../output/queue-rows.ts';
import { sortRows } from '../output/row-order.ts';
import { headerCells, rowCells } from '../output/table-view.ts';
import type { Session } from '../session.ts';

export const get: CommandFunction<GetOptions> = async (context, args, given) => {
  const format = parseOutputFormat(given.output);
  if (given.at !== undefined && (given.cluster !== undefined || given.allClusters))
    throw new UsageError('--at cannot be combined with --cluster or --all-clusters');
  const own = await context.session();
  const claims = await claimArguments(args, own.discovery);
  const targets = await parseTargets(claims ?? args, own.discovery);
  const scope = targets.some(({ resource }) => resource.namespaced) ? 'namespace' : 'visible';
  const session = given.cluster === undefined ? own : await memberSession(own, given.cluster, scope);
  const options = await atRevision(given, session, context);
  checkSelectors(targets, options);
  if (options.allClusters) {
    const { getAllClusters } = await import('../fleet/get-all-clusters.ts');
    const queries = targets.flatMap((target) => queriesOf(target, session, options));
    return getAllClusters(context, { queries, scope }, options);
  }
  if (options.watch || options.watchOnly) {
    if (options.at !== undefined) throw new UsageError('--at cannot be combined with -w');
    const { watchObjects } = await import('./get-watch.ts');
    const query = onlyQuery(targets, session, options);
    return watchObjects(context, session, { query, format, options, showsVolumes: claims !== undefined });
  }
  return format.type === 'table'
    ? getTables({ context, session, targets, options, wide: format.wide, showsVolumes: claims !== undefined })
    : getObjects({ context, session, targets, options, format });
};

async function atRevision(
  options: GetOptions,
  { client }: Session,
  { clock }: CommandContext,
): Promise<GetOptions> {
  if (options.at === undefined) return options;
  const { pastRevision } = await import('../history/past-revision.ts');
  return { ...options, at: await pastRevision(options.at, '--at', { client, clock }) };
}

interface GetCall {
  context: CommandContext;
  session: Session;
  targets: Target[];
  options: GetOptions;
}

function checkSelectors(
  targets: readonly Target[],
  { selector, fieldSelector, allNamespaces }: GetOptions,
): void {
  const named = targets.some(({ names }) => names.length > 0);
  if (named && (selector !== undefined || fieldSelector !== undefined))
    throw new UsageError('a name cannot be combined with a selector');
  if (named && allNamespaces)
    throw new UsageError(
      'an object cannot be retrieved by name across all namespaces; specify its namespace with -n',
    );
}

/**
 * Returns the queries for one target of `gantry get`. If the target names objects, there is one query per
 * name. Otherwise a single query lists the whole resource type.
 */
function queriesOf({ resource, names }: Target, session: Session, options: GetOptions): Query[] {
  const query: Query = {
    resource,
    pageSize: Number(options.chunkSize),
    ...(options.allNamespaces || !resource.namespaced ? {} : { namespace: session.namespace }),
    labelSelector: options.selector,
    fieldSelector: options.fieldSelector,
    at: options.at,
  };
  return names.length === 0 ? [query] : names.map((name) => ({ ...query, name }));
}

function onlyQuery(targets: readonly Target[], session: Session, options: GetOptions): Query {
  const queries = targets.flatMap((target) => queriesOf(target, session, options));
  if (queries.length !== 1) throw new UsageError('only one resource type or object can be watched at a time');
  return queries[0]!;
}

async function getTables(call: GetCall & { wide: boolean; showsVolumes: boolean }): Promise<number> {
  const { context, session, targets, options, showsVolumes } = call;
  const failures: unknown[] = [];
  const tables: { target: Target; table: Table }[] = [];
  for (const target of targets) {
    const { group, kind } = target.resource;
    const showsTree =
      group === names.Queue.group && kind === names.Queue.kind && options.sortBy === undefined;
    const parts = await settled(queriesOf(target, session, tableOptions(options)), failures, (query) =>
      fetchTable(session, {
        ...query,
        wholeObjects: showsVolumes || showsTree || options.sortBy !== undefined,
      }),
    );
    const [first] = parts;
    const rows = parts.flatMap((part) => part.rows);
    if (!first || rows.length === 0) continue;
    const table = { ...first, rows };
    if (group === names.Job.group && kind === names.Job.kind)
      tables.push({ target, table: withJobDetails(table) });
    else tables.push({ target, table: showsTree ? asQueueTree(table) : table });
  }
  for (const [index, { target, table }] of tables.entries()) {
    if (index > 0) context.io.out('\n');
    const isOfClaims = target.resource.kind === names.PersistentVolumeClaim.kind;
    const shown = showsVolumes && isOfClaims ? await asVolumes(table, call) : table;
    printTable(call, shown, targets.length > 1 ? `${shownType(target.resource)}/` : '');
  }
  if (tables.length === 0 && failures.length === 0) await printNoResourcesFound(call);
  return reported(failures, call);
}

async function asVolumes(claims: Table, { session, context }: GetCall): Promise<Table> {
  const { healthReader } = await import('../../operations/objects/health-reader.ts');
  const nowMs = context.clock.now();
  return volumeTable(claims, healthReader(session.client, nowMs), nowMs);
}

/** Disables pagination when sorting, which needs all objects at once. */
function tableOptions(options: GetOptions): GetOptions {
  return options.sortBy === undefined ? options : { ...options, chunkSize: '0' };
}

function printTable(
  { context: { io, clock }, options, wide }: GetCall & { wide: boolean },
  table: Table,
  namePrefix: string,
): void {
  const view = { ...viewOptions(options, clock.now(), wide), namePrefix };
  const rows = options.sortBy === undefined ? table.rows : sortRows(table.rows, options.sortBy);
  const cells = rows.map((row) => rowCells(table.columns, row, { ...view, io }));
  const writer = new TableWriter((text) => io.out(text));
  writer.rows(options.headers ? [headerCells(table.columns, view), ...cells] : cells);
}

async function getObjects(call: GetCall & { format: OutputFormat }): Promise<number> {
  const { context, session, targets, options, format } = call;
  const failures: unknown[] = [];
  const queries = targets.flatMap((target) => queriesOf(target, session, options));
  const lists = await settled(queries, failures, (query) => fetchObjects(session, query));
  const fetched = lists.flat();
  const single = queries.length === 1 && queries[0]?.name !== undefined;
  if (fetched.length > 0 || !single) {
    await printObjects(
      context.io,
      options.sortBy === undefined ? fetched : sortRows(fetched, options.sortBy),
      {
        format,
        single,
        noHeaders: !options.headers,
        showManagedFields: options.showManagedFields === true,
      },
    );
  }
  return reported(failures, call);
}

/** Runs `act` on each item and returns the successful results in order. Errors are appended to `failures`. */
async function settled<In, Out>(
  items: readonly In[],
  failures: unknown[],
  act: (item: In) => Promise<Out>,
): Promise<Out[]> {
  const values: Out[] = [];
  for (const item of items) {
    try {
      values.push(await act(item));
    } catch (error) {
      failures.push(error);
    }
  }
  return values;
}

function reported(failures: readonly unknown[], { context, options }: GetCall): number {
  const reported = options.ignoreNotFound
    ? failures.filter((error) => !hasReason(error, 'NotFound'))
    : failures;
  for (const failure of reported) reportFailure(failure, context.io);
  return reported.length === 0 ? exitCodes.ok : exitCodes.failed;
}

async function printNoResourcesFound({ context, session, targets, options }: GetCall): Promise<void> {
  if (options.ignoreNotFound) return;
  const namespaced = targets.some(({ resource }) => resource.namespaced);
  const where = namespaced && !options.allNamespaces ? ` in namespace ${session.namespace}` : '';
  context.io.err(`No resources found${where}.\n`);
  for (const { resource } of targets) {
    const meant = await batchResourceWithObjects(resource, session, options);
    if (meant)
      context.io.err(
        `There are objects of the Kubernetes type ${meant}, which has a similar name; list them with: gantry get ${meant}\n`,
      );
  }
}

/**
 * Job and CronJob exist in both the gantry.dev and batch API groups, so a user can ask for the wrong one. If
 * the user asked for the gantry.dev kind and objects of the batch kind exist, returns the batch resource's
 * name (such as `jobs.batch`) to show as a hint.
 */
async function batchResourceWithObjects(
  { kind, group }: Target['resource'],
  { client, discovery, namespace }: Session,
  { allNamespaces }: GetOptions,
): Promise<string | undefined> {
  if (group !== names.Job.group) return undefined;
  const other = (await discovery.all()).find(
    (each) => each.kind === kind && each.group === names.BatchJob.group,
  );
  if (!other) return undefined;
  const { items } = await client.list(other, { limit: 1, ...(allNamespaces ? {} : { namespace }) });
  return items.length > 0 ? `${other.plural}.${other.group}` : undefined;
}
