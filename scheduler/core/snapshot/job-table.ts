/**
 * Counts each job's tasks per node and per topology domain. The counts for a topology key are computed on
 * first use and then updated incrementally. Part of the node table.
 *
 * Invariant: the per-domain counts equal a full recount. Nodes that belong to no domain are counted together
 * as domain -1.
 */
import { templateHashLabel } from '../../../api/kinds/jobs/job-labels.ts';
import { HolderTable } from './holder-table.ts';
import type { Footprint } from './scheduling-task.ts';
import { emptyTally, RunningTally, type Tally } from './tally.ts';
import type { Topology } from './topology.ts';

interface Counted {
  /**
   * Used to detect stale per-domain task counts. It holds the value that the node table's `topologyChanges`
   * counter had when the counts were computed. If the counter has changed since then, the counts are stale.
   */
  asOf: number;
  byDomain: RunningTally;
}

/** Returns the key under which the tasks of the same job and template are counted. */
export function versionKeyOf({ job, identity }: Footprint): string | undefined {
  const hash = identity.labels[templateHashLabel];
  return job === undefined || hash === undefined ? undefined : `${job} ${hash}`;
}

export class JobTable {
  /**
   * The jobs whose tasks have become cheaper or more expensive to preempt, for example because a disruption
   * budget changed. Cached preemption results are out of date for the nodes that run these jobs. The
   * scheduler invalidates those results before it next searches for tasks to preempt, and then empties this
   * set.
   */
  readonly changed = new Set<string>();
  readonly #holders = new HolderTable();
  readonly #domains = new Map<string, Map<Topology, Counted>>();

  /** Returns the number of the job's tasks on each node, by the node's row in the node table. */
  holders(job: string): Tally {
    return this.#holders.holders(job);
  }

  /** Returns the number of the job's tasks in each topology domain. */
  inDomains(job: string, topology: Topology, topologyChanges: number): Tally {
    // Only the removal of a job's last task deletes its entry, so a job without tasks must not get one.
    if (this.holders(job).most === 0) return emptyTally;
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
