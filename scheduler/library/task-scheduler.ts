/**
 * The scheduler as a library, for programs that launch their own tasks, such as Mesos frameworks.
 *
 * The program calls `scheduleOnce` with its pending tasks and with resource offers. An offer describes the
 * free resources of one node. The result says which tasks to launch on which nodes, why the other tasks did
 * not fit, and which offers were not needed.
 *
 * An assigned task counts as running until the program calls `ended` for it. The library itself starts no
 * tasks and sends no network requests.
 */
import { ApiError } from '../../api/meta/api-error.ts';
import type { Offer } from '../../client/framework/offer.ts';
import type { SchedulerPlugin } from '../../client/scheduler-plugin.ts';
import { type Clock, systemClock } from '../../lib/clock.ts';
import { messageOf } from '../../lib/errors.ts';
import { addToGroup } from '../../lib/group-by.ts';
import type { Batch } from '../batch.ts';
import { ClusterState } from '../cluster-state.ts';
import type { Explanation } from '../core/explain.ts';
import type { SchedulingTask } from '../core/snapshot/scheduling-task.ts';
import { Decider } from '../decider.ts';
import { type QueuedTask, SchedulingQueue } from '../queue.ts';
import { type Assignment, assignmentsOf } from './assignments.ts';
import { type Fitness, profileFor } from './fitness.ts';
import { cooldownMs, type NodeGroup, type ScalingDecision } from './node-groups.ts';
import { OfferedNodes, parseOffer } from './offered-nodes.ts';
import { Scaling } from './scaling.ts';
import { type TaskRequest, toSchedulingTask } from './task-request.ts';

export interface TaskSchedulerOptions {
  /** How to choose among feasible nodes. Defaults to packing by cpu and memory. */
  fitness?: Fitness;
  /** Custom filter and score plugins, in the same format as for the cluster's scheduler. */
  plugins?: readonly SchedulerPlugin[];
  /**
   * How long the scheduler keeps an unused resource offer for later `scheduleOnce` calls. Defaults to 0,
   * which means that each call hands its unused offers back to the caller.
   */
  holdOffersSeconds?: number;
  /** The node groups to make autoscaling decisions for. */
  groups?: readonly NodeGroup[];
  clock?: Pick<Clock, 'monotonicMs'>;
}

export interface TaskScheduler {
  /**
   * Assigns tasks to offers. Throws ApiError BadRequest if an offer has an invalid quantity. A task with an
   * invalid quantity is returned as unplaced.
   */
  scheduleOnce<Task extends TaskRequest>(
    tasks: readonly Task[],
    offers?: readonly Offer[],
  ): SchedulingResult<Task>;
  /**
   * Tells this scheduler about a running task that it did not assign, such as a task that was launched before
   * this program started.
   */
  started(task: TaskRequest, node: string): void;
  /** Reports that a task has terminated or was never launched. Unknown IDs are ignored. */
  ended(id: string): void;
  /** Reports that an offer was rescinded. */
  withdraw(offerId: string): void;
}

export interface SchedulingResult<Task extends TaskRequest = TaskRequest> {
  /** The tasks that were placed, grouped by node. There is one entry for each node that received tasks. */
  assignments: Assignment<Task>[];
  unplaced: Unplaced<Task>[];
  /** The resource offers that were not used for any task. The caller should decline them. */
  unused: Offer[];
  scaling: ScalingDecision[];
}

export interface Unplaced<Task extends TaskRequest = TaskRequest> {
  task: Task;
  /**
   * A human-readable reason, such as `0/3 nodes are available: 3 insufficient cpu; closest node n1 needs 500m
   * more cpu`.
   */
  message: string;
  /** The reasons why nodes were rejected, each with its number of nodes, most frequent first. */
  reasons: { reason: string; count: number }[];
}

export function taskScheduler(options: TaskSchedulerOptions = {}): TaskScheduler {
  return new OfferScheduler(options);
}

class OfferScheduler implements TaskScheduler {
  readonly #clock: Pick<Clock, 'monotonicMs'>;
  readonly #holdMs: number;
  readonly #profile: ReturnType<typeof profileFor>;
  readonly #state = new ClusterState(() => {});
  readonly #queue: SchedulingQueue;
  readonly #decider: Decider;
  readonly #nodes: OfferedNodes;
  readonly #scaling: Scaling;
  #count = 0;

  constructor(options: TaskSchedulerOptions) {
    const { fitness = { pack: ['cpu', 'memory'] }, plugins = [], groups = [], clock = systemClock } = options;
    this.#clock = clock;
    this.#holdMs = (options.holdOffersSeconds ?? 0) * 1000;
    this.#profile = profileFor({ fitness, plugins });
    this.#queue = new SchedulingQueue({ clock, sort: this.#profile.queueSort, hint: () => false });
    this.#decider = new Decider({ profile: this.#profile, state: this.#state, queue: this.#queue });
    this.#nodes = new OfferedNodes(this.#state, Math.max(0, ...groups.map(cooldownMs)));
    const packing = profileFor({ fitness: { pack: ['cpu', 'memory'] }, plugins });
    this.#scaling = new Scaling({ groups, state: this.#state, nodes: this.#nodes, profile: packing });
  }

  scheduleOnce<Task extends TaskRequest>(
    tasks: readonly Task[],
    offers: readonly Offer[] = [],
  ): SchedulingResult<Task> {
    const given = offers.map(parseOffer);
    const nowMs = this.#clock.monotonicMs();
    const expired = this.#offersUntil(nowMs - this.#holdMs);
    for (const offer of given) this.#nodes.add(offer, nowMs);
    this.#nodes.settle(nowMs);
    const { waiting, unplaced } = this.#prepare(tasks);
    const { placed, refused, failed } = this.#decide([...waiting.values()]);
    const taskOf = ({ task: { uid } }: QueuedTask): Task => waiting.get(uid)!.task;
    for (const { queued, explanation } of refused)
      unplaced.push({ task: taskOf(queued), ...reasonsOf(explanation) });
    for (const { queued, error } of failed)
      unplaced.push({ task: taskOf(queued), message: messageOf(error), reasons: [] });
    const byNode = new Map<string, Task[]>();
    for (const { queued, node } of placed) {
      this.#nodes.setRunning(queued.task, node);
      addToGroup(byNode, node, taskOf(queued));
    }
    const assignments = assignmentsOf(byNode, (node) => this.#nodes.takeOffers(this.#nodes.get(node)));
    const short = refused.map(({ queued }) => queued.task);
    const { decisions: scaling, leaving } = this.#scaling.decide(short, nowMs);
    const left = this.#holdMs > 0 ? [] : this.#offersUntil(nowMs);
    return { assignments, unplaced, unused: [...expired, ...leaving, ...left], scaling };
  }

  /**
   * Converts the caller's tasks to the scheduler's internal form. Invalid and already running tasks are
   * returned as unplaced, with the reason.
   */
  #prepare<Task extends TaskRequest>(tasks: readonly Task[]) {
    const waiting = new Map<string, { task: Task; asked: SchedulingTask }>();
    const unplaced: Unplaced<Task>[] = [];
    for (const task of tasks) {
      const node = this.#nodes.nodeOfTask(task.id);
      try {
        if (node !== undefined)
          throw new ApiError('AlreadyExists', `the task is already running on node ${node}`);
        waiting.set(task.id, { task, asked: this.#profile.sign(toSchedulingTask(task, this.#count++)) });
      } catch (error) {
        unplaced.push({ task, message: messageOf(error), reasons: [] });
      }
    }
    return { waiting, unplaced };
  }

  #decide(tasks: readonly { asked: SchedulingTask }[]): Batch {
    for (const one of tasks) this.#queue.add(one.asked);
    const batch = this.#decider.decideBatch(tasks.length);
    for (const one of tasks) this.#queue.remove(one.asked.key);
    // If a plugin threw an error, the cached scheduling results may be only partly updated. Invalidate them.
    if (batch.failed.length > 0) this.#state.invalidateResults();
    return batch;
  }

  /** Removes and returns the offers received at or before `untilMs`. */
  #offersUntil(untilMs: number): Offer[] {
    const old: string[] = [];
    for (const { offers } of this.#nodes.all())
      for (const [id, { sinceMs }] of offers) if (sinceMs <= untilMs) old.push(id);
    return old.flatMap((id) => this.#nodes.withdraw(id) ?? []);
  }

  started(task: TaskRequest, node: string): void {
    this.ended(task.id);
    const running = toSchedulingTask(task, this.#count++);
    this.#state.assume(running, node);
    this.#nodes.setRunning(running, node);
  }

  ended(id: string): void {
    this.#nodes.setEnded(id);
  }

  withdraw(offerId: string): void {
    const offer = this.#nodes.withdraw(offerId);
    // The offer was rescinded, so another Mesos framework may now be using the node. Forget when the node was
    // last offered. Autoscaling treats a node that was offered to us and runs none of our tasks as idle, and
    // could otherwise remove this one.
    if (offer) this.#nodes.get(offer.node).offeredMs = undefined;
  }
}

function reasonsOf({ reason, message, rejected }: Explanation): Omit<Unplaced, 'task'> {
  return {
    message: reason === 'NoNodes' ? 'no resource offers are available' : message,
    reasons: rejected.map(({ reason: why, count }) => ({ reason: why, count })),
  };
}
