/**
 * Tracks the largest allocatable CPU and memory of any node, which caps every recommendation. The value is
 * shared by all jobs and recomputed at most once a minute.
 */
import { Node } from '../../../api/kinds/resources.ts';
import { largerAmounts, type ResourceAmounts, resourceAmounts } from '../../../api/meta/quantity.ts';
import type { ReconcileContext } from '../../../client/controller.ts';

const freshMs = 60_000;

export class LargestNode {
  #amounts: ResourceAmounts = {};
  #atMs = Number.NEGATIVE_INFINITY;

  /**
   * Returns the largest allocatable CPU and the largest allocatable memory among all nodes. Returns an empty
   * object if there are no nodes.
   */
  of({ cache, clock }: Pick<ReconcileContext, 'cache' | 'clock'>): ResourceAmounts {
    const nowMs = clock.monotonicMs();
    if (nowMs - this.#atMs < freshMs) return this.#amounts;
    const all = cache(Node)
      .list()
      .map(({ status }) => resourceAmounts(status.allocatable));
    const { cpu, memory } = all.reduce(largerAmounts, {});
    this.#amounts = { ...(cpu ? { cpu } : {}), ...(memory ? { memory } : {}) };
    if (all.length > 0) this.#atMs = nowMs;
    return this.#amounts;
  }
}
