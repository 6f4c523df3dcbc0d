/**
 * A scoring plugin that minimizes stranded resources. Free capacity is stranded if it cannot be used because
 * another resource on the node has run out.
 *
 * Suppose that placing the task would leave 50% of a node's CPU and 10% of its memory free. Whatever exceeds
 * the lowest of these percentages counts as stranded: 40 for CPU and 0 for memory. The score is 100 minus the
 * mean, here 80.
 *
 * Together with the BestFit plugin, this gives Borg's hybrid score, which has the same aim (EuroSys'15
 * section 3.2).
 */
import type { Plugin } from '../plugin.ts';
import { bestFit, describeUtilization, type ScoredResource } from './best-fit.ts';

export const stranding = {
  name: 'Stranding',

  preScore: bestFit.preScore,

  score(packed, snapshot, scores) {
    for (let slot = 0; slot < snapshot.size; slot++) scores[slot] = scoreOf(packed, slot);
  },

  explainScore: describeUtilization,

  scoreSlot: (packed, _snapshot, slot) => scoreOf(packed, slot),
} satisfies Plugin<never, ScoredResource[]>;

/**
 * Scores the node by how much of its free capacity would be stranded, which means unusable because another
 * resource has run out. Less stranded capacity gives a higher score. Resources that the node does not have
 * are ignored.
 */
function scoreOf(packed: readonly ScoredResource[], slot: number): number {
  let sum = 0;
  let least = 1;
  let count = 0;
  for (const { amount, columns } of packed) {
    const inverse = columns.inverse[slot]!;
    if (inverse === 0) continue;
    const free = Math.max(0, 1 - (columns.used[slot]! + amount) * inverse);
    sum += free;
    count++;
    if (free < least) least = free;
  }
  return count === 0 ? 100 : 100 * (1 - (sum / count - least));
}
