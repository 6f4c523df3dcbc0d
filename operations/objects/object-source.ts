/** Objects as they are (not as tables): by name, or all that selectors leave, in pages. */

import type { AnyObject } from '../../api/meta/object-meta.ts';
import type { GetParameters, ObjectKey } from '../../client/client.ts';
import { UsageError } from '../../lib/usage-error.ts';
import type { ClusterAccess } from './cluster-access.ts';
import type { ApiResource } from './discovery.ts';
import { parseTargets, type Target } from './target.ts';

/** An object and the resource it came from. */
export interface Fetched {
  resource: ApiResource;
  object: AnyObject;
}

/** Where an object is. */
export interface Located {
  resource: ApiResource;
  key: ObjectKey;
}

/** Which objects of a resource. */
export interface ObjectQuery {
  resource: ApiResource;
  /** Absent: all namespaces. */
  namespace?: string;
  name?: string;
  labelSelector?: string;
  fieldSelector?: string;
  pageSize?: number;
  /** A past revision: what was there then. */
  at?: string;
}

/** Parameters of a read at a past revision. */
export function pastOf({
  at,
}: ObjectQuery): Pick<GetParameters, 'resourceVersion' | 'resourceVersionMatch' | 'at'> {
  if (at === undefined) return {};
  return at.startsWith('@')
    ? { at: Number(at.slice(1)) }
    : { resourceVersion: at, resourceVersionMatch: 'Exact' };
}

/** The objects of a query, all pages of it. */
export async function fetchObjects(
  { client }: Pick<ClusterAccess, 'client'>,
  query: ObjectQuery,
): Promise<Fetched[]> {
  const { resource, name, namespace, labelSelector, fieldSelector, pageSize = 500 } = query;
  const scope = namespace === undefined ? {} : { namespace };
  if (name !== undefined)
    return [{ resource, object: await client.get(resource, { ...scope, name }, pastOf(query)) }];
  const parameters = {
    ...scope,
    ...(labelSelector === undefined ? {} : { labelSelector }),
    ...(fieldSelector === undefined ? {} : { fieldSelector }),
    ...(pageSize > 0 ? { limit: pageSize } : {}),
  };
  const fetched: Fetched[] = [];
  let from: string | undefined;
  do {
    const page = await client.list(resource, {
      ...parameters,
      ...(from === undefined ? pastOf(query) : { continue: from }),
    });
    for (const object of page.items) fetched.push({ resource, object });
    from = page.metadata.continue || undefined;
  } while (from !== undefined);
  return fetched;
}

/** The objects of a command that takes names alone (describe may list, scale may not). Throws UsageError when one is missing. */
export async function namedObjects(
  args: readonly string[],
  { discovery, namespace }: ClusterAccess,
): Promise<Located[]> {
  const targets = await parseTargets(args, discovery);
  return targets.flatMap(({ resource, names }) => {
    if (names.length === 0) throw new UsageError(`say which ${resource.plural}: a name is missing`);
    const scope = resource.namespaced ? { namespace } : {};
    return names.map((name) => ({ resource, key: { ...scope, name } }));
  });
}

export interface SelectionOptions {
  selector?: string;
  fieldSelector?: string;
  all?: boolean;
  allNamespaces?: boolean;
}

/** The objects a command acts on: those named, or those selected. Acting on all must be asked for. Throws UsageError. */
export async function selectedObjects(
  targets: readonly Target[],
  session: ClusterAccess,
  options: SelectionOptions,
): Promise<Located[]> {
  const lists = await Promise.all(targets.map((target) => selectedOf(target, session, options)));
  return lists.flat();
}

async function selectedOf(
  { resource, names }: Target,
  session: ClusterAccess,
  { selector, fieldSelector, all, allNamespaces }: SelectionOptions,
): Promise<Located[]> {
  const scope = resource.namespaced && !allNamespaces ? { namespace: session.namespace } : {};
  const selects = selector !== undefined || fieldSelector !== undefined || all === true;
  if (names.length > 0) {
    if (selects) throw new UsageError('names cannot be given together with -l, --field-selector or --all');
    if (allNamespaces)
      throw new UsageError('an object cannot be named across all namespaces: name its namespace (-n)');
    return names.map((name) => ({ resource, key: { ...scope, name } }));
  }
  if (!selects) throw new UsageError(`say which ${resource.plural}: names, -l SELECTOR or --all`);
  const found = await fetchObjects(session, {
    resource,
    ...scope,
    ...(selector === undefined ? {} : { labelSelector: selector }),
    ...(fieldSelector === undefined ? {} : { fieldSelector }),
  });
  return found.map(({ object }) => ({ resource, key: object.metadata }));
}
