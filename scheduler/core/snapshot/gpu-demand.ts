/**
 * Forecasts GPU demand from the requests of the cluster's GPU tasks. Part of the scheduler's node table.
 *
 * Each new forecast makes the scheduler rescore all nodes, which is too costly to do for every task. A
 * forecast that was computed from N tasks is therefore kept until N/2 tasks have been added or removed.
 *
 * Invariant: the forecast (`typicals`) remains the same object until the `change` method returns true.
 */
import type { Affinity } from '../../../api/kinds/tasks/task-spec.ts';
import { typicalShares } from './expected-fragmentation.ts';

/**
 * The CPU request, GPU request and node constraints of a GPU task. GPU scoring treats tasks with the same
 * `key` as equivalent.
 */
export interface GpuDemand {
  readonly key: string;
  readonly cpuMilli: number;
  /** The task's GPU request, in thousandths of a GPU. */
  readonly milli: number;
  readonly nodeSelector: Readonly<Record<string, string>>;
  readonly nodeAffinity: NonNullable<Affinity['nodeAffinity']>;
}

export interface TypicalDemand {
  demand: GpuDemand;
  /** The fraction of all GPU tasks that have these resource requests and constraints. */
  share: number;
}

export class GpuDemandMix {
  typicals: readonly TypicalDemand[] = [];
  readonly #counts = new Map<string, { demand: GpuDemand; count: number }>();
  #total = 0;
  #changesLeft = 1;

  /**
   * Adds a task to the statistics on GPU requests (`count` is 1), or removes a task from them (`count` is
   * -1). `demand` holds the task's requests and node constraints.
   *
   * The forecast of GPU demand (`typicals`) is recomputed from these statistics only occasionally. Returns
   * true if this call recomputed it.
   */
  change(demand: GpuDemand, count: 1 | -1): boolean {
    const known = this.#counts.get(demand.key) ?? { demand, count: 0 };
    known.count += count;
    this.#total += count;
    if (known.count === 0) this.#counts.delete(demand.key);
    else this.#counts.set(demand.key, known);
    if (--this.#changesLeft > 0) return false;
    this.#changesLeft = 1 + (this.#total >> 1);
    this.typicals = typicalShares(this.#counts.values()).map(([typical, share]) => ({
      demand: typical.demand,
      share,
    }));
    return true;
  }
}
