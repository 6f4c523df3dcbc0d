/**
 * Wraps a filter that depends on whole topology domains (spread, anti-affinity), so that preemption can ask
 * whether a node would pass after some of its tasks are removed (kube-scheduler's PreFilterExtensions).
 *
 * Invariant: the wrapper owns its domain counts exclusively, and a caller of `takeOff` must call `putBack`
 * afterwards.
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
   * Wraps the domain-based filters that apply to the task. The result is valid until the snapshot changes.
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

  takeOff(slot: number, { identity, ending }: Resident): void {
    this.#ledger.add(slot, identity, { count: -1, ending: ending ? -1 : 0 });
  }

  putBack(slot: number, { identity, ending }: Resident): void {
    this.#ledger.add(slot, identity, { count: 1, ending: ending ? 1 : 0 });
  }
}
