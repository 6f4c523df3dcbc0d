/**
 * Tracks the recent peak of resource requests. Scale-down uses this peak to avoid removing machines that
 * would be needed again when the load returns.
 */
import { addAmounts, type ResourceAmounts } from '../../api/meta/quantity.ts';
import type { ClusterCopy } from './cluster-copy.ts';

const windowMs = 10 * 60_000;
const counted = ['cpu', 'memory'] as const;

export class RecentDemand {
  /**
   * The samples needed to compute the highest total request for each resource over the last ten minutes (a
   * sliding-window maximum). Samples are stored oldest first. A sample is dropped once a later one is at
   * least as high, so the first sample is always the maximum.
   */
  readonly #peaks = new Map<string, { atMs: number; amount: number }[]>();

  /**
   * Records the total resource requests of the tasks on the given nodes. Returns the peak of that total over
   * the last ten minutes.
   */
  follow(fork: ClusterCopy, nodes: readonly string[], nowMs: number): ResourceAmounts {
    const used: ResourceAmounts = {};
    for (const node of nodes) addAmounts(used, fork.used(node));
    const most: ResourceAmounts = {};
    for (const resource of counted) {
      const amount = used[resource] ?? 0;
      const peaks = (this.#peaks.get(resource) ?? []).filter(
        (peak) => peak.amount > amount && nowMs - peak.atMs < windowMs,
      );
      peaks.push({ atMs: nowMs, amount });
      this.#peaks.set(resource, peaks);
      most[resource] = peaks[0]!.amount;
    }
    return most;
  }
}

/** Reports whether the total capacity covers the demand for CPU and memory. */
export function couldHold(totalCapacity: ResourceAmounts, demand: ResourceAmounts): boolean {
  return counted.every((resource) => (totalCapacity[resource] ?? 0) >= (demand[resource] ?? 0));
}
