/**
 * The four priority bands from Borg. A band is a range of priority values. Separate from priority-class.ts,
 * so that clients need not load its schema.
 */

/**
 * The bands, from the highest to the lowest (Borg, EuroSys'15 section 2.5). `priority` is the value of the
 * built-in class of that name, and `lowest` is the effective priority at which the band begins.
 */
export const bands = [
  {
    name: 'monitoring',
    priority: 300_000,
    lowest: 300_000,
    description: 'For monitoring and other infrastructure that observes the other workloads.',
  },
  {
    name: 'production',
    priority: 200_000,
    lowest: 200_000,
    description: 'For user-facing services. Tasks in this band never preempt each other.',
  },
  {
    name: 'batch',
    priority: 100_000,
    lowest: 0,
    description: 'For work that can wait and be restarted. This is the default class of Gantry jobs.',
  },
  {
    name: 'best-effort',
    priority: 0,
    lowest: Number.NEGATIVE_INFINITY,
    description: 'For work that runs only on spare capacity.',
  },
] as const;

/** The system PriorityClasses that Kubernetes add-ons refer to. Both are in the highest band. */
export const systemClasses = [
  {
    name: 'system-node-critical',
    priority: 1_000_000_000,
    description: 'For system tasks that a node needs in order to function.',
  },
  {
    name: 'system-cluster-critical',
    priority: 999_999_000,
    description: 'For system tasks that the cluster needs in order to function.',
  },
] as const;

export type Band = (typeof bands)[number]['name'];

/** The class of a Gantry job or task that names none. A Kubernetes pod gets no class (docs/design/0056). */
export const defaultPriorityClassName = 'batch' satisfies Band;

export interface Prioritized {
  priority?: number | undefined;
  priorityClassName?: string | undefined;
}

/**
 * Returns the number by which tasks are compared, which all other functions in this file expect. It is the
 * task's priority, with one exception. The class `best-effort` has the value 0, like a pod without a class,
 * but must yield to such a pod. It therefore ranks between 0 and -1.
 */
export function effectivePriority({ priority = 0, priorityClassName }: Prioritized): number {
  return priority === 0 && priorityClassName === 'best-effort' ? -0.5 : priority;
}

export function bandOf(priority: number): Band {
  return bands.find(({ lowest }) => priority >= lowest)?.name ?? 'best-effort';
}

/**
 * Returns whether tasks of this priority affect cluster autoscaling. Best-effort tasks use only spare
 * capacity, so they neither trigger a scale-up nor prevent a scale-down.
 */
export function affectsClusterAutoscaling(priority: number): boolean {
  return bandOf(priority) !== 'best-effort';
}

/** Returns the rank of a priority's band: 0 for the highest band, increasing for each lower band. */
export function bandRank(priority: number): number {
  return bands.findIndex(({ name }) => name === bandOf(priority));
}

/**
 * Returns a task's preemption threshold: the task may preempt only tasks whose effective priority is below it.
 * Production tasks never preempt each other. Tasks of the default class preempt only lower bands too, because
 * their author did not choose to rank them above the pods that have no class or a class with a small value.
 */
export function victimLimit({ priority = 0, priorityClassName }: Prioritized): number {
  const band = bands.find(({ lowest }) => priority >= lowest);
  const sparesOwnBand = band?.name === 'production' || priorityClassName === defaultPriorityClassName;
  return band && sparesOwnBand ? band.lowest : priority;
}

/**
 * The weight of each priority band when all tasks on a node must stop before a deadline. The bands are
 * stopped one after another, and each gets a part of the time in proportion to its weight.
 */
const deadlineWeights: Readonly<Record<Band, number>> = {
  monitoring: 3,
  production: 4,
  batch: 2,
  'best-effort': 1,
};

/**
 * Returns the next tasks to stop when all tasks on a node must stop by a deadline. Tasks are stopped one
 * priority band at a time, lowest band first. `share` says how long these tasks may take to stop, as a
 * fraction (0 to 1) of the remaining time. Returns undefined if there are no tasks.
 */
export function nextBandToEvict<T>(
  tasks: readonly T[],
  priorityOf: (task: T) => number,
): { band: Band; tasks: T[]; share: number } | undefined {
  const bandsOfTasks = new Set(tasks.map((task) => bandOf(priorityOf(task))));
  const present = bands.map(({ name }) => name).filter((name) => bandsOfTasks.has(name));
  const band = present.at(-1);
  if (band === undefined) return undefined;
  const parts = present.reduce((sum, name) => sum + deadlineWeights[name], 0);
  return {
    band,
    tasks: tasks.filter((task) => bandOf(priorityOf(task)) === band),
    share: deadlineWeights[band] / parts,
  };
}
