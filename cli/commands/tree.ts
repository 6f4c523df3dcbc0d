/**
 * `gantry tree`: prints an object and its dependents as a tree. Each row shows an object's status and, if the
 * object has a problem, the reason.
 */

import { memberKey, memberOf } from '../../api/kinds/applications/application-state.ts';
import { isKind } from '../../api/kinds/health/related.ts';
import { names, storedReference } from '../../api/kinds/names.ts';
import { Application, ConfigMap, Event, Secret } from '../../api/kinds/resources.ts';
import { hasReason } from '../../api/meta/api-error.ts';
import { type Health, isProblem, whyCell } from '../../api/meta/health.ts';
import type { KubeObject } from '../../api/meta/object-meta.ts';
import { walkOwnership } from '../../api/meta/owner-walk.ts';
import { addToGroup } from '../../lib/group-by.ts';
import { age } from '../../lib/terminal/age.ts';
import { printable } from '../../lib/terminal/output.ts';
import { formatTable, header } from '../../lib/terminal/table.ts';
import type { ApiResource } from '../../operations/objects/discovery.ts';
import { healthReader } from '../../operations/objects/health-reader.ts';
import { namedObjects } from '../../operations/objects/object-source.ts';
import { shownName } from '../../operations/objects/resource-names.ts';
import { fetchTable, type Query } from '../../operations/objects/table-source.ts';
import type { CommandFunction } from '../command.ts';
import { eachReported } from '../output/failure.ts';
import type { Session } from '../session.ts';

/** The maximum number of dependents listed per owner. The rest are shown as a count. */
const maxShown = 50;

export const tree: CommandFunction = async (context, args) => {
  const { io, clock } = context;
  const session = await context.session();
  const roots = await namedObjects(args, session);
  return eachReported(context, roots, async (located) => {
    const { resource, key } = located;
    if (located !== roots[0]) io.out('\n');
    const [root] = await shownObjects(session, { resource, ...key });
    const owned = await ownedObjects(session, key.namespace);
    const nowMs = clock.now();
    const readHealth = healthReader(session.client, nowMs);
    const rows: string[][] = [];
    if (root)
      for (const { text, node } of walkOwnership<Line>({ text: root.name, node: root }, (line) =>
        linesBelow(line, owned),
      ))
        rows.push(node ? [text, ...cellsOf(node, await readHealth(node.object), nowMs)] : [text]);
    io.out(printable(formatTable([header(['Name', 'Status', 'Age', 'Why']), ...rows]), io));
  });
};

interface TreeNode {
  name: string;
  object: KubeObject;
  /** The STATUS column of `gantry get`. Empty if the kind has none. */
  status: string;
}

function cellsOf({ object, status }: TreeNode, health: Health | undefined, nowMs: number): string[] {
  const reason = health?.reason ?? '';
  const hidesProblem =
    (isProblem(health) || health?.state === 'Unknown') &&
    status !== health?.state &&
    !status.endsWith(reason);
  return [
    hidesProblem ? reason : status || reason,
    age(object.metadata.creationTimestamp, nowMs),
    whyCell(health),
  ];
}

async function shownObjects(session: Session, query: Query): Promise<TreeNode[]> {
  // ConfigMaps and Secrets have no health, and their contents are large or confidential.
  const wholeObjects = ![ConfigMap.kind, Secret.kind].includes(query.resource.kind);
  const { columns, rows } = await fetchTable(session, { ...query, wholeObjects });
  const statusIndex = columns.findIndex(({ name }) => name === 'Status');
  return rows.map(({ object, cells }) => ({
    name: shownName(query.resource, object.metadata.name),
    object: { ...object, apiVersion: query.resource.apiVersion, kind: query.resource.kind },
    status: String(cells[statusIndex] ?? ''),
  }));
}

/** Dependent objects, keyed by the uid of their owner. */
type Owned = Map<string, TreeNode[]>;

/** Returns all objects that have owners or belong to an application, in one namespace or in all namespaces. */
async function ownedObjects(session: Session, namespace: string | undefined): Promise<Owned> {
  // List only the resources that support watch. The other resources are computed on request rather than
  // stored. Also skip Pods, because they duplicate Tasks, and skip Events, because they have no owners.
  const isAsked = ({ kind, namespaced, verbs }: ApiResource): boolean =>
    verbs.includes('watch') && (namespaced || !namespace) && ![names.Pod.kind, Event.kind].includes(kind);
  const resources = (await session.discovery.all()).filter(isAsked);
  const lists = await Promise.all(
    resources.map((resource) =>
      shownObjects(session, { resource, namespace }).catch((error: unknown): TreeNode[] => {
        if (hasReason(error, 'Forbidden', 'NotFound', 'MethodNotAllowed')) return [];
        throw error;
      }),
    ),
  );
  const owned: Owned = new Map();
  // Deduplicate by uid, because a kind served in several API versions is listed once per version.
  const byUid = new Map(lists.flat().map((node) => [node.object.metadata.uid, node]));
  const byKey = new Map(lists.flat().map((node) => [memberKey(memberOf(node.object)), node]));
  for (const node of byUid.values()) {
    for (const member of (isKind(node.object, Application) && node.object.status.objects) || []) {
      const found = byKey.get(memberKey(storedReference(member)));
      if (found) addToGroup(owned, node.object.metadata.uid ?? '', found);
    }
    for (const { uid } of node.object.metadata.ownerReferences ?? []) {
      addToGroup(owned, uid, node);
    }
  }
  return owned;
}

interface Line {
  text: string;
  node?: TreeNode;
  /** The indentation and branch characters that precede the lines of the object's dependents. */
  indent?: string;
}

function linesBelow({ node, indent = '' }: Line, owned: Owned): Line[] {
  const uid = node?.object.metadata.uid ?? '';
  const children = owned.get(uid) ?? [];
  // An object has a line below each of its owners, also in a cycle, but only the first shows its dependents.
  owned.delete(uid);
  const lines = children.slice(0, maxShown).map((child, index): Line => {
    const [corner, bar] = index === children.length - 1 ? ['└─ ', '   '] : ['├─ ', '│  '];
    return { text: `${indent}${corner}${child.name}`, node: child, indent: `${indent}${bar}` };
  });
  if (children.length > maxShown)
    lines.push({ text: `${indent}└─ … and ${children.length - maxShown} more` });
  return lines;
}
