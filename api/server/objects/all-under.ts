/** Everything that the store has under a prefix, page by page, in the order of the keys. */
import type { KeyValue, Revision, Store } from '../../store/store.ts';

export interface Extent {
  /** Default: as it is when each page is read. */
  revision?: Revision;
  /** Only keys behind this one. */
  after?: string;
}

const pageSize = 500;

export async function* allUnder(
  store: Pick<Store, 'list'>,
  prefix: string,
  { revision, after }: Extent = {},
): AsyncGenerator<KeyValue> {
  const at = revision === undefined ? {} : { revision };
  for (let last = after; ; ) {
    const page = await store.list(prefix, {
      limit: pageSize,
      ...at,
      ...(last === undefined ? {} : { after: last }),
    });
    yield* page.items;
    last = page.items.at(-1)?.key;
    if (!page.more || last === undefined) return;
  }
}
