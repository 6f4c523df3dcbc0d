/**
 * Spreads a job's tasks over nodes, so that a node failure affects as few of them as possible (Borg,
 * EuroSys'15 section 3.2, spreading over failure domains). The node with the most tasks of the job scores 0,
 * and a node with none scores 100.
 */

import type { Plugin } from '../plugin.ts';
import type { Tally } from '../snapshot/tally.ts';

export const jobSpreading = {
  name: 'JobSpreading',

  preScore({ job }, snapshot) {
    const holders = job === undefined ? undefined : snapshot.tasksOfJob(job);
    return holders && holders.most > 0 ? holders : undefined;
  },

  score(holders, { size }, scores) {
    scores.fill(100, 0, size);
    for (const slot of holders.counts.keys()) scores[slot] = scoreAt(holders, slot);
  },

  explainScore: ({ counts, most }, _snapshot, slot) =>
    `${counts.get(slot) ?? 0} of the job's tasks on this node (highest on any node: ${most})`,

  scoreSlot: (holders, _snapshot, slot) => scoreAt(holders, slot),

  exceptions: ({ counts }) => counts,
} satisfies Plugin<never, Tally>;

function scoreAt({ counts, most }: Tally, slot: number): number {
  return (100 * (most - (counts.get(slot) ?? 0))) / most;
}
