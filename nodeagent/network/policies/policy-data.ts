/**
 * The node's cache of NetworkPolicies. The cache is also stored on disk, so that an agent that starts during
 * an API server outage can enforce the last known policies. The addresses of the pods that the policies
 * select are not cached here. They arrive as EndpointSlices (service-data.ts).
 */
import { join } from 'node:path';
import type { PeerGroup } from '../../../api/kinds/networking/policies/peer-groups.ts';
import { NetworkPolicy } from '../../../api/kinds/resources.ts';
import { hasReason } from '../../../api/meta/api-error.ts';
import { replaceFile } from '../../../client/access/shared-file.ts';
import type { Client } from '../../../client/client.ts';
import { Informer } from '../../../client/informer.ts';
import { ObjectCache, type ObjectReader } from '../../../client/object-cache.ts';
import { familyOf } from '../../../lib/ip-address.ts';
import { readCachedState } from '../../../lib/state-file.ts';
import type { ApiPartOptions } from '../../part-options.ts';
import type { ServiceData } from '../service-data.ts';

export interface PolicyDataOptions extends ApiPartOptions {
  services: Pick<ServiceData, 'isKnown' | 'slicesOfPeers' | 'slicesClosedTo' | 'onChange'>;
  /** The directory that holds the on-disk copy of the policies. */
  directory: string;
}

export class PolicyData {
  readonly #client: Client;
  readonly #policies: Informer<NetworkPolicy>;
  readonly #services: PolicyDataOptions['services'];
  readonly #file: string;
  /** The policies loaded from disk, used until the informer has synced. */
  #copied: ObjectCache<NetworkPolicy> | undefined;
  #isCopied = true;

  constructor({ client, services, directory, logger, clock }: PolicyDataOptions) {
    this.#client = client;
    this.#policies = new Informer({ client, resource: NetworkPolicy, logger, clock });
    this.#policies.onChange(() => {
      this.#isCopied = false;
    });
    this.#services = services;
    this.#file = join(directory, 'network-policies.json');
  }

  async start(): Promise<void> {
    const saved = await readCachedState<NetworkPolicy[]>(this.#file);
    if (Array.isArray(saved)) {
      this.#copied = new ObjectCache();
      for (const policy of saved) this.#copied.set(policy);
    }
    this.#policies.start();
  }

  stop(): Promise<void> {
    return this.#policies.stop();
  }

  /** Calls `listener` when the policies or the pods that they select may have changed. */
  onChange(listener: () => void): void {
    this.#policies.onChange(listener);
    this.#services.onChange(listener);
    void this.#policies.whenSynced().then(listener);
  }

  async whenKnown(): Promise<void> {
    await Promise.race([this.#policies.whenSynced(), this.#probePolicySupport()]);
  }

  /**
   * Checks whether the API server supports network policies. An older API server without that support
   * responds with Forbidden, and the agent then assumes that there are no policies. The NetworkPolicy
   * informer still keeps retrying, because the API server may be upgraded at any time.
   */
  async #probePolicySupport(): Promise<void> {
    try {
      await this.#client.list(NetworkPolicy, { limit: 1 });
    } catch (error) {
      if (hasReason(error, 'Forbidden')) {
        this.#copied ??= new ObjectCache();
        return;
      }
    }
    await this.#policies.whenSynced();
  }

  /**
   * Whether all NetworkPolicies and the related Service data have been loaded, either from the API server or
   * from the agent's on-disk copy.
   */
  get isKnown(): boolean {
    return this.#services.isKnown && (this.#policies.hasSynced || this.#copied !== undefined);
  }

  get isEmpty(): boolean {
    return this.#cache.size === 0;
  }

  policiesIn(namespace: string): NetworkPolicy[] {
    return this.#cache.list(namespace);
  }

  /**
   * Returns the nftables set elements for a peer group, which is the set of pods that a network policy rule
   * selects. An element looks like `10.64.0.5`, or like `10.64.0.5 . 8080` if the group has a port.
   */
  elementsOf({ id, port }: PeerGroup): Set<string> {
    const all = this.#services.slicesOfPeers(id).flatMap(({ endpoints, ports }) => {
      const suffix = port ? ` . ${ports[0]?.port}` : '';
      // Drop values that are not IP addresses, because nft would parse them as rule syntax.
      const known = endpoints.flatMap(({ addresses: [first = ''] }) => (familyOf(first) ? [first] : []));
      return known.map((address) => `${address}${suffix}`);
    });
    return new Set(all);
  }

  /** Saves the policies to disk if they have changed. */
  async copy(): Promise<void> {
    if (this.#isCopied || !this.#policies.hasSynced) return;
    this.#isCopied = true;
    await replaceFile(this.#file, JSON.stringify(this.#policies.cache.list()), 0o600);
  }

  get #cache(): ObjectReader<NetworkPolicy> {
    return this.#policies.hasSynced || !this.#copied ? this.#policies.cache : this.#copied;
  }
}
