/** The pod counts that a workload reports in its status. */
import type { TaskFacts } from '../job/task-facts.ts';

export interface PodCounts {
  replicas: number;
  readyReplicas: number;
  availableReplicas: number;
}

export function sumOf(counts: readonly Partial<PodCounts>[]): PodCounts {
  const sum = (count: keyof PodCounts): number => counts.reduce((all, one) => all + (one[count] ?? 0), 0);
  return {
    replicas: sum('replicas'),
    readyReplicas: sum('readyReplicas'),
    availableReplicas: sum('availableReplicas'),
  };
}

export function countPods(facts: readonly TaskFacts[]): PodCounts {
  const live = facts.filter((fact) => fact.live);
  return {
    replicas: live.length,
    readyReplicas: live.filter(({ ready }) => ready).length,
    availableReplicas: live.filter(({ available }) => available).length,
  };
}
