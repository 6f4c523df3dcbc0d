/**
 * Prefers the nodes that hold replicas of the task's shared volumes, because some of their reads and writes then
 * stay on the node. The gain is small, so the score is too: it decides between nodes that are otherwise similar.
 */
import { counted } from '../../../lib/plural.ts';
import type { Plugin } from '../plugin.ts';

/** The nodes that hold replicas, for each of the task's claims that has any. */
type Replicas = readonly ReadonlySet<string>[];

const bestScore = 20;

export const dataLocality = {
  name: 'DataLocality',
  readsNodeFactsOnly: true,

  preScore({ claims }, snapshot) {
    const replicas = claims?.flatMap((key) => {
      const nodes = snapshot.claim(key).replicas;
      return nodes === undefined ? [] : [new Set(nodes.split(','))];
    });
    return replicas?.length ? replicas : undefined;
  },

  score(replicas, { size, names }, scores) {
    for (let slot = 0; slot < size; slot++) scores[slot] = scoreOf(replicas, names[slot]);
  },

  explainScore: (replicas, { names }, slot) =>
    `this node holds replicas of ${countOn(replicas, names[slot])} of the task's ${counted(replicas.length, 'shared volume')}`,

  scoreSlot: (replicas, { names }, slot) => scoreOf(replicas, names[slot]),
} satisfies Plugin<never, Replicas>;

function scoreOf(replicas: Replicas, node: string | undefined): number {
  return (bestScore * countOn(replicas, node)) / replicas.length;
}

function countOn(replicas: Replicas, node = ''): number {
  return replicas.reduce((count, nodes) => count + Number(nodes.has(node)), 0);
}
