/**
 * Some jobs scale to zero when they are idle. This module tells the API server which of those jobs need to
 * run. A job needs to run while a connection is waiting for it to start, or while its Services receive
 * traffic. The agent detects traffic by reading nftables packet counters.
 */

import { Job } from '../../api/kinds/resources.ts';
import { undefinedIfNotFound } from '../../api/meta/api-error.ts';
import { splitKey } from '../../api/meta/object-meta.ts';
import type { Client } from '../../client/client.ts';
import { objectPath } from '../../client/resource-path.ts';
import { Loop } from '../../lib/loop.ts';
import type { ApiPartOptions } from '../part-options.ts';
import { tryStartCommand } from '../start-command.ts';
import { familySyntax } from './ip-family.ts';
import { useArguments } from './service-table.ts';
import { countedPackets } from './service-use.ts';
import type { ServicePortRule } from './virtual-ips.ts';

const pollMs = 5_000;

export class Demand {
  readonly #client: Client;
  readonly #loop: Loop;
  /**
   * For each Service port, the jobs that serve it and can scale to zero. The key is the Service's address and
   * port, such as `10.96.0.7 80`.
   */
  #jobs: ReadonlyMap<string, readonly string[]> = new Map();
  #packets: ReadonlyMap<string, number> = new Map();

  constructor({ client, clock, logger }: ApiPartOptions) {
    this.#client = client;
    this.#loop = new Loop({
      name: 'service-use',
      step: () => this.#poll(),
      intervalMs: pollMs,
      clock,
      logger,
    });
  }

  start(): void {
    this.#loop.start();
  }

  stop(): Promise<void> {
    return this.#loop.stop();
  }

  follow(rules: readonly ServicePortRule[]): void {
    this.#jobs = new Map(
      rules.flatMap(({ address, port, wakes }) => (wakes ? [[`${address} ${port}`, wakes] as const] : [])),
    );
  }

  /**
   * Tells the API server that these scale-to-zero jobs must be running. Ignores jobs that have been deleted.
   */
  async report(jobs: readonly string[]): Promise<void> {
    for (const key of jobs) {
      await this.#client
        .raw(objectPath(Job, splitKey(key), 'demand'), { method: 'POST', body: {} })
        .catch(undefinedIfNotFound);
    }
  }

  async #poll(): Promise<void> {
    if (this.#jobs.size === 0) return;
    const families = new Set([...this.#jobs.keys()].map((key) => familySyntax(key.split(' ')[0] ?? '')));
    const packets = new Map<string, number>();
    for (const words of families)
      for (const counted of countedPackets((await tryStartCommand('nft', useArguments(words))).stdout))
        packets.set(...counted);
    const before = this.#packets;
    this.#packets = packets;
    const used = [...packets].filter(([key, count]) => count > 0 && count !== before.get(key));
    await this.report([...new Set(used.flatMap(([key]) => this.#jobs.get(key) ?? []))]);
  }
}
