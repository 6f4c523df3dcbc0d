/**
 * Finds the cheapest preemption for an unschedulable task. Thousands of preempting tasks cost little more
 * than one, because results are cached at two levels:
 * - The victims on each node are cached for each class of equivalent tasks. They are recomputed only when the
 *   node changes.
 * - The nodes are divided into groups. The search for a group's best node is repeated only if a node in that
 *   group has changed.
 *
 * Invariant: `find` returns the same result as a full scan of all nodes, and has no side effects on the
 * cluster state.
 */

import { DomainFilter } from './domain-filter.ts';
import {
  candidateOn,
  compareCandidates,
  hourOf,
  type PreemptionCandidate,
  type PreemptionState,
} from './preemption.ts';
import type { Profile, SlotFilter } from './profile.ts';
import { classKeyOf } from './snapshot/class-key.ts';
import type { Resident } from './snapshot/residents.ts';
import type { SchedulingTask } from './snapshot/scheduling-task.ts';
import type { Snapshot } from './snapshot/snapshot.ts';

export interface Preemption {
  node: string;
  slot: number;
  /** The tasks to evict, most important first. Empty if waiting for already terminating tasks is enough. */
  victims: readonly Resident[];
  /** Whether evicting the victims violates a disruption budget. */
  overridesBudgets: boolean;
  /**
   * Whether making room for the pending task involves moving tasks to other nodes. A task is moved if the
   * pending task is not allowed to preempt it. The scheduler has verified that the moved tasks fit elsewhere.
   */
  byMoves?: boolean;
  /**
   * Set only if the pending task waits for running tasks to reach their deadlines, instead of evicting them.
   * The value is the time by which enough of them will have terminated for the pending task to fit, in
   * milliseconds since the epoch.
   */
  endsByMs?: number;
}

interface PreemptorClass {
  layout: number;
  budgetChanges: number;
  cursor: number;
  /** The filter plugins whose result for a node does not depend on which tasks are evicted. */
  unresolvableFilters: { plugin: SlotFilter; state: unknown }[];
  /**
   * The filters that depend on other tasks in a node's topology domain, such as its zone. Evicting tasks can
   * change their results.
   */
  domainFilters: readonly DomainFilter[];
  candidates: (PreemptionCandidate | undefined)[];
  /**
   * Caches the node with the lowest preemption cost in each block of consecutive rows of the node table. Each
   * entry is that node's row number. An entry is -1 if preemption helps on no node in the block, and
   * undefined if the entry must be recomputed.
   */
  leaders: (number | undefined)[];
}

const groupSize = 64;

const maxClasses = 32;

export class PreemptionIndex {
  /**
   * The number of times that preemption candidates had to be searched for from scratch, without cached
   * results. These full scans dominate the cost of preemption in large clusters.
   */
  searches = 0;
  readonly #profile: Profile;
  readonly #state: PreemptionState;
  readonly #classes = new Map<string, PreemptorClass>();
  readonly #wholeGangs = new Map<string, PreemptionCandidate>();

  constructor(profile: Profile, cluster: PreemptionState) {
    this.#profile = profile;
    this.#state = cluster;
  }

  /**
   * Finds the node on which making room for the task is cheapest, and the tasks to evict there. Returns
   * undefined if no eviction would make the task fit.
   *
   * The search evaluates one node at a time. If any configured plugin cannot evaluate a single node,
   * preemption is unavailable and the result is always undefined.
   */
  find(task: SchedulingTask): Preemption | undefined {
    if (!this.#profile.slotForms) return undefined;
    const { rank, names, size } = this.#state.snapshot;
    const { candidates, leaders } = this.#caughtUp(task);
    const compared = { candidates, rank };
    let best = -1;
    for (let first = 0, group = 0; first < size; first += groupSize, group++) {
      let leader = leaders[group];
      if (leader === undefined) {
        leader = -1;
        for (let slot = first; slot < Math.min(first + groupSize, size); slot++)
          leader = better(compared, leader, slot);
        leaders[group] = leader;
      }
      if (leader >= 0) best = better(compared, best, leader);
    }
    const candidate = candidates[best];
    if (!candidate) return undefined;
    const { victims, violations } = candidate;
    return { node: names[best] ?? '', slot: best, victims, overridesBudgets: violations > 0 };
  }

  /** Reports whether the task could fit on the node if other tasks were evicted from it. */
  canFitByEviction(task: SchedulingTask, node: string): boolean {
    const { snapshot } = this.#state;
    return isOpen(this.#unresolvableFiltersFor(task), snapshot, snapshot.names.indexOf(node));
  }

  #caughtUp(task: SchedulingTask): PreemptorClass {
    const { snapshot, budgets } = this.#state;
    this.#state.settleJobs?.();
    this.#wholeGangs.clear();
    const key = `${hourOf(task.created)}\n${classKeyOf(task, snapshot)}`;
    let found = this.#classes.get(key);
    this.#classes.delete(key);
    if (found && readsOtherNodes(found) && found.cursor !== snapshot.changes) found = undefined;
    if (found?.budgetChanges !== budgets.changes) found = undefined;
    if (!found || found.layout !== snapshot.layout || found.cursor < snapshot.forgottenChanges) {
      this.searches++;
      found = this.#classFor(task);
      for (let slot = 0; slot < snapshot.size; slot++) this.#read(found, task, slot);
    } else {
      for (let number = found.cursor + 1; number <= snapshot.changes; number++) {
        const slot = snapshot.changedSlot(number);
        if (snapshot.generation[slot] === number) this.#read(found, task, slot);
      }
    }
    found.cursor = snapshot.changes;
    this.#classes.set(key, found);
    if (this.#classes.size > maxClasses) this.#classes.delete(this.#classes.keys().next().value ?? '');
    return found;
  }

  #classFor(task: SchedulingTask): PreemptorClass {
    const { snapshot } = this.#state;
    const filters = this.#profile.slotForms?.filters ?? [];
    const unresolvableFilters = this.#unresolvableFiltersFor(task);
    const domainFilters = DomainFilter.of(filters, task, snapshot);
    const budgetChanges = this.#state.budgets.changes;
    return {
      layout: snapshot.layout,
      budgetChanges,
      cursor: 0,
      unresolvableFilters,
      domainFilters,
      candidates: [],
      leaders: [],
    };
  }

  #unresolvableFiltersFor(task: SchedulingTask): PreemptorClass['unresolvableFilters'] {
    const { snapshot } = this.#state;
    return (this.#profile.slotForms?.filters ?? []).flatMap((plugin) => {
      const initialState = plugin.ledgerOf ? undefined : plugin.preFilter(task, snapshot);
      const state =
        initialState === undefined || !plugin.cleared ? initialState : plugin.cleared(initialState);
      return state === undefined ? [] : [{ plugin, state }];
    });
  }

  #read(known: PreemptorClass, task: SchedulingTask, slot: number): void {
    const { candidates, leaders, unresolvableFilters, domainFilters } = known;
    const { snapshot, residents, gangs, budgets } = this.#state;
    const wholeGangs = this.#wholeGangs;
    leaders[Math.floor(slot / groupSize)] = undefined;
    candidates[slot] = isOpen(unresolvableFilters, snapshot, slot)
      ? candidateOn(task, slot, { snapshot, residents, gangs, budgets, domainFilters, wholeGangs })
      : undefined;
  }
}

function isOpen(lasting: PreemptorClass['unresolvableFilters'], snapshot: Snapshot, slot: number): boolean {
  return (
    snapshot.present[slot] === 1 && lasting.every(({ plugin, state }) => plugin.admits(state, snapshot, slot))
  );
}

function readsOtherNodes({ unresolvableFilters, domainFilters }: PreemptorClass): boolean {
  return domainFilters.length > 0 || unresolvableFilters.some(({ plugin }) => plugin.readsOtherNodes);
}

/**
 * Compares two nodes, which are given as row numbers in the node table. Returns the row of the node on which
 * preemption is cheaper. Ties go to the node that comes first in the scheduler's node order.
 */
function better(
  { candidates, rank }: { candidates: PreemptorClass['candidates']; rank: Int32Array },
  best: number,
  slot: number,
): number {
  const candidate = candidates[slot];
  const leader = candidates[best];
  if (!candidate || !leader) return candidate ? slot : best;
  const order = compareCandidates(candidate, leader);
  return order < 0 || (order === 0 && rank[slot]! < rank[best]!) ? slot : best;
}
