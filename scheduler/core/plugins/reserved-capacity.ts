/**
 * Schedules tasks that may use a Reservation. Capacity that the Reservation's placeholder tasks hold and no
 * task uses counts as free for these tasks, and is preferred over other capacity. For these tasks the plugin
 * replaces NodeResourcesFit. It ignores all other tasks.
 */

import { feasible, type Plugin } from '../plugin.ts';
import type { SchedulingTask } from '../snapshot/scheduling-task.ts';
import type { Snapshot } from '../snapshot/snapshot.ts';
import { isFree, type Need, needsOf, shortageOf } from './node-resources-fit.ts';

interface Reserved {
  reservation: string;
  requests: SchedulingTask['requests'];
  /**
   * The resources that the task needs from the node's unreserved capacity if it does not fit in the capacity
   * that its Reservation holds.
   */
  needs: readonly Need[];
  /** The `pods` resource, which the task needs from the node even if it runs on a Reservation's capacity. */
  places: readonly Need[];
}

export const reservedCapacity = {
  name: 'ReservedRoom',

  preFilter: reservedFor,

  filter(state, snapshot, { column, mark }) {
    for (let slot = 0; slot < snapshot.size; slot++)
      if (column[slot] === feasible && !fitsOnNode(state, snapshot, slot)) column[slot] = mark;
  },

  admits: fitsOnNode,

  cleared: () => undefined,

  explain: ({ needs }, _snapshot, slot) => needs.flatMap((need) => shortageOf(need, slot)),

  hint(event, task, snapshot) {
    const state = reservedFor(task, snapshot);
    return state === undefined || fitsOnNode(state, snapshot, event.slot);
  },

  preScore: reservedFor,

  score(state, snapshot, scores) {
    for (let slot = 0; slot < snapshot.size; slot++) scores[slot] = scoreOf(state, snapshot, slot);
  },

  scoreSlot: scoreOf,

  explainScore: (state, snapshot, slot) =>
    isInUnit(state, snapshot, slot)
      ? "fits in the task's reservation on this node"
      : 'no reserved capacity for the task on this node',
} satisfies Plugin<Reserved, Reserved>;

function reservedFor(task: SchedulingTask, snapshot: Snapshot): Reserved | undefined {
  const { reservation, requests } = task;
  if (reservation === undefined) return undefined;
  const needs = needsOf(requests, snapshot);
  return { reservation, requests, needs, places: needs.filter(({ resource }) => resource === 'pods') };
}

function fitsOnNode(state: Reserved, snapshot: Snapshot, slot: number): boolean {
  return isInUnit(state, snapshot, slot) || isFree(state.needs, slot);
}

function isInUnit({ reservation, requests, places }: Reserved, snapshot: Snapshot, slot: number): boolean {
  return snapshot.units.choose(slot, reservation, requests) !== undefined && isFree(places, slot);
}

function scoreOf(state: Reserved, snapshot: Snapshot, slot: number): number {
  return isInUnit(state, snapshot, slot) ? 100 : 0;
}
