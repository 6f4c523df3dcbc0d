/**
 * Counts how many tasks on each node have a given key, such as a host port or a job name. The count for a
 * host port can exceed 1 if a node agent reports tasks whose ports conflict.
 */
import { emptyTally, RunningTally, type Tally } from './tally.ts';

export class HolderTable {
  readonly #holders = new Map<string, RunningTally>();

  /**
   * Returns the number of tasks on each node that are recorded under `key`. A key is, for example, a host
   * port or a job name. The result is indexed by the node's row in the node table.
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
