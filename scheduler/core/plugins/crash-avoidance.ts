/**
 * Prefers nodes on which earlier attempts of the task have not failed. Borg likewise avoids placing a task on
 * a machine where it has crashed (EuroSys'15 section 4). A node scores 100 with no failures, 50 with one and
 * 33 with two. This is only a preference, so a single-node cluster still retries the task.
 */
import type { Plugin } from '../plugin.ts';

/** The number of failed attempts on each node, keyed by the node's row in the node table. */
type Crashes = ReadonlyMap<number, number>;

export const crashAvoidance = {
  name: 'CrashAvoidance',

  preScore({ work }, snapshot) {
    const crashes = work === undefined ? undefined : snapshot.crashesOf(work);
    return crashes && crashes.size > 0 ? crashes : undefined;
  },

  score(crashes, { size }, scores) {
    scores.fill(100, 0, size);
    for (const slot of crashes.keys()) scores[slot] = scoreAt(crashes, slot);
  },

  explainScore: (crashes, _snapshot, slot) =>
    `${crashes.get(slot) ?? 0} of the task's earlier attempts failed on this node`,

  scoreSlot: (crashes, _snapshot, slot) => scoreAt(crashes, slot),

  exceptions: (crashes) => crashes,
} satisfies Plugin<never, Crashes>;

function scoreAt(crashes: Crashes, slot: number): number {
  return 100 / (1 + (crashes.get(slot) ?? 0));
}
