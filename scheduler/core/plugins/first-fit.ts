/**
 * A score plugin that helps the cluster scale down. It steers batch tasks to the nodes that are likely to
 * stay in the cluster longest, so that the others become empty and can be removed (docs/design/0029). From
 * best to worst:
 * 1. Permanent nodes, which the autoscaler never removes.
 * 2. Autoscaled nodes that are in use. Nodes with more jobs or older jobs come first.
 * 3. Empty autoscaled nodes, oldest first.
 *
 * This score only breaks ties that the other plugins leave. It applies only if the cluster has autoscaled
 * nodes. It does not apply to long-running tasks, because the autoscaler can move those when it removes a
 * node.
 */
import { timestamp } from '../../../api/meta/object-meta.ts';
import type { Plugin } from '../plugin.ts';
import { notStarted } from '../snapshot/residents.ts';
import type { SchedulingTask } from '../snapshot/scheduling-task.ts';
import type { Snapshot } from '../snapshot/snapshot.ts';
import { bestFit, type ScoredResource } from './best-fit.ts';

export const firstFit = {
  name: 'FirstFit',

  preScore: (
    task: Pick<SchedulingTask, 'requests' | 'livesLong'>,
    snapshot: Snapshot,
  ): ScoredResource[] | undefined =>
    task.livesLong || snapshot.machines.count === 0 ? undefined : bestFit.preScore(task, snapshot),

  score(packed, snapshot, scores) {
    for (let slot = 0; slot < snapshot.size; slot++) scores[slot] = scoreAt(packed, snapshot, slot);
  },

  explainScore(_packed, snapshot, slot) {
    const joinedMs = snapshot.machines.joinedMs(slot);
    if (joinedMs === undefined)
      return 'node that is not autoscaled; preferred, because the autoscaler never removes it';
    const starts = jobStarts(snapshot, slot, joinedMs);
    if (starts.length === 0)
      return `empty autoscaled node, ranked after nodes in use so that the autoscaler can remove it; it joined at ${timestamp(joinedMs)}, and older empty nodes are preferred`;
    const jobs = starts.length === 1 ? '1 job,' : `${starts.length} jobs, the oldest`;
    return `autoscaled node that has ${jobs} running since ${timestamp(Math.min(...starts))}; nodes with more and older jobs score higher, because they are likely to stay in use longer`;
  },

  scoreSlot: scoreAt,
} satisfies Plugin<never, ScoredResource[]>;

/**
 * A node's score depends on the jobs that run on it, weighted by age. A job's weight doubles once per this
 * interval. Older jobs weigh more because long-running jobs tend to keep running.
 */
const doublingMs = 30 * 60_000;
/**
 * The bonus that a node gets for each long-running task on it, measured in jobs. The scheduler prefers
 * autoscaled nodes with many jobs, because they are the least likely to become empty and be removed. A
 * long-running task keeps its node in use indefinitely, so it adds this much to the node's job count. For
 * example, a node that runs one job with one long-running task ranks as if it ran 5 jobs.
 */
const jobsPerService = 4;

/**
 * Caches each machine's score, which is the same for all tasks. Entries are indexed by the node's row in the
 * node table. `asOf` is the node's generation when the score was computed.
 */
const remembered = new WeakMap<Snapshot, { asOf: number; score: number }[]>();

/**
 * Scores a node higher the longer it is likely to stay in the cluster. New tasks then avoid the nodes that
 * the autoscaler could soon remove. Each kind of node has its own range:
 * - Permanent nodes: 99 to 100.
 * - Autoscaled nodes that are in use: between 49 and 98.
 * - Empty autoscaled nodes: between 0 and 49.
 */
function scoreAt(packed: ScoredResource[], snapshot: Snapshot, slot: number): number {
  const joinedMs = snapshot.machines.joinedMs(slot);
  if (joinedMs === undefined) return 99 + bestFit.scoreSlot(packed, snapshot, slot) / 100;
  let scores = remembered.get(snapshot);
  if (!scores) remembered.set(snapshot, (scores = []));
  const asOf = snapshot.generation[slot]!;
  if (scores[slot]?.asOf !== asOf) scores[slot] = { asOf, score: machineScore(snapshot, slot, joinedMs) };
  return scores[slot].score;
}

function machineScore(snapshot: Snapshot, slot: number, joinedMs: number): number {
  const starts = jobStarts(snapshot, slot, joinedMs);
  if (starts.length === 0) return 49 - lateness(joinedMs);
  const firstMs = Math.min(...starts);
  let jobs = jobsPerService * snapshot.longLived[slot]!;
  for (const startMs of starts) jobs += 2 ** ((firstMs - startMs) / doublingMs);
  // Prefer machines with older jobs and with more jobs. Old jobs tend to keep running, so such machines will
  // stay in use anyway.
  //
  // Rank the machine as if it ran a single job, where an earlier start scores higher. Each job has a weight:
  // 1 for the oldest, 1/2 for a job that started 30 minutes later, and so on. The single job starts when the
  // oldest job did, minus 30 minutes for each doubling of the total weight. For example, two jobs from 12:00
  // rank like one job from 11:30. The ranking never depends on the current time.
  return 98 - lateness(firstMs - doublingMs * Math.log2(jobs));
}

/**
 * Converts a timestamp to a score penalty that is larger for later times. For an empty machine, the caller
 * passes the time at which it joined the cluster. For a machine in use, it passes a combined start time of
 * all the machine's jobs. New tasks thus go to older machines, so that newer ones can become empty and be
 * removed.
 *
 * The penalty is one millionth per minute since 1970. A millionth is the smallest score difference that the
 * scheduler distinguishes. Times within the same minute tie, and the node name then decides.
 */
function lateness(ms: number): number {
  return Math.min(49, Math.floor(ms / 60_000) / 1e6);
}

/**
 * Returns the start time of each job that has tasks on the machine. A standalone task counts as a job. Tasks
 * that are not bound yet are skipped.
 */
function jobStarts({ residents }: Snapshot, slot: number, joinedMs: number): number[] {
  const starts = new Map<string, number>();
  for (const { uid, job = uid, startedMs, isReservation } of residents.on(slot)) {
    if (isReservation || startedMs === notStarted) continue;
    starts.set(job, Math.min(starts.get(job) ?? startedMs, startedMs));
  }
  // Raise each start time to at least the time at which the machine joined the cluster. A task that has not
  // started yet reports its creation time as its start time, and it may have been pending long before the
  // machine existed. A new machine would then look long in use, and attract tasks that should go to older
  // machines.
  return Array.from(starts.values(), (startMs) => Math.max(startMs, joinedMs));
}
