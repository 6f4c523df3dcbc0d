/**
 * Launches tasks on the offers that a Mesos scheduler has accepted. A single transaction checks the node's
 * capacity and creates the task on that node (docs/design/0014). If another task takes the capacity first,
 * the launch is reported to the scheduler as dropped.
 *
 * Invariant: a created task is either bound to its node or reported as dropped, never both. This holds even
 * if a request fails or a process crashes during the launch.
 */
import { whyBoundLater } from '../../api/kinds/reservations/late-binding.ts';
import { Task } from '../../api/kinds/resources.ts';
import { isTerminal } from '../../api/kinds/tasks/task-phase.ts';
import { ApiError, asApiError, hasReason } from '../../api/meta/api-error.ts';
import { keyOf } from '../../api/meta/object-meta.ts';
import type { Client, Draft, ObjectKey } from '../../client/client.ts';
import type { Clock } from '../../lib/clock.ts';
import type { Logger } from '../../lib/logger.ts';
import { isSettled } from '../master/acknowledged.ts';
import { Batches } from '../master/batches.ts';
import type { ClusterCache } from '../master/cluster-cache.ts';
import { droppedReason } from '../master/task-reports.ts';
import { trustedTask } from '../master/trusted-objects.ts';
import { originOf } from '../tasks/origin.ts';
import type { Launch } from './launches.ts';
import { QueuedTasks } from './queued-tasks.ts';
import { bindTasks, findTask, isDefiniteFailure, objectKey } from './task-writes.ts';

export interface LauncherOptions {
  cluster: ClusterCache;
  client: Client;
  clock: Clock;
  logger: Logger;
  /**
   * Called when a task could not be created, so that the master can report the reason to the framework's
   * scheduler.
   */
  onRefused: (launch: Launch, error: ApiError) => void;
  onBound: (task: Task) => void;
}

/**
 * Limits on how many batches of task launches run concurrently, and on the size of each batch. The limits are
 * low enough to leave API server capacity for other requests, including the Mesos master's own lease renewal.
 * They are high enough to keep the API server busy while the master is doing other work, such as reading the
 * launched tasks or making offers.
 */
const limits = { inFlight: 4, size: 50 };

export class Launcher {
  readonly #options: LauncherOptions;
  readonly #tasks: QueuedTasks;
  /**
   * The tasks whose launch has not finished. Each Task object may already exist, but it is not yet known to
   * be bound to a node. Maps each task's key to its launch request, or to undefined if a previous Mesos
   * master created the task.
   */
  readonly #open = new Map<string, Launch | undefined>();
  /**
   * The task launches whose API requests are still in flight.
   *
   * The `settle` method handles launches whose outcome is unknown, and it must skip the launches in this set.
   * Otherwise `settle` could try to bind a task a second time. The second bind would fail, and the task would
   * be reported as dropped although the first bind succeeded.
   */
  readonly #inFlight = new Set<Launch>();
  /** The tasks that are currently being launched, each as a `framework/taskId` key. */
  readonly #wanted = new Set<string>();

  readonly #batches = new Batches<Launch>({
    run: (launches) => this.#launchAll(launches),
    ...limits,
  });
  /**
   * The keys of tasks whose create request timed out. Their Mesos framework has been told that the launch was
   * dropped, but a delayed request could still create them.
   */
  readonly #givenUp = new Set<string>();

  constructor(options: LauncherOptions) {
    this.#options = options;
    this.#tasks = new QueuedTasks(options);
  }

  /**
   * Takes over unfinished launches: tasks that the previous Mesos master created but did not bind to a node.
   */
  adopt(): void {
    for (const task of this.#options.cluster.tasks.cache.list())
      if (originOf(task) && isUnbound(task)) this.#open.set(keyOf(task), undefined);
  }

  /**
   * Returns whether a launch of this task is still pending. If so, the Task object may not be in the master's
   * cache yet, but may appear there later.
   */
  isOpen(framework: string, taskId: string): boolean {
    if (this.#wanted.has(`${framework}/${taskId}`)) return true;
    for (const launch of this.#open.values())
      if (launch && launchKeys(launch).includes(`${framework}/${taskId}`)) return true;
    return false;
  }

  /**
   * Launches the tasks. Resolves when every task has been bound or rejected, or its request has gone
   * unanswered by the API server. The `settle` method later finds out what happened to the unanswered
   * requests.
   */
  async launch(launches: readonly Launch[]): Promise<void> {
    for (const launch of launches) {
      this.#inFlight.add(launch);
      for (const launchKey of launchKeys(launch)) this.#wanted.add(launchKey);
    }
    // Submit these task launches as one batch. They all target the same node, so separate transactions would
    // conflict with each other.
    await this.#batches.add(...launches);
  }

  /**
   * Recovers task launches for which the API server never responded. Looks up each task to find out whether
   * it was created. If the task exists but has no node yet, binds it to the intended node. If the task does
   * not exist, reports the launch as failed.
   */
  async settle(): Promise<void> {
    const { client, cluster } = this.#options;
    const unbound: Task[] = [];
    for (const [key, launch] of [...this.#open]) {
      if (launch && this.#inFlight.has(launch)) continue;
      const found = await findTask(client, key);
      const task = found && trustedTask(found, cluster.namespace);
      if (task && isUnbound(task)) {
        unbound.push(task);
        continue;
      }
      this.#open.delete(key);
      if (task) cluster.wrote(task);
      else if (launch) {
        this.#givenUp.add(key);
        this.#options.onRefused(
          launch,
          new ApiError(
            'Timeout',
            'the task could not be created: the API server did not respond to the request, and a later lookup did not find the task',
          ),
        );
      }
    }
    await this.#bind(unbound);
    for (const key of this.#givenUp) {
      const late = cluster.tasks.cache.get(key);
      if (late && isUnbound(late))
        await this.#drop(
          late,
          'the task will not run: the API server created it too late, after the Mesos master had already told the framework that the launch failed',
        );
    }
  }

  async #launchAll(launches: readonly Launch[]): Promise<void> {
    try {
      const made = await this.#make(launches);
      for (const task of made) if (task.spec.nodeName !== undefined) this.#settled(task);
      await this.#bind(made.filter(({ spec }) => spec.nodeName === undefined));
    } catch (error) {
      this.#options.logger.error(
        { err: error },
        'failed to create or bind the tasks that a Mesos framework launched',
      );
    } finally {
      for (const launch of launches) {
        this.#inFlight.delete(launch);
        for (const launchKey of launchKeys(launch)) this.#wanted.delete(launchKey);
      }
    }
  }

  async #make(launches: readonly Launch[]): Promise<Task[]> {
    const { cluster, onRefused } = this.#options;
    await Promise.all(launches.map((launch) => this.#deletePredecessor(launch)));
    const results = await this.#createAll(launches.map(({ draft }) => draft));
    return launches.flatMap((launch, at) => {
      const result = results[at]!;
      if (result instanceof ApiError && isDefiniteFailure(result)) {
        onRefused(launch, result);
        return [];
      }
      const key = keyOfDraft(launch);
      this.#open.set(key, launch);
      if (result instanceof ApiError) return [];
      this.#givenUp.delete(key);
      cluster.wrote(result);
      return [result];
    });
  }

  /**
   * Creates the tasks. Where possible, one write both creates a task and binds it to its node. Otherwise the
   * task is created without a node, and a later write binds it. If binding fails, the task is marked as
   * dropped, which tells the framework that the launch failed.
   */
  async #createAll(drafts: readonly Draft<Task>[]): Promise<(Task | ApiError)[]> {
    const results = await this.#tasks.createAll(
      drafts.map((draft) => untracked(whyBoundLater(draft as Task) === undefined ? onItsNode(draft) : draft)),
    );
    const isRefused = results.map((result) => result instanceof ApiError && result.reason === 'Conflict');
    const refused = drafts.filter((_draft, at) => isRefused[at]);
    if (refused.length === 0) return results;
    const made = (await this.#tasks.createAll(refused)).values();
    return results.map((result, at) => (isRefused[at] ? made.next().value! : result));
  }

  /**
   * Deletes an earlier task that has the same Mesos task ID as the task being launched. A framework may reuse
   * an ID after the earlier task has terminated and its final status has been acknowledged.
   */
  async #deletePredecessor(launch: Launch): Promise<void> {
    const key = keyOfDraft(launch);
    const before = this.#options.cluster.tasks.cache.get(key);
    if (!before || originOf(before)?.framework !== launch.framework || !isSettled(before)) return;
    const preconditions = { uid: before.metadata.uid };
    try {
      await this.#options.client.delete(Task, objectKey(key), { gracePeriodSeconds: 0, preconditions });
    } catch (error) {
      this.#options.logger.debug(
        { err: error, task: key },
        'failed to delete a finished task before launching a new task with the same Mesos task ID',
      );
    }
  }

  async #bind(tasks: readonly Task[]): Promise<void> {
    if (tasks.length === 0) return;
    const results = await bindTasks(this.#options.client, tasks);
    await Promise.all(
      tasks.map(async (task, at) => {
        const error = results[at];
        if (error === undefined) this.#bound(task);
        else if (isDefiniteFailure(asApiError(error))) await this.#drop(task, error.message);
      }),
    );
  }

  #bound(task: Task): void {
    const bound = onItsNode(task);
    this.#options.cluster.wrote(bound);
    this.#settled(bound);
  }

  #settled(bound: Task): void {
    this.#open.delete(keyOf(bound));
    this.#options.onBound(bound);
  }

  /**
   * Marks a task as Failed because it cannot be bound to its node. The Task object is kept until the Mesos
   * framework that launched the task acknowledges the failure.
   */
  async #drop(task: Task, message: string): Promise<void> {
    const { client, cluster, logger } = this.#options;
    const status = { phase: 'Failed', reason: droppedReason, message };
    // Mark the task as failed only if it has not changed since the attempt to bind it. This precondition is
    // needed because a bind request that got no response may still have succeeded.
    const { uid, resourceVersion } = task.metadata;
    const body = { metadata: { uid, resourceVersion }, status };
    try {
      const key = objectKey(keyOf(task));
      cluster.wrote(await client.patch(Task, key, { type: 'merge', body }, { subresource: 'status' }));
      this.#open.delete(keyOf(task));
    } catch (error) {
      if (hasReason(error, 'NotFound')) this.#open.delete(keyOf(task));
      logger.warn(
        { err: error, task: keyOf(task) },
        'failed to mark a task as Failed after it could not be bound to its node; will retry',
      );
    }
  }
}

function isUnbound({ metadata, spec, status }: Task): boolean {
  return spec.nodeName === undefined && !isTerminal(status.phase) && metadata.deletionTimestamp === undefined;
}

/**
 * Returns a copy of the task with `spec.nodeName` set. The node is the one whose offer the framework accepted
 * to launch the task.
 */
function onItsNode<T extends Draft<Task>>(task: T): T {
  return { ...task, spec: { ...task.spec, nodeName: originOf(task)?.agent ?? '' } };
}

/**
 * Disables managedFields tracking, because managedFields would make up half of each Task object, and
 * framework tasks are not managed with server-side apply.
 */
function untracked(draft: Draft<Task>): Draft<Task> {
  return { ...draft, metadata: { ...draft.metadata, managedFields: [{}] } };
}

function launchKeys({ framework, infos }: Launch): string[] {
  return infos.map(({ task_id }) => `${framework}/${task_id.value}`);
}

function keyOfDraft({ draft }: Launch): string {
  return keyOf({ metadata: draft.metadata as ObjectKey });
}
