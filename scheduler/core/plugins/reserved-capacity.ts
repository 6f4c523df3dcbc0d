/**
 * Schedules tasks that may use a Reservation. A Reservation holds capacity on nodes through placeholder
 * tasks. This plugin treats the unused part of that capacity as free for the Reservation's tasks, and prefers
 * it over other capacity. It replaces NodeResourcesFit for those tasks, and ignores all other tasks.
 */

import { feasible, type Plugin } from '../plugin.ts';
import type { SchedulingTask } from '../snapshot/scheduling-task.ts';
import type { Snapshot } from '../snapshot/snapshot.ts';
import { isFree, type Need, resourceNeeds, shortageOf } from './node-resources-fit.ts';

interface Reserved {
  reservation: string;
  requests: SchedulingTask['requests'];
  /**
   * The task's resource requests. If the task does not fit in the capacity that its Reservation holds on a
   * node, the node must have this much unreserved capacity free.
   */
  needs: readonly Need[];
  /**
   * The pending task's need for one of the node's allocatable `pods`. Every task implicitly requests `pods:
   * 1`, which enforces the node's pod limit. This request is kept apart because the node must satisfy it even
   * if a Reservation covers the task's CPU and memory.
   */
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
      ? 'the task fits in the capacity that its Reservation holds on this node'
      : "the task's Reservation does not have enough unused capacity for it on this node",
} satisfies Plugin<Reserved, Reserved>;

function reservedFor(task: SchedulingTask, snapshot: Snapshot): Reserved | undefined {
  const { reservation, requests } = task;
  if (reservation === undefined) return undefined;
  const needs = resourceNeeds(requests, snapshot);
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
