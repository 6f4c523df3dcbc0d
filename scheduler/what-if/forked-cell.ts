/**
 * A copy of a cell to ask questions of: nodes and tasks as they are, decided on by the production core. An
 * assumption ("if n1 were uncordoned") holds for one question and is taken back, so every question is
 * asked of the same cell.
 *
 * Invariant: between two questions the cell is as it was built, but for what `place` put into it, and `relocate` moved.
 */
import type { Node, Task } from '../../api/kinds/resources.ts';
import { isTerminal } from '../../api/kinds/tasks/task-phase.ts';
import { type CellObjects, objectsOf, observe } from '../cell-objects.ts';
import type { MovingTools } from '../cell-trial.ts';
import { ClusterState } from '../cluster-state.ts';
import { schedulingTask } from '../core/cell/scheduling-task.ts';
import type { Snapshot } from '../core/cell/snapshot.ts';
import { lentForm } from '../core/lent-form.ts';
import type { Relaxation } from '../core/plugin.ts';
import { Profile } from '../core/profile.ts';
import { type Decision, type RankedNode, rankNodes, scheduleTask } from '../core/schedule.ts';
import { unbound } from '../placed-task.ts';

/** What is assumed for one question. Everything absent is as it is. */
export interface Assumption {
  /** The asked task, changed. */
  task?: (task: Task) => Task;
  /** Nodes in place of those of the same name, or beside them. */
  nodes?: readonly Node[];
  /** Tasks of the cell that would be over. */
  ended?: readonly Task[];
  /** It is tried on lent room, if it may go there, instead of room of its own. */
  lent?: true;
}

export class ForkedCell {
  readonly nodes: readonly Node[];
  /** Those that hold something of a node. */
  readonly tasks: readonly Task[];
  /** Those that are over. */
  readonly finished: readonly Task[];
  readonly #state = new ClusterState(() => {});
  readonly #nodesByName: ReadonlyMap<string, Node>;
  readonly #profile: Profile;

  constructor(
    nodes: readonly Node[],
    tasks: readonly Task[],
    { profile = new Profile(), ...objects }: Omit<CellObjects, 'nodes'> & { profile?: Profile } = {},
  ) {
    this.nodes = nodes;
    this.tasks = tasks.filter(({ spec, status }) => spec.nodeName !== undefined && !isTerminal(status.phase));
    this.finished = tasks.filter(({ status }) => isTerminal(status.phase));
    this.#nodesByName = new Map(nodes.map((node) => [node.metadata.name, node]));
    this.#profile = profile;
    for (const object of objectsOf({ ...objects, nodes })) observe(this.#state, object);
    for (const task of this.tasks) this.#state.setTask(task);
  }

  /** For questions that the scheduler asks itself; they leave the cell as it is. */
  get tools(): MovingTools {
    return {
      state: this.#state,
      schedule: (task) => scheduleTask(this.#profile, this.#state.snapshot, task),
    };
  }

  get snapshot(): Snapshot {
    return this.#state.snapshot;
  }

  get queueSort(): Profile['queueSort'] {
    return this.#profile.queueSort;
  }

  /** Everything the plugins think the task could do without. */
  relaxationsOf(task: Task): Relaxation[] {
    const asked = schedulingTask(task);
    return this.#profile.plugins.flatMap((plugin) => plugin.relax?.(task, this.snapshot, asked) ?? []);
  }

  /** Where the task would go now, under all the assumptions together. */
  decide(task: Task, assumptions: readonly Assumption[] = []): Decision {
    const nodes = assumptions.flatMap((assumption) => assumption.nodes ?? []);
    const ended = assumptions.flatMap((assumption) => assumption.ended ?? []);
    const asked = assumptions.reduce((changed, assumption) => assumption.task?.(changed) ?? changed, task);
    for (const node of nodes) this.#state.setNode(node);
    for (const { metadata } of ended) this.#state.removeTask(metadata.uid ?? '');
    try {
      const { snapshot } = this.#state;
      const own = schedulingTask(asked);
      const guest = assumptions.some(({ lent }) => lent) ? lentForm(own, snapshot) : undefined;
      return scheduleTask(this.#profile, snapshot, guest ?? own);
    } finally {
      for (const one of ended) this.#state.setTask(one);
      for (const { metadata } of nodes) this.#restore(metadata.name);
    }
  }

  /** The nodes that would take a task of the cell now if it were not there, best first. */
  rank(task: Task): RankedNode[] {
    const { uid = '' } = task.metadata;
    this.#state.removeTask(uid);
    try {
      return rankNodes(this.#profile, this.#state.snapshot, schedulingTask(unbound(task)));
    } finally {
      this.#state.setTask(task);
    }
  }

  /** Puts the task on the node for good: the next questions see it there. */
  place(task: Task, node: string): void {
    this.#state.assume(schedulingTask(task), node);
  }

  /** The task is on that node from now on, and on its own no more. */
  relocate(task: Task, node: string): void {
    this.#state.removeTask(task.metadata.uid ?? '');
    this.#state.assume(schedulingTask(unbound(task)), node);
  }

  /** It is where it was again. */
  restore(task: Task): void {
    this.#state.removeTask(task.metadata.uid ?? '');
    this.#state.setTask(task);
  }

  #restore(name: string): void {
    const node = this.#nodesByName.get(name);
    if (node) this.#state.setNode(node);
    else this.#state.removeNode(name);
  }
}
