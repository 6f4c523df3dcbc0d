/**
 * Spreads load by preferring the emptiest node, which leaves each task headroom (kube-scheduler's
 * LeastAllocated). The score is the mean free percentage, after placement, of CPU, memory and any other
 * requested resource. This is the opposite of BestFit, and a profile uses only one of the two.
 */
import type { Plugin } from '../plugin.ts';
import { bestFit, describeUtilization, type ScoredResource } from './best-fit.ts';

export const leastAllocated = {
  name: 'LeastAllocated',

  preScore: bestFit.preScore,

  score(packed, snapshot, scores) {
    for (let slot = 0; slot < snapshot.size; slot++) scores[slot] = freeShare(packed, slot);
  },

  explainScore: describeUtilization,

  scoreSlot: (packed, _snapshot, slot) => freeShare(packed, slot),
} satisfies Plugin<never, ScoredResource[]>;

/**
 * Returns the percentage of the node's resources that would be free after the task is placed, averaged over
 * the resources. If the node lacks a resource or has too little of it, that resource counts as 0% free.
 */
function freeShare(packed: readonly ScoredResource[], slot: number): number {
  let sum = 0;
  for (const { amount, columns } of packed) {
    const inverse = columns.inverse[slot]!;
    const share = inverse === 0 ? 0 : 1 - (columns.used[slot]! + amount) * inverse;
    sum += Math.max(0, share);
  }
  return (100 * sum) / packed.length;
}
