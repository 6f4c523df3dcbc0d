/**
 * Rejects nodes that lack the free resources that the task requests: cpu, memory, ephemeral-storage, extended
 * resources and pods.
 */

import { feasible, type Plugin, type Rejection } from '../plugin.ts';
import type { SchedulingTask } from '../snapshot/scheduling-task.ts';
import type { ResourceColumns, Snapshot } from '../snapshot/snapshot.ts';

export interface Need {
  resource: string;
  /**
   * The requested amount, in millicores for CPU and in whole units for other resources. Never 0: a request of
   * zero fits on every node, so it is not checked.
   */
  amount: number;
  /**
   * The allocatable, requested and free amounts of this resource on every node. Undefined if no node has the
   * resource.
   */
  columns: ResourceColumns | undefined;
}

export const nodeResourcesFit = {
  name: 'NodeResourcesFit',

  /**
   * Skips this filter for a task that is allowed to use the capacity of a Reservation. The ReservedRoom
   * plugin (reserved-capacity.ts) checks that task's resources instead.
   */
  preFilter: ({ requests, reservation }, snapshot) =>
    reservation === undefined ? resourceNeeds(requests, snapshot) : undefined,

  filter(needs, { size }, { column, mark }) {
    for (const { amount, columns } of needs) {
      if (columns) refuseWhereShort(columns.free, amount, column.subarray(0, size), mark);
      else refuseAll(column.subarray(0, size), mark);
    }
  },

  admits: (needs, _snapshot, slot) => isFree(needs, slot),

  cleared: () => undefined,

  explain: (needs, _snapshot, slot) => needs.flatMap((need) => shortageOf(need, slot)),

  /**
   * After a cluster event on a node, the scheduler retries a pending task only if the task now fits on that
   * node.
   */
  hint: (event, task, snapshot) =>
    (event.type !== 'NodeChanged' || event.changes.has('allocatable')) &&
    isFree(resourceNeeds(task.requests, snapshot), event.slot),
} satisfies Plugin<Need[]>;

/**
 * Reports whether the node has enough free capacity for every requested resource. Capacity that a Reservation
 * holds does not count as free.
 */
export function isFree(needs: readonly Need[], slot: number): boolean {
  for (let at = 0; at < needs.length; at++) {
    const { amount, columns } = needs[at]!;
    if (columns === undefined || amount > columns.free[slot]!) return false;
  }
  return true;
}

export function resourceNeeds(requests: SchedulingTask['requests'], snapshot: Snapshot): Need[] {
  const needs: Need[] = [];
  for (const resource in requests)
    needs.push({ resource, amount: requests[resource] ?? 0, columns: snapshot.resource(resource) });
  return needs;
}

/**
 * Rejects the nodes that have less than `amount` of a resource free. This is a separate function so that the
 * JavaScript engine can optimize it as one tight loop over two arrays.
 */
function refuseWhereShort(free: Float64Array, amount: number, verdicts: Uint8Array, mark: number): void {
  for (let slot = 0; slot < verdicts.length; slot++) {
    if (amount > free[slot]! && verdicts[slot] === feasible) verdicts[slot] = mark;
  }
}

function refuseAll(verdicts: Uint8Array, mark: number): void {
  for (let slot = 0; slot < verdicts.length; slot++) {
    if (verdicts[slot] === feasible) verdicts[slot] = mark;
  }
}

function freeOf(columns: ResourceColumns | undefined, slot: number): number {
  return columns?.free[slot] ?? 0;
}

export function shortageOf({ resource, amount, columns }: Need, slot: number): Rejection[] {
  const missing = amount - Math.max(0, freeOf(columns, slot));
  if (missing <= 0) return [];
  const allocatable = columns?.allocatable[slot] ?? 0;
  return [
    { reason: `insufficient ${resource}`, shortage: { resource, missing, requested: amount, allocatable } },
  ];
}
