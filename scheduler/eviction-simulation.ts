/**
 * Simulates removing some tasks from a node. The simulation runs on the cluster state and is rolled back
 * afterwards.
 */
import type { ClusterState } from './cluster-state.ts';
import type { Decision } from './core/schedule.ts';
import { type SchedulingTask, schedulingTask } from './core/snapshot/scheduling-task.ts';
import { type PlacedTask, unbound } from './placed-task.ts';

export interface SimulationContext {
  state: ClusterState;
  /**
   * Runs the real scheduling algorithm for one task. If no node fits, the result does not have to explain
   * why, because the eviction simulation does not use the explanation.
   */
  schedule(task: SchedulingTask): Decision | undefined;
}

interface Trial {
  slot: number;
  leaving: readonly PlacedTask[];
  /**
   * The tasks in `leaving` that must be rescheduled after the simulation removes them from the node. The
   * simulation succeeds only if each of them fits on another node.
   */
  moving?: readonly PlacedTask[];
}

/**
 * Checks whether removing some tasks from a node would make room for the pending `task`. The check is a
 * simulation, and leaves the cluster state unchanged.
 *
 * `leaving` lists all the tasks to remove. `moving` is the subset of them that must keep running elsewhere.
 * The result is true if the scheduler would place the pending task on that node, and would find another node
 * for every task in the subset.
 */
export function fitsWithout(
  { state, schedule }: SimulationContext,
  task: SchedulingTask,
  { slot, leaving, moving = [] }: Trial,
): boolean {
  const node = state.snapshot.names[slot] ?? '';
  let isPossible = false;
  state.attempt(() => {
    for (const { uid } of leaving) state.setAside(uid);
    if (schedule(task)?.node !== node) return false;
    state.assume(task, node);
    isPossible = moving.every((placed) => {
      const moved = schedulingTask(unbound(placed.task!));
      const place = schedule(moved)?.node;
      if (place === undefined || place === node) return false;
      state.assume(moved, place);
      return true;
    });
    return false;
  });
  return isPossible;
}
