/**
 * Keeps image builds away from services, because a build uses far more than it requests. A node scores 100 without
 * services, and 50 with ten. The score falls slowly, because every node may run a few daemons.
 */
import type { Plugin } from '../plugin.ts';
import type { Snapshot } from '../snapshot/snapshot.ts';

export const serviceAvoidance = {
  name: 'ServiceAvoidance',

  preScore: ({ isBuild }) => isBuild,

  score(state, snapshot, scores) {
    for (let slot = 0; slot < snapshot.size; slot++) scores[slot] = scoreAt(state, snapshot, slot);
  },

  explainScore: (_state, { longLived }, slot) => `${longLived[slot]} long-running tasks on this node`,

  scoreSlot: scoreAt,
} satisfies Plugin<never, true>;

function scoreAt(_state: true, { longLived }: Snapshot, slot: number): number {
  return 1000 / (10 + longLived[slot]!);
}
