/**
 * Prefers nodes on which CPU and memory would be equally utilized, so that neither is left over when the
 * other runs out (kube-scheduler's NodeResourcesBalancedAllocation). The score is 100 minus the difference
 * between the two percentages after placement, or 0 if either resource would be full.
 */
import type { Plugin } from '../plugin.ts';
import { describeUtilization, type ScoredResource } from './best-fit.ts';

interface ScoreState {
  cpu: ScoredResource;
  memory: ScoredResource;
}

export const balancedAllocation = {
  name: 'BalancedAllocation',

  preScore({ requests }, snapshot) {
    const [cpu, memory] = ['cpu', 'memory'].map((resource) => ({
      resource,
      amount: requests[resource] ?? 0,
      columns: snapshot.resource(resource),
    }));
    if (!cpu?.columns || !memory?.columns) return undefined;
    return { cpu: { ...cpu, columns: cpu.columns }, memory: { ...memory, columns: memory.columns } };
  },

  score(state, { size }, scores) {
    for (let slot = 0; slot < size; slot++) scores[slot] = balanceOf(state, slot);
  },

  explainScore: ({ cpu, memory }, snapshot, slot) => describeUtilization([cpu, memory], snapshot, slot),

  scoreSlot: (state, _snapshot, slot) => balanceOf(state, slot),
} satisfies Plugin<never, ScoreState>;

function balanceOf({ cpu, memory }: ScoreState, slot: number): number {
  const [one, other] = [utilisation(cpu, slot), utilisation(memory, slot)];
  return one >= 1 || other >= 1 ? 0 : 100 * (1 - Math.abs(one - other));
}

/**
 * Returns the fraction of the node's resource that would be in use after the task is placed there. Returns 1
 * if the node has none of the resource.
 */
function utilisation({ amount, columns }: ScoredResource, slot: number): number {
  const inverse = columns.inverse[slot]!;
  return inverse === 0 ? 1 : (columns.used[slot]! + amount) * inverse;
}
