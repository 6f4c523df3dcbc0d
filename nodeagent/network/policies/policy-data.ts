/**
 * What the node knows of network policies, with a copy on disk: an agent that starts cut off from the API server goes on with the last
 * that was heard. The addresses of the pods that rules name come with the endpoints of services (service-data.ts).
 */
import { readFile } from 'node:fs/promises';
import { join } from 'node:path';
import type { PeerGroup } from '../../../api/kinds/networking/policies/peer-groups.ts';
import { NetworkPolicy } from '../../../api/kinds/resources.ts';
import { hasReason } from '../../../api/meta/api-error.ts';
import { replaceFile } from '../../../client/access/shared-file.ts';
import type { Client } from '../../../client/client.ts';
import { Informer } from '../../../client/informer.ts';
import { ObjectCache, type ObjectReader } from '../../../client/object-cache.ts';
import type { Clock } from '../../../lib/clock.ts';
import { familyOf } from '../../../lib/ip-address.ts';
import type { Logger } from '../../../lib/logger.ts';
import type { ServiceData } from '../service-data.ts';

export interface PolicyDataOptions {
  client: Client;
  services: Pick<ServiceData, 'isKnown' | 'slicesOfPeers' | 'onChange'>;
  /** Where the copy is kept. */
  directory: string;
  logger: Logger;
  clock: Clock;
}

export class PolicyData {
  readonly #client: Client;
  readonly #policies: Informer<NetworkPolicy>;
  readonly #services: PolicyDataOptions['services'];
  readonly #file: string;
  /** Answers until the first list is there. */
  #copied: ObjectReader<NetworkPolicy> | undefined;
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
    this.#copied = await this.#readCopy();
    this.#policies.start();
  }

  stop(): Promise<void> {
    return this.#policies.stop();
  }

  /** Calls `listener` when what holds may be something else. */
  onChange(listener: () => void): void {
    this.#policies.onChange(listener);
    this.#services.onChange(listener);
    void this.#policies.whenSynced().then(listener);
  }

  async whenKnown(): Promise<void> {
    await Promise.race([this.#policies.whenSynced(), this.#askWhetherTold()]);
  }

  /** An API server of an earlier build tells no node of policies, as none held then. It may be replaced at any time. */
  async #askWhetherTold(): Promise<void> {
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

  /** Whether what is not here does not exist. */
  get isKnown(): boolean {
    return this.#services.isKnown && (this.#policies.hasSynced || this.#copied !== undefined);
  }

  get isEmpty(): boolean {
    return this.#cache.size === 0;
  }

  policiesIn(namespace: string): NetworkPolicy[] {
    return this.#cache.list(namespace);
  }

  /** `10.64.0.5`, or `10.64.0.5 . 8080` of a group with a port. */
  elementsOf({ id, port }: PeerGroup): Set<string> {
    const all = this.#services.slicesOfPeers(id).flatMap(({ endpoints, ports }) => {
      const suffix = port ? ` . ${ports[0]?.port}` : '';
      // What is no address would be read as a rule.
      const known = endpoints.flatMap(({ addresses: [first = ''] }) => (familyOf(first) ? [first] : []));
      return known.map((address) => `${address}${suffix}`);
    });
    return new Set(all);
  }

  /** Repeatable; writes only what is new. */
  async copy(): Promise<void> {
    if (this.#isCopied || !this.#policies.hasSynced) return;
    this.#isCopied = true;
    await replaceFile(this.#file, JSON.stringify(this.#policies.cache.list()), 0o600);
  }

  get #cache(): ObjectReader<NetworkPolicy> {
    return this.#policies.hasSynced || !this.#copied ? this.#policies.cache : this.#copied;
  }

  async #readCopy(): Promise<ObjectReader<NetworkPolicy> | undefined> {
    try {
      const copied = new ObjectCache<NetworkPolicy>();
      for (const policy of JSON.parse(await readFile(this.#file, 'utf8'))) copied.set(policy);
      return copied;
    } catch {
      return undefined;
    }
  }
}
