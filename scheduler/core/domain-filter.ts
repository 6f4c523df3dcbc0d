/**
 * Lets preemption ask whether a node would pass a topology spread or anti-affinity filter if some of its
 * tasks were evicted. These filters count tasks per topology domain, such as a zone. This class keeps a
 * private copy of the counts, from which preemption can subtract candidate victims. It corresponds to
 * kube-scheduler's PreFilterExtensions.
 *
 * Invariant: changing the copy affects no other scheduling decision. The copy is reused for other nodes, so
 * the caller must add back every task that it subtracts.
 */

import type { DomainLedger } from './domain-ledger.ts';
import type { SlotFilter } from './profile.ts';
import type { Resident } from './snapshot/residents.ts';
import type { SchedulingTask } from './snapshot/scheduling-task.ts';
import type { Snapshot } from './snapshot/snapshot.ts';

export class DomainFilter {
  readonly #plugin: SlotFilter;
  readonly #state: unknown;
  readonly #snapshot: Snapshot;
  readonly #ledger: DomainLedger;

  private constructor(
    plugin: SlotFilter,
    state: unknown,
    known: { snapshot: Snapshot; ledger: DomainLedger },
  ) {
    this.#plugin = plugin;
    this.#state = state;
    this.#snapshot = known.snapshot;
    this.#ledger = known.ledger;
  }

  /**
   * Returns a DomainFilter for each filter plugin that applies to the task and counts tasks per topology
   * domain. The result is valid until the snapshot changes.
   */
  static of(filters: readonly SlotFilter[], task: SchedulingTask, snapshot: Snapshot): DomainFilter[] {
    return filters.flatMap((plugin) => {
      const state = plugin.ledgerOf && plugin.preFilter(task, snapshot);
      const ledger = state === undefined ? undefined : plugin.ledgerOf?.(state);
      return ledger ? [new DomainFilter(plugin, state, { snapshot, ledger })] : [];
    });
  }

  admits(slot: number): boolean {
    return this.#plugin.admits(this.#state, this.#snapshot, slot);
  }

  removeResident(slot: number, { identity, ending }: Resident): void {
    this.#ledger.add(slot, identity, { count: -1, ending: ending ? -1 : 0 });
  }

  putBack(slot: number, { identity, ending }: Resident): void {
    this.#ledger.add(slot, identity, { count: 1, ending: ending ? 1 : 0 });
  }
}
