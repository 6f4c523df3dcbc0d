/**
 * Predicts where tasks would be placed if they were created now. It runs the real scheduler, including gang
 * scheduling and preemption, on a copy of the cluster in which victims terminate immediately. Has no side
 * effects.
 */
import type { Task } from '../../api/kinds/resources.ts';
import { splitKey } from '../../api/meta/object-meta.ts';
import type { Batch } from '../batch.ts';
import { type ClusterObjects, objectsOf } from '../cluster-objects.ts';
import type { Explanation } from '../core/explain.ts';
import { Profile } from '../core/profile.ts';
import { SchedulerCore } from '../scheduler-core.ts';

/** The cluster objects and scheduler settings on which a plan is simulated. */
export interface PlanInput extends ClusterObjects {
  /** The existing tasks. Unbound and terminated tasks use no capacity and are ignored. */
  tasks: readonly Task[];
  /** The profile of the scheduler to simulate. If unset, the default profile is used. */
  profile?: Profile;
  /** Whether tasks may preempt lower-priority tasks. Defaults to true. */
  preempts?: boolean;
}

export type PlannedTask = { task: Task } & (
  | { node: string; displaces: string[] }
  | { node: undefined; explanation: Explanation }
);

/** The simulated time between two scheduling passes. It is long enough for every task's backoff to expire. */
const roundMs = 20_000;

/**
 * Simulates scheduling the tasks, each of which must have a unique UID. Returns the placed tasks in decision
 * order, followed by the unplaced tasks.
 */
export function planTasks(cluster: PlanInput, tasks: readonly Task[]): PlannedTask[] {
  const rehearsal = new PlanSimulation(cluster, tasks);
  // Each iteration simulates one scheduling round. The loop terminates because every round except the last
  // makes progress: it places a task, preempts a task, or defers some tasks to the next round.
  for (let round = 0; rehearsal.playRound() && round < 2 * (tasks.length + cluster.tasks.length); round++);
  return rehearsal.outcome();
}

class PlanSimulation {
  readonly #tasks: ReadonlyMap<string, Task>;
  /** All placed tasks, keyed by UID. These are the tasks that the simulation may preempt. */
  readonly #placed = new Map<string, Task>();
  readonly #core: SchedulerCore;
  readonly #nodes = new Map<string, string>();
  readonly #explanations = new Map<string, Explanation>();
  /**
   * Maps the UID of each preempting task to the tasks that it preempts. Each preempted task is listed as
   * `namespace/name`.
   */
  readonly #displaced = new Map<string, string[]>();
  #nowMs = 0;

  constructor(
    { tasks: there, preempts = true, profile = new Profile(), ...objects }: PlanInput,
    tasks: readonly Task[],
  ) {
    this.#tasks = new Map(tasks.map((task) => [task.metadata.uid ?? '', task]));
    this.#core = new SchedulerCore({ clock: { monotonicMs: () => this.#nowMs }, profile, preempts });
    for (const object of objectsOf(objects)) this.#core.set(object);
    for (const task of there) if (task.spec.nodeName !== undefined) this.#place(task);
    for (const task of tasks) this.#core.set(task);
  }

  #place(task: Task): void {
    this.#placed.set(task.metadata.uid ?? '', task);
    this.#core.set(task);
  }

  /** Runs one scheduling round. Returns false if further rounds would change nothing. */
  playRound(): boolean {
    this.#nowMs += roundMs;
    const { placed, refused, displacements } = this.#core.decide(this.#tasks.size);
    for (const { queued, explanation } of refused) this.#explanations.set(queued.task.uid, explanation);
    for (const { queued, node, lent } of placed) {
      const { uid } = queued.task;
      const task = this.#tasks.get(uid)!;
      this.#nodes.set(uid, node);
      const { unitUse } = this.#core.state.placedTask(uid)?.footprint ?? {};
      const unit = unitUse && !unitUse.reservation ? { unit: splitKey(unitUse.unit).name } : {};
      this.#place({ ...task, spec: { ...task.spec, nodeName: node, ...(lent ? { lent } : {}), ...unit } });
    }
    for (const displacement of displacements) this.#end(displacement);
    return placed.length + displacements.length > 0 || this.#core.idleMs(1) === 0;
  }

  #end({ queued, preemption }: Batch['displacements'][number]): void {
    const { uid, key } = queued.task;
    const victims = preemption.victims.filter(({ isReservation }) => !isReservation);
    this.#displaced.set(uid, [...(this.#displaced.get(uid) ?? []), ...victims.map((victim) => victim.key)]);
    for (const victim of victims) {
      this.#core.remove(this.#placed.get(victim.uid)!);
      if (this.#nodes.delete(victim.uid)) this.#explanations.set(victim.uid, displacedBy(key));
    }
  }

  outcome(): PlannedTask[] {
    const placed = [...this.#nodes].map(([uid, node]) => ({
      task: this.#tasks.get(uid)!,
      node,
      displaces: this.#displaced.get(uid) ?? [],
    }));
    const pending = [...this.#tasks].flatMap(([uid, task]) =>
      this.#nodes.has(uid)
        ? []
        : [{ task, node: undefined, explanation: this.#explanations.get(uid) ?? undecided }],
    );
    return [...placed, ...pending];
  }
}

const undecided: Explanation = {
  reason: 'Unschedulable',
  message:
    'the simulation ended without a scheduling decision for the task, so it is not known whether the task would fit',
  total: 0,
  rejected: [],
};

function displacedBy(key: string): Explanation {
  return { ...undecided, message: `the task would be preempted by ${key}` };
}
