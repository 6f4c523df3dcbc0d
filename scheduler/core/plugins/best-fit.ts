/**
 * Bin-packs tasks by preferring the fullest node, which keeps large blocks of capacity free for large tasks
 * (kube-scheduler's MostAllocated). The score is the mean utilization, after placement, of CPU, memory and
 * any other requested resource. The unrounded score also breaks ties between nodes with the same total score.
 */

import type { Plugin } from '../plugin.ts';
import type { SchedulingTask } from '../snapshot/scheduling-task.ts';
import type { ResourceColumns, Snapshot } from '../snapshot/snapshot.ts';

/**
 * A resource that the plugin includes in a node's score, and the amount of that resource that the task
 * requests.
 */
export interface ScoredResource {
  resource: string;
  amount: number;
  columns: ResourceColumns;
}

export const bestFit = {
  name: 'BestFit',

  preScore({ requests }: Pick<SchedulingTask, 'requests'>, snapshot: Snapshot) {
    const resources = new Set(['cpu', 'memory', ...Object.keys(requests)]);
    resources.delete('pods');
    return [...resources].flatMap((resource): ScoredResource[] => {
      const columns = snapshot.resource(resource);
      return columns ? [{ resource, amount: requests[resource] ?? 0, columns }] : [];
    });
  },

  score(packed, { size }, scores) {
    scores.fill(0, 0, size);
    for (const { amount, columns } of packed)
      addUtilisation(columns, amount, scores.subarray(0, size), 100 / packed.length);
  },

  explainScore: describeUtilization,

  scoreSlot(packed, _snapshot, slot) {
    const share = 100 / packed.length;
    let score = 0;
    for (let at = 0; at < packed.length; at++) {
      const { amount, columns } = packed[at]!;
      score += (columns.used[slot]! + amount) * columns.inverse[slot]! * share;
    }
    return score;
  },
} satisfies Plugin<never, ScoredResource[]>;

/** Describes a node's utilization, such as "cpu 80 %, memory 25 % allocated with this task". */
export function describeUtilization(
  packed: readonly ScoredResource[],
  _snapshot: Snapshot,
  slot: number,
): string {
  const used = packed.map(({ resource, amount, columns }) => {
    const share = (columns.used[slot]! + amount) * columns.inverse[slot]!;
    return `${resource} ${Math.round(100 * share)} %`;
  });
  return `with this task, the node's resource allocation would be ${used.join(', ')}`;
}

function addUtilisation(
  { used, inverse }: ResourceColumns,
  amount: number,
  scores: Float64Array,
  share: number,
): void {
  for (let slot = 0; slot < scores.length; slot++)
    scores[slot]! += (used[slot]! + amount) * inverse[slot]! * share;
}
