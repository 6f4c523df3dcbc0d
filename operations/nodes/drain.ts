/**
 * Drains a node by cordoning it and evicting its tasks. Tasks are evicted one priority band at a time, lowest
 * first. Evictions respect disruption budgets and are retried until they are granted. If a service allows
 * surge (extra tasks), a new task starts on another node before the evicted task terminates.
 *
 * If the drain has a deadline, the time is divided among the bands. When a band's time runs out, its
 * remaining tasks are deleted regardless of disruption budgets.
 *
 * Local volumes move to other nodes with their tasks (drain-moves.ts). The drain waits for data tasks, such as
 * those of moves and backups, instead of evicting them.
 *
 * PerNode jobs are like DaemonSets. Their tasks are not evicted, because they serve the node itself. If
 * the node holds shared data, the drain ends only when the node can be stopped safely.
 *
 * An unreachable node cannot report that its tasks have terminated. The drain then evicts what it may, and ends.
 */

import { needsForce, replacementProblem } from '../../api/kinds/disruptions/drain-rules.ts';
import { Job, Node, Task } from '../../api/kinds/resources.ts';
import { effectivePriority, nextBandToEvict } from '../../api/kinds/scheduling/priority-bands.ts';
import { isDataTask } from '../../api/kinds/storage/volume-names.ts';
import { isTerminal } from '../../api/kinds/tasks/task-phase.ts';
import { ApiError, hasReason, undefinedIfNotFound } from '../../api/meta/api-error.ts';
import { conditionOf } from '../../api/meta/conditions.ts';
import { keyOf } from '../../api/meta/object-meta.ts';
import type { Client, DeleteParameters } from '../../client/client.ts';
import { evictTask } from '../../client/evict-task.ts';
import { poll } from '../../lib/poll.ts';
import { type DrainForecast, forecastDrain } from '../plan/loss-plan.ts';
import { claimsText, type VolumeScope } from '../plan/volume-moves.ts';
import { waitUntilSpare } from '../volumes/shared-storage-health.ts';
import type { WatchContext } from '../watch/streams.ts';
import { type CordonResult, setUnschedulable } from './cordon.ts';
import { DrainMoves, type MoveEvent, type StopRule } from './drain-moves.ts';
import { waitForImageCopies } from './registry-copies.ts';
import { notMovedError } from './remaining-volumes.ts';

export interface DrainRequest {
  node: string;
  /** Also evict tasks that no controller would recreate. */
  force?: boolean | undefined;
  /** The time after the start of the drain by which all tasks must have terminated. Unset means no deadline. */
  deadlineMs?: number;
  /** The time after which the drain fails. If unset, there is no timeout. */
  timeoutMs?: number;
  /** Which local volumes to move to other nodes. Defaults to those that tasks use. */
  volumes?: VolumeScope['volumes'];
  /** For a node that will be removed: which volume problems abort the drain with ApiError Conflict. */
  stopsIf?: StopRule;
  /** The nodes that are drained next, and so must not receive volumes. */
  avoid?: readonly string[];
}

export type DrainEvent =
  | { type: 'cordoned'; result: CordonResult }
  /** A prediction of the disruption that the drain will cause. Emitted before the first eviction. */
  | { type: 'forecast'; forecast: DrainForecast }
  | { type: 'warning'; message: string }
  /**
   * The drain removed a task from the node, or began to. `evicted` is a normal eviction. `deleted` means that
   * the task was deleted, because the drain's deadline left no time for an eviction. `replacing` means that a
   * new task is starting on another node, and the old task will terminate once the new one is ready.
   */
  | { type: 'evicted' | 'deleted' | 'replacing'; task: string; band: string }
  | MoveEvent
  | { type: 'blocked'; task: string; reason: string };

export interface DrainContext extends WatchContext {
  /** Aborting this signal stops the drain. The node stays cordoned. */
  signal: AbortSignal;
  onEvent: (event: DrainEvent) => void;
}

export interface DrainResult {
  node: string;
  /** The tasks of PerNode jobs that still run on the node, as `namespace/name`. */
  remaining: string[];
}

/** The node is unreachable, so the drain cannot finish. */
export class UnreachableNodeError extends ApiError {
  constructor(node: string, tasks: readonly Task[]) {
    const remaining =
      tasks.length > 0
        ? `, and cannot confirm that these tasks have ended: ${tasks.map(nameOf).join(', ')}`
        : '';
    super(
      'Conflict',
      `node ${node} is unreachable${remaining}; it stays cordoned. Drain it again when it is back, or run 'gantry remove ${node}' if the machine is gone`,
    );
  }
}

const pauseMs = 500;
const evictionRetryMs = 10_000;
/**
 * When the drain's deadline passes, the remaining tasks are deleted. This is how long the drain then waits
 * for those tasks to disappear.
 */
const lateMs = 10_000;

/**
 * Drains the node. Throws ApiError Conflict, before changing anything, if a task requires `force`. Throws
 * Timeout if tasks remain, and UnreachableNodeError if the node does not respond.
 */
export async function drainNode(
  context: DrainContext,
  {
    node: name,
    force,
    volumes = 'used',
    stopsIf,
    avoid,
    deadlineMs = Number.POSITIVE_INFINITY,
    timeoutMs = Number.POSITIVE_INFINITY,
  }: DrainRequest,
): Promise<DrainResult> {
  const { client, onEvent } = context;
  const startMs = context.clock.monotonicMs();
  await client.get(Node, { name });
  const tasks = await tasksOn(client, name);
  if (!force) refuseBareTasks(tasks);
  onEvent({ type: 'cordoned', result: await setUnschedulable(client, name, true) });
  const onWait = (message: string): void => onEvent({ type: 'warning', message });
  await waitForImageCopies(tasks, { ...context, onWait, timeoutMs: Math.min(timeoutMs, deadlineMs) / 10 });
  const staying = await perNodeJobs(client);
  const forecast = await forecastDrain(client, { node: name, volumes, avoid }, (message) =>
    onEvent({ type: 'warning', message }),
  );
  onEvent({ type: 'forecast', forecast });
  await new Drain(context, {
    name,
    staying,
    moves: new DrainMoves(context, forecast.volumeMoves, stopsIf),
    deadlineMs,
    timeoutMs: Math.min(timeoutMs, deadlineMs + lateMs),
  }).run();
  await waitUntilSpare(name, {
    ...context,
    timeoutMs: startMs + Math.min(timeoutMs, deadlineMs) - context.clock.monotonicMs(),
    onWait,
  });
  const remaining = tasks.filter(
    (task) => staying.has(jobOf(task)) && task.metadata.deletionTimestamp === undefined,
  );
  return { node: name, remaining: remaining.map(nameOf) };
}

function refuseBareTasks(tasks: readonly Task[]): void {
  const bare = tasks.filter(needsForce);
  if (bare.length === 0) return;
  throw new ApiError(
    'Conflict',
    `no controller would recreate these tasks: ${bare.map(nameOf).join(', ')}; use --force to evict them anyway`,
  );
}

async function tasksOn(client: Client, node: string): Promise<Task[]> {
  const { items } = await client.list(Task, { fieldSelector: `spec.nodeName=${node}` });
  return items.filter(({ status }) => !isTerminal(status.phase));
}

async function perNodeJobs(client: Client): Promise<Set<string>> {
  const { items } = await client.list(Job, { fieldSelector: 'spec.type=PerNode' });
  return new Set(items.map(keyOf));
}

const jobOf = ({ metadata, spec }: Task): string => `${metadata.namespace}/${spec.job}`;
const nameOf = ({ metadata }: Task): string => `${metadata.namespace}/${metadata.name}`;
const uidOf = ({ metadata }: Task): string => metadata.uid ?? '';

interface DrainedNode {
  name: string;
  /** The `namespace/name` of the jobs whose tasks are not evicted. */
  staying: ReadonlySet<string>;
  moves: DrainMoves;
  /** How long after the start of the drain its deadline expires. Infinity means no deadline. */
  deadlineMs: number;
  timeoutMs: number;
}

class Drain {
  readonly #context: DrainContext;
  readonly #node: DrainedNode;
  readonly #startMs: number;
  /** The UIDs of tasks that were already evicted or deleted. */
  readonly #terminated = new Set<string>();
  /**
   * The tasks that keep running until a new task on another node is ready to replace them. Maps each task's
   * UID to the time of its last eviction request.
   */
  readonly #leaving = new Map<string, number>();
  /**
   * The UIDs of tasks that missed their time to stop, and no longer hold up the eviction of other tasks.
   *
   * The drain evicts one priority band at a time, lowest first, and gives each band a share of the time until
   * the deadline. When a band's time runs out, its remaining tasks are deleted and added here, so that the
   * next band can start. The drain as a whole still finishes only when they are gone from the node.
   */
  readonly #late = new Set<string>();
  #refusals = new Map<string, string>();
  #band = { name: '', startMs: 0, endMs: 0 };

  constructor(context: DrainContext, node: DrainedNode) {
    this.#context = context;
    this.#node = node;
    this.#startMs = context.clock.monotonicMs();
  }

  /**
   * Evicts tasks until none remain. Throws ApiError Timeout, which lists the remaining tasks and what blocks
   * them.
   */
  async run(): Promise<void> {
    const { clock, signal } = this.#context;
    const timeoutMs = this.#node.timeoutMs - this.#passedMs();
    await poll((isLast) => this.#advance(isLast), { clock, intervalMs: pauseMs, timeoutMs, signal });
  }

  /** Takes the next step of the drain, and returns whether the drain has ended. */
  async #advance(isLast: boolean): Promise<boolean> {
    const { name, moves, deadlineMs } = this.#node;
    const all = await tasksOn(this.#context.client, name);
    const tasks = all.filter((task) => !this.#node.staying.has(jobOf(task)));
    if (tasks.length + moves.claims.length > 0 && (await this.#isUnreachable())) {
      await this.#giveUp(tasks);
      return true;
    }
    if (this.#passedMs() >= deadlineMs) await moves.cancel('the deadline of the drain passed');
    await moves.advance(tasks);
    const hasFailed = moves.failedClaims.length > 0;
    if (hasFailed && moves.claims.length === 0) throw notMovedError(name, moves.failedClaims);
    if (tasks.length === 0 && moves.claims.length === 0) return true;
    if (isLast || this.#context.signal.aborted) throw this.#timeout(tasks);
    if (!hasFailed) await this.#drainNextBand(tasks.filter((task) => !this.#late.has(uidOf(task))));
    return false;
  }

  async #isUnreachable(): Promise<boolean> {
    const node = await this.#context.client.get(Node, { name: this.#node.name }).catch(undefinedIfNotFound);
    return conditionOf(node?.status.conditions, 'Ready')?.status === 'Unknown';
  }

  /** For an unreachable node: evicts all bands without waiting, so that jobs replace the tasks. Throws afterwards. */
  async #giveUp(tasks: readonly Task[]): Promise<never> {
    const { name, moves } = this.#node;
    // Do not evict a task whose volume has not moved: it can run nowhere else, and may still be running.
    const evictable = tasks.filter((task) => !moves.willEvict(task));
    await moves.cancel(`node ${name} is unreachable`);
    for (let waiting = evictable; waiting.length > 0;) {
      const evicted = nextBandToEvict(waiting, ({ spec }) => effectivePriority(spec))?.tasks ?? waiting;
      await this.#drainNextBand(waiting);
      waiting = waiting.filter((task) => !evicted.includes(task));
    }
    throw new UnreachableNodeError(name, tasks);
  }

  async #drainNextBand(waiting: readonly Task[]): Promise<void> {
    const next = nextBandToEvict(waiting, ({ spec }) => effectivePriority(spec));
    if (!next) return;
    const nowMs = this.#passedMs();
    if (next.band !== this.#band.name) {
      const leftMs = Math.max(0, this.#node.deadlineMs - nowMs);
      this.#band = { name: next.band, startMs: nowMs, endMs: nowMs + leftMs * next.share };
    }
    for (const task of next.tasks) {
      if (!this.#terminated.has(uidOf(task)) && this.#isDue(task)) await this.#evictOrDelete(task);
      // A task whose deletion met a conflict needs another attempt.
      const isStopping = this.#terminated.has(uidOf(task)) || task.metadata.deletionTimestamp !== undefined;
      if (isStopping && nowMs >= this.#band.endMs) this.#late.add(uidOf(task));
    }
  }

  /**
   * Returns whether to request the task's eviction now. Some evicted tasks keep running until their
   * replacement on another node is ready. For those tasks, the request is repeated periodically, in case the
   * attempt to start the replacement was abandoned.
   */
  #isDue(task: Task): boolean {
    if (isDataTask(task) || this.#node.moves.willEvict(task)) return this.#isUrgent(task);
    const askedMs = this.#leaving.get(uidOf(task));
    if (askedMs !== undefined && task.metadata.deletionTimestamp !== undefined) return false;
    return askedMs === undefined || this.#passedMs() - askedMs >= evictionRetryMs || this.#isUrgent(task);
  }

  /**
   * Reports whether the task must be deleted now to meet the drain's deadline.
   *
   * The drain divides its time into windows, one for each priority band. A task must be gone when its window
   * closes, so it is deleted one grace period before then. However, no task is deleted in the first half of
   * its window. For example, in a 100 s window, a task with a 30 s grace period is deleted after 70 s. One
   * with an 80 s grace period is deleted after 50 s.
   */
  #isUrgent({ spec }: Task): boolean {
    const { startMs, endMs } = this.#band;
    const ownMs = spec.terminationGracePeriodSeconds * 1000;
    return endMs - this.#passedMs() <= Math.min(ownMs, (endMs - startMs) / 2);
  }

  /**
   * Requests the task's eviction. If too little time remains before the drain's deadline, deletes the task
   * instead.
   */
  async #evictOrDelete(task: Task): Promise<void> {
    const leftMs = this.#band.endMs - this.#passedMs();
    const ownMs = task.spec.terminationGracePeriodSeconds * 1000;
    const isUrgent = this.#isUrgent(task);
    const graceSeconds = Math.max(1, Math.floor(Math.min(ownMs, leftMs) / 1000));
    const options = { gracePeriodSeconds: graceSeconds, preconditions: { uid: uidOf(task) } };
    // A task that has succeeded since the last list must stay, so that its job does not run it again.
    const preconditions = { resourceVersion: task.metadata.resourceVersion };
    try {
      if (isUrgent)
        await this.#context.client.delete(Task, task.metadata, {
          ...options,
          preconditions,
          cause: 'Drained',
        });
      else if ((await this.#evict(task, options)) === 'leaving') return await this.#follow(task);
      this.#terminated.add(uidOf(task));
      this.#context.onEvent({
        type: isUrgent ? 'deleted' : 'evicted',
        task: nameOf(task),
        band: this.#band.name,
      });
    } catch (error) {
      // The task is gone or has changed. The next list shows whether it is still on the node.
      if (hasReason(error, 'NotFound', 'Conflict')) return;
      if (!hasReason(error, 'TooManyRequests')) throw error;
      this.#refused(task, error.message);
    }
  }

  #evict(task: Task, options: DeleteParameters): Promise<'ending' | 'leaving'> {
    const reason = `node ${this.#node.name} is drained`;
    return evictTask(this.#context.client, task, { ...options, reason });
  }

  /**
   * Tracks an evicted task while a new task starts on another node to replace it. The first call emits a
   * `replacing` event. Later calls check whether the new task has a problem. A problem is reported at most
   * once for each evicted task.
   */
  async #follow(task: Task): Promise<void> {
    const uid = uidOf(task);
    const isNew = !this.#leaving.has(uid);
    this.#leaving.set(uid, this.#passedMs());
    if (isNew) {
      this.#context.onEvent({ type: 'replacing', task: nameOf(task), band: this.#band.name });
      return;
    }
    const { namespace = '' } = task.metadata;
    const fieldSelector = `spec.job=${task.spec.job}`;
    const { items } = await this.#context.client.list(Task, { namespace, fieldSelector });
    const problem = replacementProblem(task, items);
    if (problem !== undefined) this.#refused(task, problem);
  }

  #refused(task: Task, why: string): void {
    const isNew = !this.#refusals.has(uidOf(task));
    this.#refusals.set(uidOf(task), why);
    if (isNew) this.#context.onEvent({ type: 'blocked', task: nameOf(task), reason: why });
  }

  #passedMs(): number {
    return this.#context.clock.monotonicMs() - this.#startMs;
  }

  #timeout(tasks: readonly Task[]): ApiError {
    const left = tasks.map((task) => {
      const refusal = this.#refusals.get(uidOf(task));
      return refusal && !this.#terminated.has(uidOf(task)) ? `${nameOf(task)} (${refusal})` : nameOf(task);
    });
    const { signal } = this.#context;
    const what = signal.aborted ? 'interrupted' : 'timed out';
    const { claims } = this.#node.moves;
    const remaining = left.length > 0 ? `, and these tasks remain on it: ${left.join(', ')}` : '';
    const moving =
      claims.length > 0
        ? `; ${claimsText(claims)} had not finished moving (see 'gantry get volumemoves -A')`
        : '';
    return new ApiError('Timeout', `${what}; node ${this.#node.name} stays cordoned${remaining}${moving}`);
  }
}
