/**
 * Keeps services and batch tasks on separate nodes (Fenzo's segregation of long and short jobs), so that
 * batch nodes become empty and can be scaled down. A node's score is the percentage of its tasks that are of
 * the same type as this task. An empty node scores a neutral 50.
 */

import type { Plugin } from '../plugin.ts';
import type { SchedulingTask } from '../snapshot/scheduling-task.ts';
import type { Snapshot } from '../snapshot/snapshot.ts';

/** Whether the task being scheduled is a long-running service. */
type ScoreState = Pick<SchedulingTask, 'livesLong'>;

export const lifeSegregation = {
  name: 'LifeSegregation',

  preScore: ({ livesLong }) => ({ livesLong }),

  score(state, snapshot, scores) {
    for (let slot = 0; slot < snapshot.size; slot++) scores[slot] = scoreAt(state, snapshot, slot);
  },

  explainScore: (_state, { longLived, shortLived }, slot) =>
    `${longLived[slot]} long-running and ${shortLived[slot]} batch tasks on this node`,

  scoreSlot: scoreAt,
} satisfies Plugin<never, ScoreState>;

function scoreAt({ livesLong }: ScoreState, { longLived, shortLived }: Snapshot, slot: number): number {
  const [long, short] = [longLived[slot]!, shortLived[slot]!];
  return long + short === 0 ? 50 : (100 * (livesLong ? long : short)) / (long + short);
}
