/**
 * Where the tasks of each job are: how many on each slot, and in each domain of the topologies somebody asked
 * about, counted once and then kept up task by task. Part of the node table.
 *
 * Invariant: counts of domains are those that counting anew would give; nodes outside all domains are domain -1
 * together.
 */
import { HolderTable } from './holder-table.ts';
import { RunningTally, type Tally } from './tally.ts';
import type { Topology } from './topology.ts';

interface Counted {
  /** Changes of topology there had been. */
  asOf: number;
  byDomain: RunningTally;
}

export class JobTable {
  /** Those with tasks that are worth more or less as victims than the change log says. */
  readonly changed = new Set<string>();
  readonly #holders = new HolderTable();
  readonly #domains = new Map<string, Map<Topology, Counted>>();

  /** Tasks of the job by slot. */
  holders(job: string): Tally {
    return this.#holders.holders(job);
  }

  /** Tasks of the job by domain. */
  inDomains(job: string, topology: Topology, topologyChanges: number): Tally {
    let counts = this.#domains.get(job);
    if (!counts) this.#domains.set(job, (counts = new Map()));
    let counted = counts.get(topology);
    if (counted?.asOf !== topologyChanges) {
      counted = { asOf: topologyChanges, byDomain: new RunningTally() };
      for (const [slot, count] of this.holders(job).counts)
        counted.byDomain.add(topology.domainOf[slot]!, count);
      counts.set(topology, counted);
    }
    return counted.byDomain;
  }

  take(job: string | undefined, slot: number): void {
    if (job === undefined) return;
    this.#holders.take(job, slot);
    this.#note(job, slot, 1);
  }

  giveBack(job: string | undefined, slot: number): void {
    if (job === undefined) return;
    this.#holders.giveBack(job, slot);
    this.#note(job, slot, -1);
    if (this.holders(job).counts.size > 0) return;
    this.#domains.delete(job);
    this.changed.delete(job);
  }

  #note(job: string, slot: number, count: 1 | -1): void {
    const counts = this.#domains.get(job);
    if (!counts) return;
    for (const [topology, { byDomain }] of counts) byDomain.add(topology.domainOf[slot]!, count);
  }
}
