/**
 * Spreads a job's tasks over nodes, so that a node failure affects as few of them as possible (Borg,
 * EuroSys'15 section 3.2, spreading over failure domains). The node with the most tasks of the job scores 0,
 * and a node with none scores 100. spreading-score.ts describes how the tasks of other templates count.
 */

import type { Plugin } from '../plugin.ts';
import { type Spread, spreadOf, vacanciesOf } from './spreading-score.ts';

export const jobSpreading = {
  name: 'JobSpreading',

  preScore(task, snapshot) {
    const { job } = task;
    if (job === undefined || snapshot.tasksOfJob(job).most === 0) return undefined;
    return spreadOf(task, job, (key) => snapshot.tasksOfJob(key));
  },

  score(spread, { size }, scores) {
    scores.fill(100, 0, size);
    for (const slot of spread.all.counts.keys()) scores[slot] = scoreAt(spread, slot);
  },

  explainScore({ all, same }, _snapshot, slot) {
    const own = same.counts.get(slot) ?? 0;
    const others = (all.counts.get(slot) ?? 0) - own;
    return `${own} of the job's tasks on this node (highest on any node: ${same.most})${others > 0 ? `, and ${others} with another template` : ''}`;
  },

  scoreSlot: (spread, _snapshot, slot) => scoreAt(spread, slot),

  exceptions: ({ all }) => all.counts,
} satisfies Plugin<never, Spread>;

function scoreAt(spread: Spread, slot: number): number {
  return (100 * vacanciesOf(spread, slot)) / spread.same.most;
}
