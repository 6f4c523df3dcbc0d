/**
 * Room for a task that has waited long, on the node whose tasks end soonest by their deadlines: it is kept, so that what comes
 * later does not take what becomes free. Until then it is lent to those who surely end before (backfill, as EASY and Slurm do).
 *
 * Invariant: the state is as it was afterwards.
 */
import type { MovingTools } from '../cell-trial.ts';
import { fitsWithout } from '../cell-trial.ts';
import type { ClusterState } from '../cluster-state.ts';
import type { SchedulingTask } from '../core/cell/scheduling-task.ts';
import type { Preemption } from '../core/preemption-index.ts';
import type { Decision } from '../core/schedule.ts';
import type { PlacedTask } from '../placed-task.ts';

/** Nodes that are tried out, the soonest first. */
const maxTries = 16;
/** Rooms kept at once, for tasks that are in no gang: a queue of large tasks must not close the cell to all others. */
const maxRooms = 16;
/** From a decision to the task's start, from when its deadline counts. */
const startMs = 30_000;

export interface Candidate {
  slot: number;
  leaving: readonly PlacedTask[];
  endsByMs: number;
}

/** Undefined: no tasks with deadlines leave enough, or the task will have its turn without that. */
export function roomByEnds(tools: MovingTools, task: SchedulingTask): Preemption | undefined {
  const { rooms, snapshot } = tools.state;
  if (rooms.nowMs === undefined || !rooms.isOvertaken(task)) return undefined;
  if (!task.gang && rooms.byEnds().length >= maxRooms) return undefined;
  const soonest = soonestEnds(tools, task);
  if (!soonest) return undefined;
  const { slot, endsByMs } = soonest;
  return { node: snapshot.names[slot] ?? '', slot, victims: [], overridesBudgets: false, endsByMs };
}

/** The node that has room for the task first, if nobody else takes what becomes free there. */
export function soonestEnds(tools: MovingTools, task: SchedulingTask): Candidate | undefined {
  const { state } = tools;
  const { snapshot } = state;
  const candidates: Candidate[] = [];
  for (let slot = 0; slot < snapshot.size; slot++) {
    const candidate = snapshot.present[slot] === 1 ? candidateOn(state, task, slot) : undefined;
    if (candidate) candidates.push(candidate);
  }
  const { rank } = snapshot;
  return candidates
    .sort((left, right) => left.endsByMs - right.endsByMs || rank[left.slot]! - rank[right.slot]!)
    .slice(0, maxTries)
    .find(({ slot, leaving }) => fitsWithout(tools, task, { slot, leaving }));
}

/** When enough of the node's tasks have ended; undefined: never, as far as is known. */
function candidateOn(state: ClusterState, task: SchedulingTask, slot: number): Candidate | undefined {
  const { residents, snapshot } = state;
  const missing = Object.entries(task.requests).map(([resource, amount]) => ({
    resource,
    amount: amount - (snapshot.resource(resource)?.free[slot] ?? 0),
  }));
  const timed = residents
    .on(slot)
    .flatMap(({ uid }) => state.placedTask(uid) ?? [])
    .map((placed) => ({ placed, endMs: state.rooms.endOf(placed) }))
    .filter(({ endMs }) => Number.isFinite(endMs))
    .sort((left, right) => left.endMs - right.endMs);
  const leaving: PlacedTask[] = [];
  for (const { placed, endMs } of timed) {
    leaving.push(placed);
    for (const one of missing) one.amount -= placed.requests[one.resource] ?? 0;
    if (missing.every(({ amount }) => amount <= 0)) return { slot, leaving, endsByMs: endMs };
  }
  return undefined;
}

/** A place in kept room for a task that ends before the room is wanted. */
export function backfill({ state, schedule }: MovingTools, task: SchedulingTask): Decision | undefined {
  const { nowMs } = state.rooms;
  if (nowMs === undefined) return undefined;
  const endMs = state.rooms.endIfStarted(task, nowMs + startMs);
  if (!Number.isFinite(endMs)) return undefined;
  for (const room of state.rooms.byEnds()) {
    if (room.endsByMs! < endMs) continue;
    let decision: Decision | undefined;
    state.attempt(() => {
      state.giveUpRoom(room.task.uid);
      decision = schedule(task);
      return false;
    });
    if (decision?.node === room.node) return decision;
  }
  return undefined;
}
