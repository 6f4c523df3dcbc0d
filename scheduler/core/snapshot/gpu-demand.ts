/**
 * Forecasts what future GPU tasks will request, based on the GPU tasks that are in the cluster now. The
 * scheduler uses the forecast to avoid leaving GPU fragments that few tasks could use.
 *
 * Each new forecast makes the scheduler rescore all nodes, which is too costly to do for every task. A
 * forecast that was computed from N tasks is therefore kept until N/2 tasks have been added or removed. Until
 * then, readers get the same object, so results that they derived from it stay valid.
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
  /**
   * How common this kind of GPU task is, from 0 to 1. The shares of all kinds in the forecast add up to 1.
   */
  share: number;
}

export class GpuDemandMix {
  typicals: readonly TypicalDemand[] = [];
  readonly #counts = new Map<string, { demand: GpuDemand; count: number }>();
  #total = 0;
  #changesLeft = 1;

  /**
   * Updates the forecast of GPU demand when a task is added to a node (`count` is 1) or removed from one
   * (`count` is -1). Most calls only count the task, because the forecast is recomputed only occasionally.
   *
   * Returns true if the forecast was recomputed. Cached node scores depend on the forecast, so the caller
   * must then invalidate them.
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
