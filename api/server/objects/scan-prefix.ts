/** Iterates over all store entries under a prefix in key order, reading one page at a time. */
import type { KeyValue, Revision, Store } from '../../store/store.ts';

export interface ScanOptions {
  /** The revision to read at. If unset, each page is read at the latest revision. */
  revision?: Revision;
  /** If set, only keys that sort after this key are returned. */
  after?: string;
  /** If true, the store may leave the values empty. */
  keysOnly?: boolean;
}

const pageSize = 500;

export async function* scanPrefix(
  store: Pick<Store, 'list'>,
  prefix: string,
  { revision, after, keysOnly = false }: ScanOptions = {},
): AsyncGenerator<KeyValue> {
  const at = revision === undefined ? {} : { revision };
  for (let last = after; ; ) {
    const page = await store.list(prefix, {
      limit: pageSize,
      keysOnly,
      ...at,
      ...(last === undefined ? {} : { after: last }),
    });
    yield* page.items;
    last = page.items.at(-1)?.key;
    if (!page.more || last === undefined) return;
  }
}
