/**
 * Which machines to fetch for tasks that fit nowhere. Sums say what would be cheapest (machine-cover.ts), the
 * scheduler's core places the tasks on machines of that kind which do not exist yet, and those it uses are fetched:
 *
 *   refused tasks ──demand──▶ machines ──trial──▶ used ones, and who is left
 *                     ▲                              │
 *                     └── what sums do not see ──────┘
 */
import { classesOf, machineOf, machinesFor, type Supply, type TaskClass } from './demand.ts';
import type { Refused, Trial } from './trial.ts';

export interface Growth {
  /** By name, as they stand on the copy of the cell: of which pool they would be. */
  machines: ReadonlyMap<string, string>;
  /** Whom no machine would help, and why not. */
  unserved: readonly Refused[];
}

/** Who is left after so many tries is looked at again when the machines have come. */
const maxRounds = 12;

/** Whoever is served stays placed on the trial, and the machines on its copy of the cell. */
export function growthFor(trial: Trial, refused: readonly Refused[], supplies: readonly Supply[]): Growth {
  const planned = new PlannedMachines(trial, supplies);
  /** By class: on one machine go no more than this. */
  const limits = new Map<string, number>();
  const refusedTwice: Refused[] = [];
  let refusedOnce = new Set<string>();
  let waiting = refused;
  for (let round = 0; round < maxRounds && waiting.length > 0; round++) {
    const tasks = waiting.map(({ task }) => task);
    const classes = classesOf(trial, tasks);
    const added = planned.add(machinesFor(trial, classes, { supplies: planned.left(), limits }));
    if (added.size === 0) break;
    const still = new Map(trial.place(tasks).map((one) => [one.task.uid, one]));
    planned.dropUnused(added);
    const gotNone = new Set<string>();
    for (const one of classes) {
      const left = one.tasks.flatMap(({ uid }) => still.get(uid) ?? []);
      if (left.length === 0) continue;
      limits.set(one.key, Math.max(1, mostOnOne(trial, one, added)));
      if (left.length < one.tasks.length) continue;
      gotNone.add(one.key);
      if (!refusedOnce.has(one.key)) continue;
      refusedTwice.push(...left);
      for (const { task } of left) still.delete(task.uid);
    }
    refusedOnce = gotNone;
    waiting = [...still.values()];
  }
  return { machines: planned.machines, unserved: [...refusedTwice, ...waiting] };
}

function mostOnOne(trial: Trial, { tasks }: TaskClass, machines: ReadonlySet<string>): number {
  const counts = new Map<string, number>();
  let most = 0;
  for (const { uid } of tasks) {
    const node = trial.nodeOf(uid);
    if (node === undefined || !machines.has(node)) continue;
    const count = (counts.get(node) ?? 0) + 1;
    counts.set(node, count);
    most = Math.max(most, count);
  }
  return most;
}

class PlannedMachines {
  readonly machines = new Map<string, string>();
  readonly #trial: Trial;
  readonly #supplies: readonly Supply[];

  constructor(trial: Trial, supplies: readonly Supply[]) {
    this.#trial = trial;
    this.#supplies = supplies;
  }

  /** What could still be fetched. */
  left(): Supply[] {
    const planned = new Map<string, number>();
    for (const pool of this.machines.values()) planned.set(pool, (planned.get(pool) ?? 0) + 1);
    return this.#supplies.map((supply) => ({
      ...supply,
      atMost: supply.atMost - (planned.get(supply.pool) ?? 0),
    }));
  }

  /** So many of each supply; gives their names. */
  add(counts: readonly number[]): Set<string> {
    const added = new Set<string>();
    for (const [at, count] of counts.entries()) {
      for (let one = 0; one < count; one++) {
        const facts = machineOf(this.#supplies[at]!);
        this.#trial.state.setNode(facts);
        this.machines.set(facts.name, this.#supplies[at]!.pool);
        added.add(facts.name);
      }
    }
    return added;
  }

  dropUnused(names: ReadonlySet<string>): void {
    for (const name of names) {
      if (this.#trial.isUsed(name)) continue;
      this.#trial.state.removeNode(name);
      this.machines.delete(name);
    }
  }
}
