/** Iterates over all store entries under a prefix in key order, reading one page at a time. */
import type { KeyValue, ListOptions, Store } from '../../store/store.ts';

/** Without a `revision`, each page is read at the latest one. */
export type ScanOptions = Omit<ListOptions, 'limit'>;

const pageSize = 500;

export async function* scanPrefix(
  store: Pick<Store, 'list'>,
  prefix: string,
  { revision, after, keysOnly = false }: ScanOptions = {},
): AsyncGenerator<KeyValue> {
  for (let last = after; ;) {
    const page = await store.list(prefix, { limit: pageSize, keysOnly, revision, after: last });
    yield* page.items;
    last = page.items.at(-1)?.key;
    if (!page.more || last === undefined) return;
  }
}
