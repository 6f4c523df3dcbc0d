/**
 * Holds capacity for a task that has been pending for a long time. Newer tasks then cannot take the resources
 * as they become free. The chosen node is the one whose running tasks reach their deadlines first.
 * In the meantime, another task may use the held capacity if it is certain to finish before the capacity is
 * needed. This is called backfill, as in the EASY and Slurm schedulers.
 *
 * Invariant: the search for a node leaves the cluster state unchanged.
 */

import type { ClusterState } from '../cluster-state.ts';
import type { Preemption } from '../core/preemption-index.ts';
import type { Decision } from '../core/schedule.ts';
import type { SchedulingTask } from '../core/snapshot/scheduling-task.ts';
import type { SimulationContext } from '../eviction-simulation.ts';
import { fitsWithout } from '../eviction-simulation.ts';
import type { PlacedTask } from '../placed-task.ts';

/**
 * The maximum number of nodes to try when choosing where to hold capacity for a pending task. Each try
 * simulates placing the task on one node. The nodes whose capacity becomes free soonest are tried first.
 */
const maxTries = 16;
/**
 * The maximum number of pending tasks for which capacity is held at the same time. The limit prevents a
 * backlog of large tasks from blocking the whole cluster. It does not apply to gang members.
 */
const maxHolds = 16;
/**
 * The assumed delay between a scheduling decision and the task's start. The task's `activeDeadlineSeconds`
 * counts from that start.
 */
const startMs = 30_000;

export interface Candidate {
  slot: number;
  leaving: readonly PlacedTask[];
  endsByMs: number;
}

/**
 * Picks a node on which to set capacity aside for a pending task, so that newer tasks cannot starve it. The
 * capacity becomes free when the node's running tasks reach their deadlines.
 *
 * Returns undefined in these cases:
 * - The deadlines would not free enough capacity on any node.
 * - The task is not starving: no newer task of the same or lower priority has been placed ahead of it.
 * - Capacity is already set aside for the maximum number of tasks. Gang members are exempt from this limit.
 */
export function holdUntilDeadlines(tools: SimulationContext, task: SchedulingTask): Preemption | undefined {
  const { holds, snapshot } = tools.state;
  if (holds.nowMs === undefined || !holds.isOvertaken(task)) return undefined;
  if (!task.gang && holds.awaitingDeadlines().length >= maxHolds) return undefined;
  const soonest = soonestFreeNode(tools, task);
  if (!soonest) return undefined;
  const { slot, endsByMs } = soonest;
  return { node: snapshot.names[slot] ?? '', slot, victims: [], overridesBudgets: false, endsByMs };
}

/**
 * Returns the node on which the task would fit soonest, assuming that no other task takes the resources that
 * become free.
 */
export function soonestFreeNode(tools: SimulationContext, task: SchedulingTask): Candidate | undefined {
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

/**
 * Computes when a pending task will fit on the node, assuming that the node's running tasks end at their
 * deadlines. Returns undefined if the tasks with known deadlines would not free enough resources.
 */
function candidateOn(state: ClusterState, task: SchedulingTask, slot: number): Candidate | undefined {
  const { residents, snapshot } = state;
  const missing = Object.entries(task.requests).map(([resource, amount]) => ({
    resource,
    amount: amount - (snapshot.resource(resource)?.free[slot] ?? 0),
  }));
  const timed = residents
    .on(slot)
    .flatMap(({ uid }) => state.placedTask(uid) ?? [])
    .map((placed) => ({ placed, endMs: state.holds.endOf(placed) }))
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

/**
 * Backfill: the scheduler may be holding capacity for a pending task that cannot start yet. This function
 * places `task` on such capacity, but only if `task` will finish before the pending task needs it.
 */
export function backfill({ state, schedule }: SimulationContext, task: SchedulingTask): Decision | undefined {
  const { nowMs } = state.holds;
  if (nowMs === undefined) return undefined;
  const endMs = state.holds.endIfStarted(task, nowMs + startMs);
  if (!Number.isFinite(endMs)) return undefined;
  for (const hold of state.holds.awaitingDeadlines()) {
    if (hold.endsByMs! < endMs) continue;
    let decision: Decision | undefined;
    state.attempt(() => {
      state.takeHold(hold.task.uid);
      decision = schedule(task);
      return false;
    });
    if (decision?.node === hold.node) return decision;
  }
  return undefined;
}
