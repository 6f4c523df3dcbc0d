/**
 * Explains why a task is pending and which changes would make it schedulable. It runs the real scheduling
 * algorithm on a copy of the cluster, and verifies every suggestion by simulation before reporting it. Has no
 * side effects.
 */
import type { Task } from '../../api/kinds/resources.ts';
import type { Explanation } from '../core/explain.ts';
import type { Counterfactual, Idea, IdeaKind } from './counterfactual.ts';
import { nodeIdeas } from './node-ideas.ts';
import { overcommitIdeas } from './overcommit-ideas.ts';
import { demandIdeas, requestIdeas } from './task-ideas.ts';
import type { WhatIfCluster } from './what-if-cluster.ts';

export type PendingAnalysis =
  /**
   * The task fits on `node` now. It is pending only because its scheduler has not processed it yet or is not
   * running.
   */
  { fits: true; node: string } | { fits: false; explanation: Explanation; counterfactuals: Counterfactual[] };

/**
 * `gantry why` suggests changes that would make a pending task schedulable. This is the maximum number of
 * suggestions of each kind that it reports.
 */
const maxPerKind = 3;
/**
 * A suggestion is a hypothetical change that might make a pending task schedulable. This is the maximum
 * number of suggestions of each kind to simulate. Simulating more would take too long in a large cluster.
 */
const maxTries = 200;

export function whyPending(cluster: WhatIfCluster, task: Task): PendingAnalysis {
  const decision = cluster.decide(task);
  if (decision.node !== undefined) return { fits: true, node: decision.node };
  const { explanation } = decision;
  const ideas = capped([
    ...demandIdeas(cluster, task),
    ...overcommitIdeas(cluster, task),
    ...nodeIdeas(cluster, task),
  ]);
  const alone = working(cluster, task, [
    ...requestIdeas(cluster, task).map((idea) => [idea]),
    ...ideas.map((idea) => [idea]),
  ]);
  const counterfactuals = alone.length > 0 ? alone : working(cluster, task, pairs(cluster, task, ideas));
  return { fits: false, explanation, counterfactuals };
}

/**
 * Yields pairs of hypothetical changes that together might make the task schedulable. It first pairs each
 * change in `ideas` with a reduction of the task's resource requests. It then pairs the changes with each
 * other.
 */
function* pairs(cluster: WhatIfCluster, task: Task, ideas: readonly Idea[]): Iterable<Idea[]> {
  const few = ideas.slice(0, maxTries / 4);
  for (const idea of few) {
    for (const request of requestIdeas(cluster, task, [idea.assumption])) yield [idea, request];
  }
  for (const [at, first] of few.entries()) {
    for (const second of few.slice(at + 1)) if (areIndependent(first, second)) yield [first, second];
  }
}

/**
 * Reports whether two hypothetical changes can be simulated together. They cannot if both modify nodes,
 * because the second change might overwrite the first on the same node.
 */
function areIndependent(first: Idea, second: Idea): boolean {
  return !(first.assumption.nodes && second.assumption.nodes);
}

function working(
  cluster: WhatIfCluster,
  task: Task,
  candidates: Iterable<readonly Idea[]>,
): Counterfactual[] {
  const found: Counterfactual[] = [];
  const perKind = new Map<string, number>();
  for (const ideas of candidates) {
    const kinds = ideas.map(({ kind }) => kind);
    const key = kinds.join();
    if ((perKind.get(key) ?? 0) >= maxPerKind) continue;
    const assumptions = ideas.map(({ assumption }) => assumption);
    const { node } = cluster.decide(task, assumptions);
    if (node === undefined) continue;
    perKind.set(key, (perKind.get(key) ?? 0) + 1);
    found.push({ kinds, text: joined(ideas), node, assumptions });
  }
  return found;
}

/** Joins the descriptions of several suggested changes into one phrase, as in "if A, and if B". */
function joined(ideas: readonly Idea[]): string {
  return ideas.map(({ text }) => text).join(', and ');
}

function capped(ideas: readonly Idea[]): Idea[] {
  const counts = new Map<IdeaKind, number>();
  return ideas.filter(({ kind }) => {
    const count = (counts.get(kind) ?? 0) + 1;
    counts.set(kind, count);
    return count <= maxTries;
  });
}
