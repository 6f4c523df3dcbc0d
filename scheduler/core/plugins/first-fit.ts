/**
 * A score plugin that packs tasks onto autoscaled machines, so that some machines become empty and can be
 * removed. It prefers machines that run many jobs or long-running jobs, because those machines are likely to
 * stay in the cluster longest. Empty machines rank last, and among them the oldest is preferred. Permanent
 * nodes rank above all autoscaled machines (docs/design/0029).
 *
 * This score only breaks ties that the other plugins leave. It applies only if the cluster has autoscaled
 * machines. It also applies only to batch tasks, because service tasks can be moved when a machine is
 * removed.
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
    if (joinedMs === undefined) return 'permanent node, never removed by the autoscaler';
    const starts = jobStarts(snapshot, slot, joinedMs);
    if (starts.length === 0) return `empty autoscaled node, joined at ${timestamp(joinedMs)}`;
    const jobs = starts.length === 1 ? '1 job,' : `${starts.length} jobs, the oldest`;
    return `autoscaled node with ${jobs} running since ${timestamp(Math.min(...starts))}`;
  },

  scoreSlot: scoreAt,
} satisfies Plugin<never, ScoredResource[]>;

/**
 * When a node is scored, each job that runs on it has a weight. The weight doubles each time the job has run
 * for this much longer. Older jobs weigh more because long-running jobs tend to keep running.
 */
const doublingMs = 30 * 60_000;
/**
 * When a machine is scored, each service task on it counts as this many extra jobs. The reason is that
 * services never finish, so they keep the machine in use.
 */
const jobsPerService = 4;

/**
 * Caches each machine's score, which is the same for all tasks. Entries are indexed by the node's row in the
 * node table. `asOf` is the node's generation when the score was computed.
 */
const remembered = new WeakMap<Snapshot, { asOf: number; score: number }[]>();

/**
 * Returns the node's score. A permanent node scores 99 or more. An autoscaled node scores below 98 if it is
 * in use, and below 49 if it is empty.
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
  // Each job on the machine has a weight, which doubles at a fixed interval as the job ages. Add up the
  // weights, and compute when a single job would have had to start to have that total weight. The earlier
  // that start time, the higher the machine's score. The resulting order of machines does not depend on the
  // current time.
  return 98 - lateness(firstMs - doublingMs * Math.log2(jobs));
}

/**
 * Converts a timestamp into a score penalty, so that later times score lower. Each minute since 1970 adds one
 * millionth, the smallest score difference that breaks a tie. Ties within the same minute are broken by node
 * name.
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
  // Clamp each job's start time to the time at which the machine joined the cluster. A start time can be
  // earlier than that, because the creation time is used for a task that has not started yet.
  return Array.from(starts.values(), (startMs) => Math.max(startMs, joinedMs));
}
