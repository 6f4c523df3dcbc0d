/** What refused tasks ask of machines that could be fetched: like tasks together, each with the machines that would take one. */
import { hostnameLabel } from '../../api/kinds/names.ts';
import { classKeyOf } from '../core/cell/class-key.ts';
import type { NodeFacts } from '../core/cell/node-facts.ts';
import type { SchedulingTask } from '../core/cell/scheduling-task.ts';
import { feasibleSlots } from '../core/schedule.ts';
import { type Cover, coverOf, type Demand, isBetter, type MachineKind } from './machine-cover.ts';
import type { Trial } from './trial.ts';

/** Machines that could be fetched. */
export interface Supply {
  pool: string;
  /** What one of them is as a node, but for its name. */
  machine: NodeFacts;
  /** Above 0, in the unit of all pools. */
  cost: number;
  atMost: number;
}

/** Tasks that are alike. */
export interface TaskClass {
  key: string;
  tasks: SchedulingTask[];
}

let machineCount = 0;

/** A machine that is not there yet, as a node. */
export function machineOf({ pool, machine }: Pick<Supply, 'pool' | 'machine'>): NodeFacts {
  const name = `${pool} to come ${String(++machineCount).padStart(9, '0')}`;
  return { ...machine, name, labels: { ...machine.labels, [hostnameLabel]: name } };
}

export function classesOf({ state }: Trial, tasks: readonly SchedulingTask[]): TaskClass[] {
  const classes = new Map<string, TaskClass>();
  for (const task of tasks) {
    // A gang finds its place as a whole, so it is a class of its own.
    const key = `${classKeyOf(task, state.snapshot)}\n${task.gang ? task.job : ''}`;
    const known = classes.get(key);
    if (known) known.tasks.push(task);
    else classes.set(key, { key, tasks: [task] });
  }
  return [...classes.values()];
}

/** The cheapest machines for them, as far as sums can tell. `limits`: by class, how many of it go on one machine. */
export function machinesFor(
  trial: Trial,
  classes: readonly TaskClass[],
  { supplies, limits }: { supplies: readonly Supply[]; limits: ReadonlyMap<string, number> },
): number[] {
  const kinds = supplies.map(({ machine, cost, atMost }) => ({
    room: { pods: Number.POSITIVE_INFINITY, ...machine.allocatable },
    cost,
    atMost,
  }));
  const takers = takersOf(trial, classes, supplies);
  const demands = classes.flatMap((one, at) =>
    demandsOf(one, { supplies, kinds, takers: takers[at]!, perMachine: limits.get(one.key) }),
  );
  return coverOf(kinds, demands).machines;
}

/** Of each class: which machines would take one of it, as the core says. What spreads them is left to the trial. */
function takersOf(
  { state, profile }: Trial,
  classes: readonly TaskClass[],
  supplies: readonly Supply[],
): number[][] {
  const samples = new Map<string, number>();
  for (const [at, supply] of supplies.entries()) {
    if (supply.atMost <= 0) continue;
    const sample = machineOf(supply);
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

/** One for each domain that they have to be spread over; a gang that must stay together goes where it costs least. */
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
  const domains = new Map<string, number[]>();
  for (const kind of takers) {
    const value = supplies[kind]?.machine.labels[key] ?? '';
    domains.set(value, [...(domains.get(value) ?? []), kind]);
  }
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
