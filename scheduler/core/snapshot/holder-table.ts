/**
 * Counts how many tasks on each node have a given key, such as a host port or a job name. The count for a
 * host port can exceed 1 if a node agent reports tasks whose ports conflict.
 */
import { emptyTally, RunningTally, type Tally } from './tally.ts';

export class HolderTable {
  readonly #holders = new Map<string, RunningTally>();

  /**
   * Returns per-node counts of the tasks that use a given host port or belong to a given job. `key` names the
   * port or the job. The counts are keyed by node index.
   */
  holders(key: string): Tally {
    return this.#holders.get(key) ?? emptyTally;
  }

  take(key: string, slot: number): void {
    let holders = this.#holders.get(key);
    if (!holders) this.#holders.set(key, (holders = new RunningTally()));
    holders.add(slot, 1);
  }

  giveBack(key: string, slot: number): void {
    const holders = this.#holders.get(key);
    if (!holders?.counts.has(slot)) return;
    holders.add(slot, -1);
    if (holders.counts.size === 0) this.#holders.delete(key);
  }
}
