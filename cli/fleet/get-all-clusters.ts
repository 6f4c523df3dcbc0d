/** `gantry get --all-clusters`: lists objects from every member cluster. */
import type { MemberSummary } from '../../api/kinds/fleet/member-state.ts';
import { undefinedIfNotFound } from '../../api/meta/api-error.ts';
import type { KubeObject } from '../../api/meta/object-meta.ts';
import type { Client } from '../../client/client.ts';
import { formatTable } from '../../lib/terminal/table.ts';
import { UsageError } from '../../lib/usage-error.ts';
import { workloadClient } from '../../operations/fleet/member-client.ts';
import { fetchObjects } from '../../operations/objects/object-source.ts';
import { fetchTable, type Query, type Table } from '../../operations/objects/table-source.ts';
import type { CommandContext } from '../command.ts';
import { type GetOptions, viewOptions } from '../output/get-options.ts';
import { parseOutputFormat, printObjects } from '../output/output-format.ts';
import { headerCells, rowCells } from '../output/table-view.ts';
import { type MemberScope, membersIn, readMembers } from './read-members.ts';

/**
 * Annotation on listed objects, set by `gantry get --all-clusters`. The object's cluster, in formats other than
 * tables. It is not stored.
 */
const clusterAnnotation = 'gantry.dev/cluster';

export async function getAllClusters(
  context: CommandContext,
  { queries, scope }: { queries: readonly Query[]; scope: MemberScope },
  options: GetOptions,
): Promise<number> {
  if (options.watch || options.watchOnly || options.sortBy || options.cluster)
    throw new UsageError('--all-clusters cannot be combined with --cluster, --sort-by or -w');
  const format = parseOutputFormat(options.output);
  const hub = await context.session();
  const { members } = await membersIn(hub, options.allNamespaces ? 'all' : scope);
  const fromAll = <T>(read: (access: { client: Client }, query: Query) => Promise<T>) =>
    readMembers(members, context.io, async (member) => {
      const results: T[] = [];
      for (const query of queries.flatMap((each) => perNamespace(each, member))) {
        const result = await read({ client: workloadClient(hub.client, member) }, query).catch(
          undefinedIfNotFound,
        );
        if (result) results.push(result);
      }
      return results;
    });
  if (format.type === 'table') {
    const { items, exitCode } = await fromAll(fetchTable);
    printTables(items, context, { ...options, wide: format.wide });
    return exitCode;
  }
  const { items: lists, exitCode } = await fromAll(fetchObjects);
  const objects = lists.flatMap(([cluster, items]) =>
    items.map((item) => ({ ...item, object: annotated(item.object, cluster) })),
  );
  await printObjects(context.io, objects, {
    format,
    single: false,
    noHeaders: !options.headers,
    showManagedFields: options.showManagedFields === true,
  });
  return exitCode;
}

function annotated<T extends KubeObject>(object: T, cluster: string): T {
  const annotations = { ...object.metadata.annotations, [clusterAnnotation]: cluster };
  return { ...object, metadata: { ...object.metadata, annotations } };
}

function perNamespace(query: Query, { namespaces }: MemberSummary): Query[] {
  return query.resource.namespaced ? namespaces.map((namespace) => ({ ...query, namespace })) : [query];
}

/** Prints one table for each set of columns, because Gantry and Kubernetes may show a type differently. */
function printTables(
  tables: readonly [string, Table][],
  { io, clock }: CommandContext,
  options: GetOptions & { wide: boolean },
): void {
  const view = { ...viewOptions(options, clock.now(), options.wide), io };
  const byHeader = new Map<string, string[][]>();
  for (const [cluster, { columns, rows }] of tables) {
    if (rows.length === 0) continue;
    const header = ['CLUSTER', ...headerCells(columns, view)];
    const earlier = byHeader.get(header.join()) ?? (options.headers ? [header] : []);
    byHeader.set(
      header.join(),
      earlier.concat(rows.map((row) => [cluster, ...rowCells(columns, row, view)])),
    );
  }
  if (byHeader.size === 0) io.err('No resources found in member clusters.\n');
  else io.out(Array.from(byHeader.values(), (rows) => formatTable(rows)).join('\n'));
}
