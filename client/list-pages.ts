/**
 * Reads a collection page by page. The API server ends a page early when its objects are large, so only a missing
 * continue token shows that a page is the last.
 */
import type { Resource } from '../api/kinds/resources.ts';
import type { KubeObject, ObjectList } from '../api/meta/object-meta.ts';
import type { Client, ListParameters } from './client.ts';

export interface PageParameters extends ListParameters {
  /** The most objects in a page. Defaults to 500; 0 reads the whole collection as one page. */
  limit?: number | undefined;
  /** Replaces `limit` for the first page, for a caller that usually needs only a few objects. */
  firstLimit?: number;
}

/** Yields the pages of one consistent snapshot. Requests each page only when the caller asks for it. */
export async function* listPages<T extends KubeObject>(
  client: Pick<Client, 'list'>,
  resource: Resource<T>,
  { limit = 500, firstLimit = limit, ...parameters }: PageParameters = {},
): AsyncGenerator<ObjectList<T>> {
  let page = await client.list(resource, { ...parameters, limit: firstLimit || undefined });
  yield page;
  // The continue token identifies the snapshot, so the API server rejects a request that also names a version.
  const { resourceVersion: _version, resourceVersionMatch: _match, at: _at, ...selection } = parameters;
  while (page.metadata.continue) {
    page = await client.list(resource, { ...selection, limit, continue: page.metadata.continue });
    yield page;
  }
}

/** Returns the objects of all pages as one list. */
export async function listAllPages<T extends KubeObject>(
  client: Pick<Client, 'list'>,
  resource: Resource<T>,
  parameters?: PageParameters,
): Promise<ObjectList<T>> {
  const pages: ObjectList<T>[] = [];
  for await (const page of listPages(client, resource, parameters)) pages.push(page);
  return { ...pages.at(-1)!, items: pages.flatMap(({ items }) => items) };
}
