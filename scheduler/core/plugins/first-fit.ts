/**
 * Fills machines that come and go so that some of them become free and can go: first those that are likely to stay
 * longest, as many jobs run there, or some have run for long; empty ones last, the oldest first. Nodes that stay anyway
 * come before them all (docs/design/0029).
 *
 * It breaks ties alone, so that others decide before, and has a say where there are such machines, on tasks that end by
 * themselves: services can be moved when a machine is to go.
 */
import { timestamp } from '../../../api/meta/object-meta.ts';
import { notStarted } from '../cell/residents.ts';
import type { SchedulingTask } from '../cell/scheduling-task.ts';
import type { Snapshot } from '../cell/snapshot.ts';
import type { Plugin } from '../plugin.ts';
import { bestFit, type Packed } from './best-fit.ts';

export const firstFit = {
  name: 'FirstFit',

  preScore: (
    task: Pick<SchedulingTask, 'requests' | 'livesLong'>,
    snapshot: Snapshot,
  ): Packed[] | undefined =>
    task.livesLong || snapshot.machines.count === 0 ? undefined : bestFit.preScore(task, snapshot),

  score(packed, snapshot, scores) {
    for (let slot = 0; slot < snapshot.size; slot++) scores[slot] = scoreAt(packed, snapshot, slot);
  },

  explainScore(_packed, snapshot, slot) {
    const joinedMs = snapshot.machines.joinedMs(slot);
    if (joinedMs === undefined) return 'it stays, whatever runs there';
    const starts = jobStarts(snapshot, slot, joinedMs);
    if (starts.length === 0) return `nothing runs there, it came at ${timestamp(joinedMs)}`;
    const jobs = starts.length === 1 ? 'one job' : `${starts.length} jobs, the first`;
    return `tasks of ${jobs} there since ${timestamp(Math.min(...starts))}`;
  },

  scoreSlot: scoreAt,
} satisfies Plugin<never, Packed[]>;

/** A job that has run so much longer than another counts twice as much: what has run for long goes on for long. */
const doublingMs = 30 * 60_000;
/** Of services, which do not end by themselves: each keeps a machine as long as so many jobs more. */
const jobsPerService = 4;

/** By slot: the score of a machine, which is the same for all tasks, and the generation that it is of. */
const remembered = new WeakMap<Snapshot, { asOf: number; score: number }[]>();

/** Nodes that stay from 99 on, machines in use below 98, empty ones below 49. */
function scoreAt(packed: Packed[], snapshot: Snapshot, slot: number): number {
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
  // Since when a single job would have to run to count as much. All double alike, so the order needs no clock.
  return 98 - lateness(firstMs - doublingMs * Math.log2(jobs));
}

/** Ties are told apart by millionths: one for each minute since 1970. Within the same one, names decide. */
function lateness(ms: number): number {
  return Math.min(49, Math.floor(ms / 60_000) / 1e6);
}

/** Since when each job runs on the machine; a task without a job counts as one, one that is not bound yet as none. */
function jobStarts({ residents }: Snapshot, slot: number, joinedMs: number): number[] {
  const starts = new Map<string, number>();
  for (const { uid, job = uid, startedMs, isReservation } of residents.on(slot)) {
    if (isReservation || startedMs === notStarted) continue;
    starts.set(job, Math.min(starts.get(job) ?? startedMs, startedMs));
  }
  // Who waited for the machine, and has no start yet, is known by when it was made.
  return Array.from(starts.values(), (startMs) => Math.max(startMs, joinedMs));
}
