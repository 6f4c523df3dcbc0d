/** Lists the objects of several kinds, as far as the user's permissions reach. */
import { hasReason } from '../../api/meta/api-error.ts';
import type { KubeObject } from '../../api/meta/object-meta.ts';
import type { Client } from '../../client/client.ts';
import type { Kind } from './object-graph.ts';

export class ObjectReader {
  objects: KubeObject[] = [];
  readonly kinds: Kind[] = [];
  readonly forbidden: Kind[] = [];
  readonly #client: Client;
  readonly #namespace: string | undefined;

  /** Reads all namespaces if `namespace` is unset. */
  constructor(client: Client, namespace: string | undefined) {
    this.#client = client;
    this.#namespace = namespace;
  }

  /** Lists the kinds in `wanted` that have not been tried yet, and returns whether there were any. */
  async read(wanted: Iterable<Kind>): Promise<boolean> {
    const untried = [...wanted].filter(
      (kind) => !this.kinds.includes(kind) && !this.forbidden.includes(kind),
    );
    const lists = await Promise.all(untried.map((kind) => this.#list(kind)));
    for (const [at, kind] of untried.entries()) (lists[at] ? this.kinds : this.forbidden).push(kind);
    this.objects = this.objects.concat(lists.flatMap((list) => list ?? []));
    return untried.length > 0;
  }

  get warnings(): string[] {
    const names = [...new Set(this.forbidden.map(({ plural }) => plural))].join(', ');
    return names === '' ? [] : [`the answer may be incomplete, because you may not list ${names}`];
  }

  async #list(resource: Kind): Promise<KubeObject[] | undefined> {
    const { apiVersion, kind, namespaced } = resource;
    try {
      const { items } = await this.#client.list(resource, namespaced ? { namespace: this.#namespace } : {});
      return items.map((item) => ({ ...item, apiVersion, kind }));
    } catch (error) {
      if (hasReason(error, 'Forbidden')) return undefined;
      // An older API server does not serve every kind.
      if (hasReason(error, 'NotFound')) return [];
      throw error;
    }
  }
}
