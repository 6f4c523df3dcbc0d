/**
 * Chooses the nodes that a maintenance drains next. A node qualifies if its tasks fit elsewhere and their
 * disruption budgets have room, given all nodes that are in progress or were chosen before it. Does no I/O.
 *
 * Invariant: `choose` leaves the copy of the cluster unchanged.
 */
import { needsForce } from '../../api/kinds/disruptions/drain-rules.ts';
import { withNodeExclusion } from '../../api/kinds/disruptions/node-exclusion.ts';
import { whyCannotSurge } from '../../api/kinds/disruptions/surge-replacement.ts';
import type { WaitingNode } from '../../api/kinds/maintenance/node-maintenance.ts';
import { defaultScheduler } from '../../api/kinds/names.ts';
import { leavingAnnotation } from '../../api/kinds/nodes/cordon-owner.ts';
import type { Job, Node, NodeMaintenance, Task } from '../../api/kinds/resources.ts';
import { isDataTask } from '../../api/kinds/storage/volume-names.ts';
import { isServing } from '../../api/kinds/tasks/task-phase.ts';
import { isConditionTrue } from '../../api/meta/conditions.ts';
import { keyOf } from '../../api/meta/object-meta.ts';
import type { ClusterObjects } from '../cluster-objects.ts';
import type { ClusterState } from '../cluster-state.ts';
import type { Limit } from '../core/budgets.ts';
import type { Profile } from '../core/profile.ts';
import { unbound } from '../placed-task.ts';
import { WhatIfCluster } from '../what-if/what-if-cluster.ts';

export interface DrainRequest {
  candidates: readonly string[];
  /** The nodes that any maintenance is working on, each with the name of that maintenance. */
  inProgress: ReadonlyMap<string, string>;
  /** The maximum number of nodes to choose. */
  count: number;
  drain: NodeMaintenance['spec']['drain'];
  /** Returns a further reason, if any, why the node cannot be drained together with the nodes chosen so far. */
  veto?: (node: string, chosen: readonly string[]) => string | undefined;
}

export interface DrainChoice {
  /** `stopFirst` are the tasks that fit on no other node. */
  chosen: { name: string; stopFirst: Task[] }[];
  blocked: WaitingNode[];
}

/** A task that needs another node. */
interface Move {
  task: Task;
  /** Whether the task runs until its replacement is ready, and so uses no disruption budget. */
  surges: boolean;
  budgets: readonly Limit[];
}

type Placement = { move: Move } & ({ node: string } | { node: undefined; why: string });

const replacementUid = ({ metadata }: Task): string => `plan/${metadata.uid}`;
const budgetsOf = (moves: readonly Move[]): Limit[] => moves.flatMap(({ budgets }) => budgets);

export class DrainPlanner {
  readonly #cluster: WhatIfCluster;
  readonly #state: ClusterState;
  readonly #nodes: ReadonlyMap<string, Node>;
  readonly #moves: ReadonlyMap<string | undefined, Move[]>;
  /** New tasks, such as replacements, that the scheduler has not tried yet. */
  readonly #unscheduled: readonly Move[];
  /** During `choose`: the cordoned nodes, the replacements on each node, and the use of each budget. */
  readonly #cordoned = new Set<string>();
  readonly #arrivals = new Map<string, Move[]>();
  readonly #used = new Map<string, number>();

  constructor({ nodes, tasks, ...objects }: ClusterObjects & { tasks: readonly Task[]; profile: Profile }) {
    this.#cluster = new WhatIfCluster(nodes, tasks, objects);
    this.#state = this.#cluster.tools.state;
    this.#nodes = new Map(nodes.map((node) => [node.metadata.name, node]));
    const jobs = new Map(objects.jobs?.map((job) => [keyOf(job), job]));
    const moves = this.#cluster.tasks.flatMap(
      (task) => this.#moveOf(task, jobs.get(`${task.metadata.namespace}/${task.spec.job}`)) ?? [],
    );
    this.#moves = Map.groupBy(moves, ({ task }) => task.spec.nodeName);
    this.#unscheduled = tasks
      .filter(({ spec, status }) => !spec.nodeName && status.phase === 'Pending' && !status.pending)
      .filter(({ spec }) => spec.schedulerName === defaultScheduler && !spec.schedulingGates?.length)
      .map((task) => ({ task, surges: false, budgets: [] }));
  }

  choose(request: DrainRequest): DrainChoice {
    const choice: DrainChoice = { chosen: [], blocked: [] };
    const inProgress = [...request.inProgress.keys()];
    for (const name of inProgress) this.#setCordoned(name, true);
    this.#state.attempt(() => {
      const moving = [...inProgress.flatMap((name) => this.#movesFrom(name)), ...this.#unscheduled];
      this.#record(moving.map((move) => this.#place(move)));
      for (const name of this.#inOrder(request)) {
        if (choice.chosen.length >= request.count) break;
        const before = choice.chosen.map((node) => node.name);
        const result =
          request.veto?.(name, before) ?? this.#obstacle(name, request) ?? this.#drain(name, request);
        if (typeof result === 'string') choice.blocked.push({ name, message: result });
        else choice.chosen.push({ name, stopFirst: result });
      }
      return false;
    });
    for (const name of this.#cordoned) this.#setCordoned(name, false);
    this.#arrivals.clear();
    this.#used.clear();
    return choice;
  }

  #moveOf(task: Task, job: Job | undefined): Move | undefined {
    if (job?.spec.type === 'PerNode' || isDataTask(task)) return undefined;
    if (!isServing(task) || task.metadata.deletionTimestamp) return { task, surges: false, budgets: [] };
    const budgets = this.#state.budgets.over(this.#state.placedTask(task.metadata.uid ?? '')!);
    return { task, surges: job !== undefined && whyCannotSurge(job) === undefined, budgets };
  }

  #movesFrom(node: string): Move[] {
    return this.#moves.get(node) ?? [];
  }

  /** Sorts the nodes so that those whose disruption budgets have the most pending evictions are drained first. */
  #inOrder({ candidates }: DrainRequest): string[] {
    const nodes = candidates.map((name) => ({ name, budgets: budgetsOf(this.#movesFrom(name)) }));
    const ahead = Map.groupBy(
      nodes.flatMap(({ budgets }) => budgets),
      ({ name }) => name,
    );
    const turns = ({ name, allowed }: Limit): number => ahead.get(name)!.length / Math.max(1, allowed);
    return nodes
      .map(({ name, budgets }) => ({ name, urgency: Math.hypot(...budgets.map(turns)) }))
      .sort((left, right) => right.urgency - left.urgency || (left.name < right.name ? -1 : 1))
      .map(({ name }) => name);
  }

  /** Returns a reason why the node cannot be drained now, from the checks that need no simulation. */
  #obstacle(name: string, { drain, inProgress }: DrainRequest): string | undefined {
    if (inProgress.has(name)) return `nodemaintenance/${inProgress.get(name)} has not finished with it`;
    const node = this.#nodes.get(name);
    // Skip a node that its pool is removing. The pool would cancel the removal and uncordon it during the maintenance.
    if (node?.metadata.annotations?.[leavingAnnotation] !== undefined) return 'its node pool is removing it';
    if (!isConditionTrue(node?.status.conditions, 'Ready'))
      return 'it is not ready; repair it, or exclude it with spec.nodeSelector';
    const moves = this.#movesFrom(name);
    const bare = !drain.force && moves.find(({ task }) => needsForce(task));
    if (bare)
      return `no controller would recreate task ${keyOf(bare.task)}; set spec.drain.force to evict it`;
    // Tasks without a surge replacement can be evicted one at a time, so each budget needs to allow only one
    // disruption.
    return this.#exceededBudget(
      moves.filter(({ surges }) => !surges),
      1,
    );
  }

  #exceededBudget(moves: readonly Move[], atOnce = moves.length): string | undefined {
    for (const [name, uses] of Map.groupBy(budgetsOf(moves), (budget) => budget.name)) {
      const left = Math.max(0, uses[0]!.allowed - (this.#used.get(name) ?? 0));
      const needed = Math.min(atOnce, uses.length);
      if (left < needed)
        return `the disruption budget (${name}) allows ${left} more evictions, and the drain needs ${needed}`;
    }
    return undefined;
  }

  /** Simulates a drain. Returns the tasks that would stay pending, or reverts it and returns why it is impossible. */
  #drain(name: string, { drain }: DrainRequest): Task[] | string {
    let result: Task[] | string = [];
    this.#setCordoned(name, true);
    const isPossible = this.#state.attempt(() => {
      const displaced = (this.#arrivals.get(name) ?? []).map((move) => this.#place(move));
      const own = this.#movesFrom(name)
        .filter(({ task }) => !needsForce(task))
        .map((move) => this.#place(move));
      const pending = own.filter(({ node }) => node === undefined).map(({ move }) => move);
      const problem = displaced.some(({ node }) => node === undefined)
        ? 'its capacity is needed for the tasks of the nodes in progress'
        : drain.allowDowntime
          ? this.#exceededBudget(pending)
          : fitProblem(own);
      result = problem ?? pending.map(({ task }) => task);
      if (problem === undefined) this.#record([...displaced, ...own]);
      return problem === undefined;
    });
    if (!isPossible) this.#setCordoned(name, false);
    return result;
  }

  #place(move: Move): Placement {
    const { task, surges } = move;
    const uid = replacementUid(task);
    this.#state.setAside(uid);
    if (!surges) this.#state.setAside(task.metadata.uid ?? '');
    const replacement = { ...unbound(task), metadata: { ...task.metadata, uid } };
    // A task may tolerate the cordon, so exclude the nodes by name too.
    let decision = this.#cluster.decide(replacement);
    if (decision.node !== undefined && this.#cordoned.has(decision.node)) {
      for (const name of this.#cordoned) replacement.spec = withNodeExclusion(name, replacement.spec);
      decision = this.#cluster.decide(replacement);
    }
    if (decision.node === undefined) return { move, node: undefined, why: decision.explanation.message };
    this.#cluster.place(replacement, decision.node);
    return { move, node: decision.node };
  }

  #record(placements: readonly Placement[]): void {
    for (const { move, node } of placements) {
      if (node === undefined || !move.surges)
        for (const { name } of move.budgets) this.#used.set(name, (this.#used.get(name) ?? 0) + 1);
      // Clear the budgets, so that the task is not charged twice if its new node is drained too.
      if (node !== undefined)
        this.#arrivals.set(node, [...(this.#arrivals.get(node) ?? []), { ...move, budgets: [] }]);
    }
  }

  #setCordoned(name: string, isCordoned: boolean): void {
    const node = this.#nodes.get(name);
    if (!node) return;
    this.#state.setNode(isCordoned ? { ...node, spec: { ...node.spec, unschedulable: true } } : node);
    if (isCordoned) this.#cordoned.add(name);
    else this.#cordoned.delete(name);
  }
}

function fitProblem(placements: readonly Placement[]): string | undefined {
  const unplaced = placements.find((placement) => placement.node === undefined);
  return (
    unplaced &&
    `task ${keyOf(unplaced.move.task)} fits on no other node (${unplaced.why}); add capacity, or set spec.drain.allowDowntime`
  );
}
