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
 * An autoscaled node's score depends on the jobs that run on it. Each service task on the node counts as this
 * many extra jobs, because a service never finishes and so keeps the node in use.
 */
const jobsPerService = 4;

/**
 * Caches each machine's score, which is the same for all tasks. Entries are indexed by the node's row in the
 * node table. `asOf` is the node's generation when the score was computed.
 */
const remembered = new WeakMap<Snapshot, { asOf: number; score: number }[]>();

/**
 * Returns the node's score, which falls into one of three ranges:
 * - 99 or more: a permanent node, which the autoscaler never removes.
 * - Below 98: an autoscaled node that is in use.
 * - Below 49: an empty autoscaled node.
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
  // Machines with older jobs, and with more jobs, score higher. A job's weight doubles with every
  // `doublingMs` of age. The sum of the weights is converted back to a start time. For example, two jobs that
  // started at time T count as one job that started at T - `doublingMs`. An earlier time scores higher.
  // Because only start times are used, the ranking does not depend on the current time.
  return 98 - lateness(firstMs - doublingMs * Math.log2(jobs));
}

/**
 * Converts a timestamp into a score penalty, so that later times score lower. The penalty is one millionth
 * per minute since 1970. One millionth is the smallest score difference that the scheduler distinguishes.
 * Times within the same minute get the same penalty, and the node name then breaks the tie.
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
  // Treat no job as having started before the machine joined the cluster. A task that has not started yet
  // uses its creation time as its start time, and the task may be older than the machine.
  return Array.from(starts.values(), (startMs) => Math.max(startMs, joinedMs));
}
