/**
 * Converts unschedulable tasks into demand for new machines: groups equivalent tasks and finds the machine
 * types that can run each group.
 */
import { hostnameLabel } from '../../api/kinds/names.ts';
import { feasibleSlots } from '../core/schedule.ts';
import { classKeyOf } from '../core/snapshot/class-key.ts';
import type { NodeFacts } from '../core/snapshot/node-facts.ts';
import type { SchedulingTask } from '../core/snapshot/scheduling-task.ts';
import { type Cover, coverOf, type Demand, isBetter, type MachineKind } from './machine-cover.ts';
import type { PlacementSimulation } from './placement-simulation.ts';

/**
 * One option for a scale-up: a node pool, its machine type and cost, and the maximum number of machines that
 * it may still add.
 */
export interface Supply {
  pool: string;
  /** A cloud pool has one supply for each offer. Together they may add `atMost` machines. */
  offer?: string;
  /**
   * A template of the node that a new machine in this pool would become. The node name in the template is not
   * a real name.
   */
  machine: NodeFacts;
  /** The cost of one machine. Positive, and in the same unit for all pools. */
  cost: number;
  atMost: number;
}

/** A group of tasks with identical scheduling requirements. */
export interface TaskClass {
  key: string;
  tasks: SchedulingTask[];
}

let machineCount = 0;

/** Creates a simulated node for a machine that has not been provisioned yet. */
export function simulatedNode({ pool, machine }: Pick<Supply, 'pool' | 'machine'>): NodeFacts {
  const name = `${pool} to come ${String(++machineCount).padStart(9, '0')}`;
  return { ...machine, name, labels: { ...machine.labels, [hostnameLabel]: name } };
}

export function classesOf({ state }: PlacementSimulation, tasks: readonly SchedulingTask[]): TaskClass[] {
  const classes = new Map<string, TaskClass>();
  for (const task of tasks) {
    // Tasks with identical scheduling requirements get the same key and so form one group. The key also includes
    // the task's gang, so that its members are not mixed with other tasks.
    const key = `${classKeyOf(task, state.snapshot)}\n${task.gang?.key ?? ''}`;
    const known = classes.get(key);
    if (known) known.tasks.push(task);
    else classes.set(key, { key, tasks: [task] });
  }
  return [...classes.values()];
}

/**
 * Estimates the cheapest scale-up that can run the pending tasks. Returns the number of machines to add from
 * each node pool, in the order in which `supplies` lists the pools.
 *
 * The estimate packs tasks onto machines by their resource requests, without simulating each placement.
 * `limits` can cap that packing: for a group of equivalent tasks, it gives the most tasks that may share one
 * machine.
 */
export function machinesFor(
  trial: PlacementSimulation,
  classes: readonly TaskClass[],
  { supplies, limits }: { supplies: readonly Supply[]; limits: ReadonlyMap<string, number> },
): number[] {
  const kinds = supplies.map(({ pool, machine, cost, atMost }) => ({
    allocatable: { pods: Number.POSITIVE_INFINITY, ...machine.allocatable },
    cost,
    atMost,
    group: pool,
  }));
  const takers = feasibleSupplies(trial, classes, supplies);
  const demands = classes.flatMap((one, at) =>
    demandsOf(one, { supplies, kinds, takers: takers[at]!, perMachine: limits.get(one.key) }),
  );
  return coverOf(kinds, demands).machines;
}

/**
 * For each group of equivalent tasks, finds the node pools that can run those tasks. Each pool is returned as
 * its index in the `supplies` array. A pool qualifies if its machines pass the scheduler's filters. Topology
 * spread constraints are ignored here, because a later simulation checks them.
 */
function feasibleSupplies(
  { state, profile }: PlacementSimulation,
  classes: readonly TaskClass[],
  supplies: readonly Supply[],
): number[][] {
  const samples = new Map<string, number>();
  for (const [at, supply] of supplies.entries()) {
    if (supply.atMost <= 0) continue;
    const sample = simulatedNode(supply);
    state.setNode(sample);
    samples.set(sample.name, at);
  }
  const takers = classes.map(({ tasks: [first] }) => {
    if (!first) return [];
    const anywhere = { ...first, relations: { ...first.relations, spread: [] } };
    return feasibleSlots(profile, state.snapshot, anywhere).flatMap(
      (slot) => samples.get(state.snapshot.names[slot] ?? '') ?? [],
    );
  });
  for (const name of samples.keys()) state.removeNode(name);
  return takers;
}

interface Choice {
  supplies: readonly Supply[];
  kinds: readonly MachineKind[];
  takers: readonly number[];
  perMachine: number | undefined;
}

/**
 * Converts a group of equivalent tasks into requests for machine capacity (`Demand`). Tasks that must spread
 * over topology domains, such as zones, produce one request per domain. A gang that must stay in one domain
 * produces a single request, for the cheapest domain.
 */
function demandsOf(
  { tasks }: TaskClass,
  { supplies, kinds, takers, perMachine = Number.POSITIVE_INFINITY }: Choice,
): Demand[] {
  const [first] = tasks;
  if (!first || takers.length === 0) return [];
  const { requests, relations, gang } = first;
  const demand: Demand = { requests, count: tasks.length, perMachine, kinds: takers };
  const spread = relations.spread.find(({ isHard, topologyKey }) => isHard && topologyKey !== hostnameLabel);
  const key = gang?.topologyKey ?? spread?.topologyKey;
  if (key === undefined) return [demand];
  const domains = Map.groupBy(takers, (kind) => supplies[kind]?.machine.labels[key] ?? '');
  const options = [...domains.values()].map((own) => ({ ...demand, kinds: own }));
  if (gang?.topologyKey === undefined)
    return options.map((one) => ({ ...one, count: Math.ceil(tasks.length / domains.size) }));
  let best: { one: Demand; cover: Cover } | undefined;
  for (const one of options) {
    const cover = coverOf(kinds, [one]);
    if (!best || isBetter(cover, best.cover)) best = { one, cover };
  }
  return best ? [best.one] : [];
}
