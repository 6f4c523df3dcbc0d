/** API discovery for a long-running process, during which custom kinds may be added and removed. */
import { ApiError } from '../../api/meta/api-error.ts';
import type { Client } from '../../client/client.ts';
import type { Clock } from '../../lib/clock.ts';
import { type ApiResource, Discovery } from '../../operations/objects/discovery.ts';
import type { Located } from '../../operations/objects/object-source.ts';
import { checkName } from '../../operations/objects/target.ts';
import { type Kind, type ObjectAddress, typeOf } from '../protocol/kinds.ts';

/** Lookups of unknown types share one rediscovery for this long. */
const rediscoveryMs = 1000;

export class KindCatalog {
  readonly #client: Client;
  readonly #clock: Clock;
  #discovery: Discovery;
  #recent: { discovery: Promise<Discovery>; untilMs: number } | undefined;

  constructor(client: Client, clock: Clock) {
    this.#client = client;
    this.#clock = clock;
    this.#discovery = new Discovery(client, clock);
  }

  get discovery(): Discovery {
    return this.#discovery;
  }

  /** Asks the API server for the kinds that can be listed. */
  async list(): Promise<Kind[]> {
    const resources = await (await this.#rediscover()).all();
    const listable = resources.filter(({ verbs }) => verbs.includes('list'));
    return [...Map.groupBy(listable, typeOf)].map(([type, [preferred]]) => {
      const { group, apiVersion, kind, singular, shortNames, namespaced } = preferred!;
      return {
        type,
        group,
        apiVersion,
        kind,
        singular: singular || kind.toLowerCase(),
        shortNames,
        namespaced,
      };
    });
  }

  /** Throws ApiError NotFound if the cluster has no such type. */
  resourceOf(type: string): Promise<ApiResource> {
    return this.#discovery.one(type).catch(async () => (await this.recentDiscovery()).one(type));
  }

  async locate({ type, namespace, name }: ObjectAddress): Promise<Located> {
    checkName(name);
    const resource = await this.resourceOf(type);
    if (!resource.namespaced) return { resource, key: { name } };
    if (namespace === undefined) throw new ApiError('BadRequest', `namespace: is required for ${type}`);
    checkName(namespace);
    return { resource, key: { namespace, name } };
  }

  /** Asks the API server again, unless it was asked within the last second. */
  recentDiscovery(): Promise<Discovery> {
    const nowMs = this.#clock.monotonicMs();
    if (!this.#recent || nowMs >= this.#recent.untilMs)
      this.#recent = { discovery: this.#rediscover(), untilMs: nowMs + rediscoveryMs };
    return this.#recent.discovery;
  }

  async #rediscover(): Promise<Discovery> {
    const discovery = new Discovery(this.#client, this.#clock);
    await discovery.all();
    this.#discovery = discovery;
    return discovery;
  }
}
