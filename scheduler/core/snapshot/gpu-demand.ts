/**
 * Tracks the requests of the cluster's GPU tasks as a forecast of future GPU demand. Part of the node table.
 *
 * Invariant: the forecast (`typicals`) remains the same object until `change` returns true. A forecast that
 * was computed from N tasks is recomputed only after N/2 tasks have been added or removed. This keeps a busy
 * cluster from rescoring all nodes for every task.
 */
import type { Affinity } from '../../../api/kinds/tasks/task-spec.ts';
import { typicalShares } from './expected-fragmentation.ts';

/**
 * The shape of a GPU task: its CPU and GPU requests and its node constraints. Tasks with the same key are
 * equivalent for GPU scoring.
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
   * Adds a task to the GPU demand if `count` is 1, or removes one if `count` is -1. `demand` describes the
   * task's requests and constraints. Returns whether the demand forecast (`typicals`) was recomputed.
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
