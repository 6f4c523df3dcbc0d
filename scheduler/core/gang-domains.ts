/**
 * Where a gang could go together: the racks and zones with room for it, judged by resources, taints and node affinity.
 * An upper bound: whether the tasks really fit is for the filters to say. Pure.
 */

import { hostnameLabel } from '../../api/kinds/names.ts';
import { zoneLabel } from '../../api/kinds/nodes/node-labels.ts';
import { victimLimit } from '../../api/kinds/scheduling/priority-bands.ts';
import type { SchedulingTask } from './cell/scheduling-task.ts';
import type { Snapshot } from './cell/snapshot.ts';
import { selectsItself } from './cell/task-identity.ts';
import { rackLabel } from './cell/topology.ts';
import { admitsByAffinity } from './plugins/node-affinity.ts';
import { admitsByTaints } from './plugins/taint-toleration.ts';
import { clearable, type VictimCell } from './preemption.ts';

/** Nodes with this label value. */
export interface Domain {
  key: string;
  value: string;
}

/** What a node has of a resource, or would have. */
type Room = (resource: string, slot: number) => number;

const freeOn =
  (snapshot: Snapshot): Room =>
  (resource, slot) =>
    snapshot.resource(resource)?.free[slot] ?? 0;

/** From near to far. */
const topologyKeys = [rackLabel, zoneLabel];
/** Domains of one level that are tried; beyond these the next level is. */
const maxTries = 16;

/**
 * Domains that may have room for `count` of such tasks, in the order to be tried: nearest level first, and in
 * it the one that would be filled up best. Undefined stands for the whole cell; a gang that must stay
 * within one domain of its `topologyKey` never gets it, and has no next level: all domains are tried.
 */
export function gangDomains(snapshot: Snapshot, task: SchedulingTask, count: number): (Domain | undefined)[] {
  const fitting = (key: string): Domain[] => {
    const capacities = [...capacitiesIn(snapshot, task, { key, room: freeOn(snapshot) })];
    return capacities
      .filter(([, capacity]) => capacity >= count)
      .sort(([left, small], [right, large]) => small - large || (left < right ? -1 : 1))
      .map(([value]) => ({ key, value }));
  };
  const required = task.gang?.topologyKey;
  if (required !== undefined) return fitting(required);
  return [...topologyKeys.flatMap((key) => fitting(key).slice(0, maxTries)), undefined];
}

/** Domains of its `topologyKey` that could take `count` of such tasks if lesser ones left; those with most room now first. */
export function clearableDomains(
  cell: Pick<VictimCell, 'snapshot' | 'residents'>,
  task: SchedulingTask,
  count: number,
): Domain[] {
  const { snapshot } = cell;
  const key = task.gang?.topologyKey;
  if (key === undefined) return [];
  const free = capacitiesIn(snapshot, task, { key, room: freeOn(snapshot) });
  const freeOf = (value: string): number => free.get(value) ?? 0;
  const limit = victimLimit(task.priority);
  const room: Room = (resource, slot) => clearable(cell, { resource, slot, limit });
  return [...capacitiesIn(snapshot, task, { key, room })]
    .filter(([, capacity]) => capacity >= count)
    .map(([value]) => ({ key, value }))
    .sort((left, right) => freeOf(right.value) - freeOf(left.value) || (left.value < right.value ? -1 : 1));
}

/** The task as it may go to this domain alone. */
export function withinDomain(task: SchedulingTask, domain: Domain | undefined): SchedulingTask {
  if (!domain) return task;
  const { key, value } = domain;
  return {
    ...task,
    nodeSelector: { ...task.nodeSelector, [key]: value },
    signature: `${task.signature} in ${key}=${value}`,
  };
}

/** How many such tasks the cell could hold at most if nothing else were in it. */
export function emptyCellCapacity(snapshot: Snapshot, task: SchedulingTask): number {
  let sum = 0;
  const most = mostOnNode(task, snapshot);
  const room: Room = (resource, slot) => snapshot.resource(resource)?.allocatable[slot] ?? 0;
  for (let slot = 0; slot < snapshot.size; slot++) sum += Math.min(most, capacityOf(task, slot, room));
  return sum;
}

/** By domain: how many of the tasks its nodes have resources for, those that refuse them left out. */
function capacitiesIn(
  snapshot: Snapshot,
  task: SchedulingTask,
  { key, room }: { key: string; room: Room },
): Map<string, number> {
  const capacities = new Map<string, number>();
  const isTolerated = admitsByTaints(task, snapshot);
  const isWanted = admitsByAffinity(task, snapshot);
  const most = mostOnNode(task, snapshot);
  for (let slot = 0; slot < snapshot.size; slot++) {
    const value = snapshot.labels[slot]?.[key];
    if (value === undefined || snapshot.unschedulable[slot] === 1 || snapshot.ready[slot] === 0) continue;
    if (!isTolerated(slot) || !isWanted(slot)) continue;
    const capacity = Math.min(most, capacityOf(task, slot, room));
    capacities.set(value, (capacities.get(value) ?? 0) + capacity);
  }
  return capacities;
}

/** One, of tasks that want the same port of it, or no other of their kind there. */
function mostOnNode({ ports, relations, identity }: SchedulingTask, { namespaces }: Snapshot): number {
  const isAlone = relations.far.some(
    ({ topologyKey, selector }) =>
      topologyKey === hostnameLabel && selectsItself(selector, identity.namespace, namespaces),
  );
  return isAlone || ports.length > 0 ? 1 : Number.MAX_SAFE_INTEGER;
}

/** How many of the tasks one node has resources for. */
function capacityOf({ requests }: SchedulingTask, slot: number, room: Room): number {
  let capacity = Number.MAX_SAFE_INTEGER;
  for (const resource in requests)
    capacity = Math.min(capacity, Math.floor(Math.max(0, room(resource, slot)) / (requests[resource] ?? 1)));
  return capacity;
}
