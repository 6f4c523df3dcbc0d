/** Finds the namespace to leave out of a collection that is too large to watch. */
import type { Client } from '../../../client/client.ts';
import { type CollectionQuery, fieldSelectorOf } from './collection.ts';

/** Pages are small, because each object can have more than 1 MiB. */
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
  let next: string | undefined;
  do {
    const { items, metadata } = await client.list(resource, { ...options, continue: next });
    for (const item of items) {
      const { namespace } = item.metadata;
      sizes.set(namespace, (sizes.get(namespace) ?? 0) + JSON.stringify(item).length);
    }
    next = metadata.continue;
  } while (next);
  return [...sizes].sort(([, left], [, right]) => right - left)[0]?.[0];
}
