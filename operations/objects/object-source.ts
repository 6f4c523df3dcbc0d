/** Fetches full objects (not tables), by name or by selectors, with pagination. */

import type { AnyObject } from '../../api/meta/object-meta.ts';
import type { GetParameters, ObjectKey } from '../../client/client.ts';
import { listAllPages } from '../../client/list-pages.ts';
import { UsageError } from '../../lib/usage-error.ts';
import type { ClusterAccess } from './cluster-access.ts';
import type { ApiResource } from './discovery.ts';
import { parseTargets, type Target } from './target.ts';

/** A fetched object, together with the API resource (such as `jobs`) that it belongs to. */
export interface Fetched {
  resource: ApiResource;
  object: AnyObject;
}

/** Identifies an object by its resource, namespace and name. */
export interface Located {
  resource: ApiResource;
  key: ObjectKey;
}

/** A query that selects objects of one resource type, such as jobs. */
export interface ObjectQuery {
  resource: ApiResource;
  /** The namespace to read from. If unset, objects are read from all namespaces. */
  namespace?: string;
  name?: string;
  labelSelector?: string;
  fieldSelector?: string;
  pageSize?: number;
  /**
   * Reads the objects as they were at a point in the past. The value is either a store revision, such as
   * `1234`, or `@` followed by a Unix time in milliseconds.
   */
  at?: string;
}

/**
 * Returns the request parameters for reading objects as of the past revision or time that the query
 * specifies.
 */
export function historicalReadParameters({
  at,
}: ObjectQuery): Pick<GetParameters, 'resourceVersion' | 'resourceVersionMatch' | 'at'> {
  if (at === undefined) return {};
  return at.startsWith('@')
    ? { at: Number(at.slice(1)) }
    : { resourceVersion: at, resourceVersionMatch: 'Exact' };
}

/** Fetches all objects that match the query, following pagination. */
export async function fetchObjects(
  { client }: Pick<ClusterAccess, 'client'>,
  query: ObjectQuery,
): Promise<Fetched[]> {
  const { resource, name, namespace, labelSelector, fieldSelector, pageSize = 500 } = query;
  const when = historicalReadParameters(query);
  if (name !== undefined)
    return [{ resource, object: await client.get(resource, { namespace, name }, when) }];
  const selection = { namespace, labelSelector, fieldSelector };
  const { items } = await listAllPages(client, resource, {
    ...selection,
    ...when,
    limit: Math.max(pageSize, 0),
  });
  return items.map((object) => ({ resource, object }));
}

/**
 * Resolves the arguments of a command that requires object names, such as `scale`. Throws UsageError if a
 * name is missing.
 */
export async function namedObjects(
  args: readonly string[],
  { discovery, namespace }: ClusterAccess,
): Promise<Located[]> {
  const targets = await parseTargets(args, discovery);
  return targets.flatMap(({ resource, names }) => {
    if (names.length === 0) throw new UsageError(`specify the names of one or more ${resource.plural}`);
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

/**
 * Returns the objects that a command acts on, by name or by selector. Throws UsageError unless names, a
 * selector or `--all` are given.
 */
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
      throw new UsageError('a name cannot be combined with --all-namespaces; specify the namespace with -n');
    return names.map((name) => ({ resource, key: { ...scope, name } }));
  }
  if (!selects)
    throw new UsageError(`specify the ${resource.plural} by name, with -l SELECTOR or with --all`);
  const found = await fetchObjects(session, { resource, ...scope, labelSelector: selector, fieldSelector });
  return found.map(({ object }) => ({ resource, key: object.metadata }));
}
