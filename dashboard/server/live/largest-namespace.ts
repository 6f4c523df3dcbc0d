/** Finds the namespace to leave out of a collection that is too large to watch. */
import type { Client } from '../../../client/client.ts';
import { listPages } from '../../../client/list-pages.ts';
import { type CollectionQuery, fieldSelectorOf } from './collection.ts';

/** List in small pages, because each object can be larger than 1 MiB. */
const pageSize = 20;

/** Returns the namespace whose objects take the most bytes, or undefined if there are no objects. */
export async function largestNamespace(
  client: Client,
  query: CollectionQuery,
  signal: AbortSignal,
): Promise<string | undefined> {
  const { resource, labelSelector } = query;
  const options = { labelSelector, fieldSelector: fieldSelectorOf(query), limit: pageSize, signal };
  const sizes = new Map<string | undefined, number>();
  for await (const { items } of listPages(client, resource, options))
    for (const item of items) {
      const { namespace } = item.metadata;
      sizes.set(namespace, (sizes.get(namespace) ?? 0) + JSON.stringify(item).length);
    }
  return [...sizes].sort(([, left], [, right]) => right - left)[0]?.[0];
}
