/**
 * Which machines nobody needs: those on which nothing runs, and those whose tasks the scheduler's core can place on
 * others, all of them, within their budgets. Each that is found counts as gone for the next one, so all of them can
 * go together.
 */

import type { Task } from '../../api/kinds/resources.ts';
import { isWorthMachines } from '../../api/kinds/scheduling/priority-bands.ts';
import { BudgetUse } from '../core/budgets.ts';
import type { NodeFacts } from '../core/cell/node-facts.ts';
import { type SchedulingTask, schedulingTask } from '../core/cell/scheduling-task.ts';
import { isTied } from '../core/class-index.ts';
import { unbound } from '../placed-task.ts';
import { isLeftAlone } from '../rebalance/movable.ts';
import type { CellFork } from './cell-fork.ts';
import type { Trial } from './trial.ts';

export interface EmptyingRules {
  /** Whether the task may go on elsewhere for this. */
  mayMove: (task: Task) => boolean;
  /** Machines that turn out to be needed, after which the others wait for the next look; default 10. */
  maxFailures?: number;
}

const usualFailures = 10;

export class Emptying {
  readonly #fork: CellFork;
  readonly #trial: Trial;
  readonly #budgets: BudgetUse;
  readonly #rules: EmptyingRules;
  readonly #closed = new Map<string, NodeFacts>();
  readonly #moved: Task[] = [];
  #failures = 0;

  constructor(fork: CellFork, trial: Trial, rules: EmptyingRules = { mayMove: isMovable }) {
    this.#rules = rules;
    this.#fork = fork;
    this.#trial = trial;
    this.#budgets = new BudgetUse(fork.state.budgets);
  }

  /** Nothing is placed there any more. */
  close(node: string): void {
    const facts = this.#fork.facts(node);
    if (!facts || facts.unschedulable || this.#closed.has(node)) return;
    this.#closed.set(node, facts);
    this.#fork.state.setNode({ ...facts, unschedulable: true });
  }

  /** What keeps it from being returned at once; tasks that every node has, or that run on what is left over, do not. */
  heldBy(node: string): Task[] {
    return this.#fork.tasksOn(node).filter((task) => !isLeftBehind(task));
  }

  /** Whether its tasks would all find room elsewhere; then they are there from now on, and the machine is closed. */
  empty(node: string, tasks: readonly Task[]): boolean {
    if (this.#failures >= (this.#rules.maxFailures ?? usualFailures) || this.#trial.isUsed(node))
      return false;
    if (this.#tryEmptying(node, tasks)) return true;
    this.#failures++;
    return false;
  }

  #tryEmptying(node: string, tasks: readonly Task[]): boolean {
    if (!tasks.every(this.#rules.mayMove)) return false;
    const { state } = this.#fork;
    const asked = tasks.map((task) => this.#trial.profile.sign(formOf(task)));
    if (!asked.every((task) => this.#spares(task))) return false;
    const facts = this.#fork.facts(node);
    if (!facts) return false;
    state.setNode({ ...facts, unschedulable: true });
    for (const { uid } of asked) state.removeTask(uid);
    const refused = this.#trial.place(asked);
    if (refused.length === 0 && asked.every(({ uid }) => this.#isThere(this.#trial.nodeOf(uid)))) {
      this.#closed.set(node, facts);
      this.#moved.push(...tasks);
      return true;
    }
    this.#trial.takeBack(asked.map(({ uid }) => uid));
    for (const task of tasks) state.setTask(task);
    state.setNode(facts);
    return false;
  }

  /** Nobody leaves a machine for one that is still on its way. */
  #isThere(node: string | undefined): boolean {
    return node !== undefined && this.#fork.facts(node) !== undefined;
  }

  #spares({ job, identity }: SchedulingTask): boolean {
    return this.#budgets.spares({ job, identity });
  }

  /** Once the trial has taken back all that it placed: everything is as it was. */
  undo(): void {
    for (const task of this.#moved.splice(0)) this.#fork.state.setTask(task);
    for (const facts of this.#closed.values()) this.#fork.state.setNode(facts);
    this.#closed.clear();
  }
}

const forms = new WeakMap<Task, SchedulingTask>();

/** The task as it would be decided on again, worked out once for each. */
function formOf(task: Task): SchedulingTask {
  let known = forms.get(task);
  if (!known) forms.set(task, (known = schedulingTask(unbound(task))));
  return known;
}

/** It ends with its machine, and nobody has to make room for it elsewhere. */
function isLeftBehind(task: Task): boolean {
  if (task.metadata.deletionTimestamp !== undefined) return true;
  if (task.spec.reservation !== undefined) return false;
  const priority = task.spec.priority;
  if (priority !== undefined && !isWorthMachines(priority)) return true;
  return isTied({ nodeAffinity: task.spec.affinity?.nodeAffinity ?? {} });
}

/** Whoever is started again anyway loses nothing by it; the work of others would be lost, and room was promised where it is. */
function isMovable(task: Task): boolean {
  const { spec } = task;
  if (spec.restartPolicy !== 'Always' || spec.gang || spec.reservation !== undefined) return false;
  return !isLeftAlone(task);
}
