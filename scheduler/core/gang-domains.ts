/**
 * Finds the racks and zones that could hold a whole gang, based on resources, taints and node affinity. The
 * result may include racks and zones in which the gang does not really fit. The scheduler's filter plugins
 * make the final decision. Pure functions.
 */

import { hostnameLabel } from '../../api/kinds/names.ts';
import { rackLabel, zoneLabel } from '../../api/kinds/nodes/node-labels.ts';
import { victimLimit } from '../../api/kinds/scheduling/priority-bands.ts';
import { admitsByAffinity } from './plugins/node-affinity.ts';
import { admitsByTaints } from './plugins/taint-toleration.ts';
import { clearable, type PreemptionState } from './preemption.ts';
import type { SchedulingTask } from './snapshot/scheduling-task.ts';
import type { Snapshot } from './snapshot/snapshot.ts';
import { selectsItself } from './snapshot/task-identity.ts';

/** A topology domain: the set of nodes whose label `key` has the value `value`. */
export interface Domain {
  key: string;
  value: string;
}

/**
 * A function that returns the amount of a resource that is available on a node. Some implementations count
 * only free capacity. Others also count capacity that could be freed.
 */
type AvailableAmount = (resource: string, slot: number) => number;

const freeOn =
  (snapshot: Snapshot): AvailableAmount =>
  (resource, slot) =>
    snapshot.resource(resource)?.free[slot] ?? 0;

/**
 * The node label keys that define how close together a gang is placed, in order of preference. The scheduler
 * first tries to fit the gang in one rack, and then in one zone.
 */
const topologyKeys = [rackLabel, zoneLabel];
/**
 * When placing a gang, the maximum number of domains to try at each topology level. For example, the
 * scheduler tries this many racks before it moves on to zones.
 */
const maxTries = 16;

/**
 * Returns the topology domains in which a gang of `count` copies of the task may fit, in the order in which
 * to try them. The order is racks, then zones, then `undefined`, which stands for the whole cluster. Racks
 * and zones are each sorted with the tightest fit first.
 *
 * If the gang has a `topologyKey`, the result holds only domains of that key, and no entry for the whole
 * cluster.
 */
export function gangDomains(snapshot: Snapshot, task: SchedulingTask, count: number): (Domain | undefined)[] {
  const fitting = (key: string): Domain[] => {
    const capacities = [...capacitiesIn(snapshot, task, { key, available: freeOn(snapshot) })];
    return capacities
      .filter(([, capacity]) => capacity >= count)
      .sort(([left, small], [right, large]) => small - large || (left < right ? -1 : 1))
      .map(([value]) => ({ key, value }));
  };
  const required = task.gang?.topologyKey;
  if (required !== undefined) return fitting(required);
  return [...topologyKeys.flatMap((key) => fitting(key).slice(0, maxTries)), undefined];
}

/**
 * Returns the topology domains that could fit `count` copies of the task if lower-priority tasks were
 * preempted. The gang's `topologyKey` defines the domains. The domain with the most free capacity comes
 * first.
 */
export function clearableDomains(
  cluster: Pick<PreemptionState, 'snapshot' | 'residents'>,
  task: SchedulingTask,
  count: number,
): Domain[] {
  const { snapshot } = cluster;
  const key = task.gang?.topologyKey;
  if (key === undefined) return [];
  const free = capacitiesIn(snapshot, task, { key, available: freeOn(snapshot) });
  const freeOf = (value: string): number => free.get(value) ?? 0;
  const limit = victimLimit(task);
  const available: AvailableAmount = (resource, slot) => clearable(cluster, { resource, slot, limit });
  return [...capacitiesIn(snapshot, task, { key, available })]
    .filter(([, capacity]) => capacity >= count)
    .map(([value]) => ({ key, value }))
    .sort((left, right) => freeOf(right.value) - freeOf(left.value) || (left.value < right.value ? -1 : 1));
}

/** Returns a copy of the task with a node selector that restricts the task to the given topology domain. */
export function withinDomain(task: SchedulingTask, domain: Domain | undefined): SchedulingTask {
  if (!domain) return task;
  const { key, value } = domain;
  return {
    ...task,
    nodeSelector: { ...task.nodeSelector, [key]: value },
    signature: `${task.signature} in ${key}=${value}`,
  };
}

/**
 * Returns an upper bound on how many copies of this task would fit in the cluster if the cluster were empty.
 */
export function emptyClusterCapacity(snapshot: Snapshot, task: SchedulingTask): number {
  let sum = 0;
  const most = mostOnNode(task, snapshot);
  const room: AvailableAmount = (resource, slot) => snapshot.resource(resource)?.allocatable[slot] ?? 0;
  for (let slot = 0; slot < snapshot.size; slot++) sum += Math.min(most, capacityOf(task, slot, room));
  return sum;
}

/**
 * Returns how many copies of the task fit in each topology domain, based on the domain's resources. Nodes
 * that the task cannot be scheduled on are not counted.
 */
function capacitiesIn(
  snapshot: Snapshot,
  task: SchedulingTask,
  { key, available }: { key: string; available: AvailableAmount },
): Map<string, number> {
  const capacities = new Map<string, number>();
  const isTolerated = admitsByTaints(task, snapshot);
  const isWanted = admitsByAffinity(task, snapshot);
  const most = mostOnNode(task, snapshot);
  for (let slot = 0; slot < snapshot.size; slot++) {
    const value = snapshot.labels[slot]?.[key];
    if (value === undefined || snapshot.unschedulable[slot] === 1 || snapshot.ready[slot] === 0) continue;
    if (!isTolerated(slot) || !isWanted(slot)) continue;
    const capacity = Math.min(most, capacityOf(task, slot, available));
    capacities.set(value, (capacities.get(value) ?? 0) + capacity);
  }
  return capacities;
}

/**
 * Returns how many copies of the task can share one node, ignoring resources. The limit is 1 if the task uses
 * a host port, or if the copies have anti-affinity to each other by hostname. Otherwise there is no limit.
 */
function mostOnNode({ ports, relations, identity }: SchedulingTask, { namespaces }: Snapshot): number {
  const isAlone = relations.far.some(
    ({ topologyKey, selector }) =>
      topologyKey === hostnameLabel && selectsItself(selector, identity.namespace, namespaces),
  );
  return isAlone || ports.length > 0 ? 1 : Number.MAX_SAFE_INTEGER;
}

/** Returns how many tasks with the given task's resource requests would fit on the node. */
function capacityOf({ requests }: SchedulingTask, slot: number, room: AvailableAmount): number {
  let capacity = Number.MAX_SAFE_INTEGER;
  for (const resource in requests)
    capacity = Math.min(capacity, Math.floor(Math.max(0, room(resource, slot)) / (requests[resource] ?? 1)));
  return capacity;
}
