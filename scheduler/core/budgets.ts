/**
 * Tracks how many tasks preemption may evict under each disruption budget. For a job's budget
 * (`spec.disruption.maxUnavailable`), the number is computed here, and tasks that are already unavailable
 * count against it. For a PodDisruptionBudget, the number comes from its status. The scheduler's cluster
 * state keeps these numbers current, and the API server checks the budgets again on eviction.
 */
import { coversLabels } from '../../api/kinds/disruptions/pod-budget-counts.ts';
import type { PodDisruptionBudget } from '../../api/kinds/resources.ts';
import type { Resident } from './snapshot/residents.ts';
import type { TaskIdentity } from './snapshot/task-identity.ts';

export interface Budget {
  /** The number of the job's tasks that should be running at the same time. */
  wanted: number;
  maxUnavailable: number;
}

/** A PodDisruptionBudget, which covers all tasks that match its selector. */
export interface SelectingBudget {
  covers: (identity: TaskIdentity) => boolean;
  allowed: number;
}

export function selectingBudget(budget: PodDisruptionBudget): SelectingBudget {
  const { namespace } = budget.metadata;
  return {
    covers: (identity) => identity.namespace === namespace && coversLabels(budget, identity.labels),
    allowed: budget.status.disruptionsAllowed,
  };
}

/** The number of voluntary disruptions that one budget still allows. */
export interface Limit {
  name: string;
  allowed: number;
}

const unlimited: readonly Limit[] = [];

export class Budgets {
  /**
   * Incremented whenever a PodDisruptionBudget changes, which invalidates results computed from the budgets.
   */
  changes = 0;
  readonly #selecting = new Map<string, SelectingBudget>();
  readonly #budgets = new Map<string, Budget>();
  /** The UIDs of each job's available tasks. */
  readonly #available = new Map<string, Set<string>>();

  /**
   * Sets the job's disruption budget, or removes it if `budget` is undefined. Returns whether the budget
   * changed.
   */
  set(job: string, budget: Budget | undefined): boolean {
    const before = this.#budgets.get(job);
    if (before?.wanted === budget?.wanted && before?.maxUnavailable === budget?.maxUnavailable) return false;
    if (budget) this.#budgets.set(job, budget);
    else this.#budgets.delete(job);
    return true;
  }

  /**
   * Adds or replaces the PodDisruptionBudget with this name. If `budget` is undefined, removes the
   * PodDisruptionBudget instead.
   */
  select(name: string, budget: SelectingBudget | undefined): void {
    if (budget) this.#selecting.set(name, budget);
    else this.#selecting.delete(name);
    this.changes++;
  }

  /**
   * Records whether a task is available. Returns whether this changed the number of disruptions that the
   * job's disruption budget allows.
   */
  setAvailable(job: string, uid: string, available: boolean): boolean {
    const uids = this.#available.get(job) ?? new Set();
    if (uids.has(uid) === available) return false;
    if (available) this.#available.set(job, uids.add(uid));
    else uids.delete(uid);
    if (uids.size === 0) this.#available.delete(job);
    return this.#budgets.has(job);
  }

  /** For each disruption budget that covers the task, returns how many more disruptions the budget allows. */
  over({ job, identity }: Pick<Resident, 'job' | 'identity'>): readonly Limit[] {
    const budget = job === undefined ? undefined : this.#budgets.get(job);
    if (!budget && this.#selecting.size === 0) return unlimited;
    const limits: Limit[] = [];
    if (budget && job !== undefined) limits.push({ name: `job ${job}`, allowed: this.#leftOf(job, budget) });
    for (const [name, { covers, allowed }] of this.#selecting)
      if (covers(identity)) limits.push({ name, allowed });
    return limits;
  }

  #leftOf(job: string, { wanted, maxUnavailable }: Budget): number {
    const away = Math.max(0, wanted - (this.#available.get(job)?.size ?? 0));
    return Math.max(0, maxUnavailable - away);
  }
}

/** Simulates a series of evictions, deducting each task from the disruption budgets that cover it. */
export class BudgetUse {
  readonly #budgets: Budgets;
  readonly #left = new Map<string, number>();

  constructor(budgets: Budgets) {
    this.#budgets = budgets;
  }

  /**
   * Counts the task's eviction against each disruption budget that covers the task. Reports whether all of
   * those budgets allow the eviction.
   */
  spares(resident: Pick<Resident, 'job' | 'identity'>): boolean {
    let isSpared = true;
    for (const { name, allowed } of this.#budgets.over(resident)) {
      const left = (this.#left.get(name) ?? allowed) - 1;
      this.#left.set(name, left);
      if (left < 0) isSpared = false;
    }
    return isSpared;
  }
}
