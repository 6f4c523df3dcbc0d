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
    if (joinedMs === undefined) return 'permanent node; preferred, because the autoscaler never removes it';
    const starts = jobStarts(snapshot, slot, joinedMs);
    if (starts.length === 0)
      return `empty autoscaled node, joined at ${timestamp(joinedMs)}; empty nodes rank last so that they can be removed, and the oldest is used first`;
    const jobs = starts.length === 1 ? '1 job,' : `${starts.length} jobs, the oldest`;
    return `autoscaled node that has ${jobs} running since ${timestamp(Math.min(...starts))}; nodes with more and older jobs are preferred`;
  },

  scoreSlot: scoreAt,
} satisfies Plugin<never, ScoredResource[]>;

/**
 * A node's score depends on the jobs that run on it, weighted by age. A job's weight doubles once per this
 * interval. Older jobs weigh more because long-running jobs tend to keep running.
 */
const doublingMs = 30 * 60_000;
/**
 * The scheduler prefers autoscaled nodes that run more jobs, because those nodes will stay in use longer. A
 * long-running task never finishes, so it counts as this many extra jobs, which makes its node more
 * attractive.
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
  // Age and number are combined into one time, and an earlier time scores higher. Take the start time of the
  // oldest job, and move it 30 minutes earlier for each doubling of the job count. For example, two jobs from
  // 12:00 rank like one job from 11:30. In that count, a job is worth half as much for every 30 minutes that
  // it is younger than the oldest. The ranking never depends on the current time.
  return 98 - lateness(firstMs - doublingMs * Math.log2(jobs));
}

/**
 * Returns the amount to subtract from a machine's score, given the time at which it joined the cluster or its
 * jobs started. A later time subtracts more. New tasks then go to older machines, and newer machines can
 * become empty and be removed.
 *
 * Each minute since 1970 subtracts one millionth, which is the smallest score difference that the scheduler
 * distinguishes. Times within the same minute tie, and the node name then decides.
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
  // Machines with older jobs attract more tasks, so a job must not look older than the machine that it runs
  // on. That could happen because a task that has not started yet reports its creation time, which may be
  // before the machine joined.
  return Array.from(starts.values(), (startMs) => Math.max(startMs, joinedMs));
}
