/** The most that ran at once lately: machines that are emptied too eagerly are fetched again when the work returns. */
import { addAmounts, type ResourceAmounts } from '../../api/meta/quantity.ts';
import type { CellFork } from './cell-fork.ts';

const windowMs = 10 * 60_000;
const counted = ['cpu', 'memory'] as const;

export class RecentDemand {
  /** Each less than the one before. */
  readonly #peaks = new Map<string, { atMs: number; amount: number }[]>();

  /** What ran on these nodes, at most, in the last ten minutes. */
  follow(fork: CellFork, nodes: readonly string[], nowMs: number): ResourceAmounts {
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

/** Whether nodes with so much room together could hold as much. */
export function couldHold(room: ResourceAmounts, demand: ResourceAmounts): boolean {
  return counted.every((resource) => (room[resource] ?? 0) >= (demand[resource] ?? 0));
}
