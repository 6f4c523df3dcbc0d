/**
 * Manages the Mesos executors on a node and the tasks that they run. This module handles only tasks whose
 * spec names an executor. The agent runs all other tasks itself.
 *
 * To launch a task, the agent saves the task on disk and then sends LAUNCH to the executor. When the executor
 * sends an UPDATE, the agent saves the update, replies with ACKNOWLEDGED, and then updates the task's status.
 *
 * Invariant: once an executor may have received a task, the agent does not launch that task again. The only
 * exception is when the executor reports that it does not have the task.
 */
import { randomBytes } from 'node:crypto';
import type { Task } from '../../api/kinds/resources.ts';
import { isTerminal } from '../../api/kinds/tasks/task-phase.ts';
import { ApiError } from '../../api/meta/api-error.ts';
import type { ExecutorCall, TaskInfo, TaskStatus } from '../../client/mesos/messages.ts';
import { messageOf } from '../../lib/errors.ts';
import { Loop } from '../../lib/loop.ts';
import { type Action, decideNode } from '../decide-node.ts';
import type { PartOptions } from '../part-options.ts';
import { allContainersTerminated, type Eviction, type TaskRecord } from '../task/task-record.ts';
import { decideDelegated, executorOf, type Step } from './decide-delegated.ts';
import {
  type DelegatedTask,
  isEnded,
  newDelegatedTask,
  queueStatusUpdate,
  taskInfoOf,
} from './delegated-task.ts';
import { DelegatedTasks } from './delegated-tasks.ts';
import { type Endpoint, endpointFor } from './endpoint.ts';
import { withTaskResources } from './executor-resources.ts';
import { type ExecutorNode, RunningExecutor } from './running-executor.ts';
import { launchUnconfirmed } from './terminal-statuses.ts';

export interface ExecutorsOptions extends PartOptions {
  node: ExecutorNode;
  rootDirectory: string;
  /**
   * Returns the agent's saved state for every task that the agent starts itself. A Mesos executor is one such
   * task. Tasks that the agent hands over to an executor are not included.
   */
  records: () => readonly TaskRecord[];
  evict: (uid: string, eviction: Eviction) => void;
}

/** Callbacks that tell the node agent about changes to the tasks that run in Mesos executors. */
export interface Listener {
  /** Called when a task's status may have changed. */
  onChange: (uid: string) => void;
  /** Called when a task reaches a terminal state. */
  onEnd: () => void;
}

const checkMs = 10_000;
const openTries = 32;
const openAgainMs = 500;
/**
 * How long an executor may stay unsubscribed before it is evicted. Matches the Mesos agent's registration
 * timeout.
 */
const subscribeTimeoutMs = 60_000;

export class Executors {
  readonly #options: ExecutorsOptions;
  readonly #tasks: DelegatedTasks;
  readonly #running = new Map<string, RunningExecutor>();
  /**
   * A Mesos executor runs its tasks in its own container, so that container needs their resources too. This
   * cache holds the enlarged copy of each executor's Task object, by UID. A copy is reused until the executor
   * or its set of tasks changes, so that an unchanged executor does not look like an updated one.
   */
  readonly #grown = new Map<string, { from: Task; tasks: string; to: Task }>();
  readonly #loop: Loop;
  #listener: Listener = { onChange: () => {}, onEnd: () => {} };

  constructor(options: ExecutorsOptions) {
    const { rootDirectory, logger, clock } = options;
    this.#options = options;
    this.#tasks = new DelegatedTasks(rootDirectory, logger);
    const step = (): Promise<number> => this.#reconcile();
    this.#loop = new Loop({ name: 'executors', step, intervalMs: checkMs, clock, logger });
  }

  /**
   * Starts managing the node's Mesos executors. Call this after the agent has loaded the saved state of its
   * tasks.
   */
  start(listener: Listener): void {
    this.#listener = listener;
    this.#tasks.load();
    this.#loop.start();
  }

  /** Closes the executor endpoints. The executors keep running and reconnect when the agent restarts. */
  async stop(): Promise<void> {
    await this.#loop.stop();
    await Promise.all([...this.#running.values()].map((executor) => executor.close()));
  }

  /** Triggers a reconcile, because an executor's state may have changed. */
  wake(): void {
    this.#loop.wake();
  }

  /**
   * Takes the complete list of the node's tasks, and divides it. The tasks that run inside Mesos executors
   * are managed by this class. All other tasks, including the executors themselves, are returned to the
   * caller. The resources of each returned executor are increased to fit the tasks that it runs.
   */
  follow(tasks: readonly Task[]): Task[] {
    const delegated = tasks.filter(({ spec }) => spec.executor);
    const held = this.#tasks
      .list()
      .map((each) => ({ uid: each.uid, task: each.task, cleaned: isEnded(each) }));
    for (const action of decideNode(delegated, held)) this.#follow(action);
    if (delegated.length + held.length > 0) this.wake();
    return tasks.filter(({ spec }) => !spec.executor).map((task) => this.#withResources(task));
  }

  /**
   * Whether the API server has recorded a terminal phase for all tasks that Mesos executors run on this node.
   */
  get hasReportedTerminalStatuses(): boolean {
    return this.#tasks.list().every(({ task }) => isTerminal(task.status.phase));
  }

  get(uid: string): DelegatedTask | undefined {
    return this.#tasks.get(uid);
  }

  /**
   * Removes the task's oldest queued status update. Call this once that update has reached the API server.
   */
  markReported(delegated: DelegatedTask): void {
    delegated.said.shift();
    this.#tasks.save(delegated);
  }

  /**
   * Starts listening for a Mesos executor's requests on a loopback IP address and port of its own. Both are
   * stored in the agent's state for the executor, so that they stay the same after an agent restart. If an
   * address is in use, tries others, and throws after too many failures.
   */
  async open(record: TaskRecord): Promise<void> {
    if (record.executor) return this.#open(record, record.executor);
    const token = randomBytes(16).toString('hex');
    for (let attempt = 0; !record.executor; attempt++) {
      await this.#open(record, { ...endpointFor(record.uid, attempt), token }).catch((error: unknown) => {
        if (attempt >= openTries) throw error;
      });
    }
  }

  /**
   * Sends SHUTDOWN, which asks the executor to terminate its tasks and exit. Returns false if the executor is
   * not connected to the agent.
   */
  shutDown(uid: string): boolean {
    const executor = this.#running.get(uid);
    if (!executor?.isListening) return false;
    executor.send({ type: 'SHUTDOWN' });
    return true;
  }

  /**
   * Returns the Mesos executor that runs as the task with this UID. Throws ApiError NotFound if that task is
   * not a Mesos executor or is not running.
   */
  running(uid: string): RunningExecutor {
    const executor = this.#running.get(uid);
    if (executor) return executor;
    throw new ApiError('NotFound', `task with UID ${uid} is not a running Mesos executor on this node`);
  }

  async #open(record: TaskRecord, endpoint: Endpoint): Promise<void> {
    if (this.#running.has(record.uid)) return;
    const { node, clock } = this.#options;
    const onCall = (call: ExecutorCall): void => this.#handleCall(record.uid, executor, call);
    const executor = new RunningExecutor({ record, endpoint, node, clock, onCall });
    await executor.open();
    // Do not await between the next two statements. A concurrent reconcile would see an executor that has an
    // endpoint but is not in `#running`, and would conclude that it has exited.
    record.executor = endpoint;
    this.#running.set(record.uid, executor);
  }

  #withResources(task: Task): Task {
    const uid = task.metadata.uid ?? '';
    if (!task.spec.executorOf) return task;
    const records = this.#options.records();
    const own = this.#tasks.list().filter((each) => !isEnded(each) && executorOf(each, records)?.uid === uid);
    const tasks = own.map((each) => each.uid).join();
    const known = this.#grown.get(uid);
    if (known?.from === task && known.tasks === tasks) return known.to;
    const to = withTaskResources(
      task,
      own.map((each) => each.task),
    );
    this.#grown.set(uid, { from: task, tasks, to });
    return to;
  }

  #follow(action: Action): void {
    try {
      this.#act(action);
    } catch (error) {
      this.#options.logger.warn({ err: error }, 'failed to save the state of a Mesos executor task to disk');
    }
  }

  #act(action: Action): void {
    const delegated = this.#tasks.get('uid' in action ? action.uid : (action.task.metadata.uid ?? ''));
    if (action.do === 'run') this.#tasks.save(newDelegatedTask(action.task, this.#options.clock.now()));
    if (action.do === 'forget') this.#tasks.forget(action.uid);
    if (action.do === 'confirm') this.#listener.onChange(action.task.metadata.uid ?? '');
    if (!delegated) return;
    if (action.do === 'update') {
      delegated.task = action.task;
      this.#listener.onChange(delegated.uid);
    }
    if (action.do !== 'stop') return;
    const before = delegated.stopWithin ?? Number.POSITIVE_INFINITY;
    if (action.graceSeconds >= before) return;
    delegated.stopWithin = action.graceSeconds;
    this.#tasks.save(delegated);
  }

  async #reconcile(): Promise<number> {
    const records = this.#options.records();
    const isOpen = await this.#syncEndpoints(records);
    const isListening = (uid: string): boolean => this.#running.get(uid)?.isListening ?? false;
    const delegated = this.#tasks.list();
    for (const step of decideDelegated({ delegated, records, isListening, nowMs: this.#options.clock.now() }))
      this.#do(step);
    return isOpen ? checkMs : openAgainMs;
  }

  /**
   * Keeps one HTTP endpoint open for each running Mesos executor. The executor connects to the agent through
   * this endpoint. After an agent restart, this method reopens the endpoints of executors that are still
   * running. It closes the endpoints of executors that have exited.
   *
   * Returns false if an endpoint could not be opened. The previous agent process may still be using its
   * address.
   */
  async #syncEndpoints(records: readonly TaskRecord[]): Promise<boolean> {
    const live = new Map(
      records
        .filter((each) => each.executor && !allContainersTerminated(each))
        .map((each) => [each.uid, each]),
    );
    for (const [uid, executor] of this.#running) {
      if (live.has(uid)) continue;
      this.#running.delete(uid);
      this.#grown.delete(uid);
      await executor.close();
    }
    let isOpen = true;
    for (const [uid, record] of live) {
      if (record.executor)
        await this.#open(record, record.executor).catch((error: unknown) => {
          isOpen = false;
          this.#options.logger.warn(
            { uid, err: error },
            'failed to listen for API calls from a Mesos executor; will retry',
          );
        });
      const executor = this.#running.get(uid);
      executor?.beat();
      if ((executor?.disconnectedMs ?? 0) < subscribeTimeoutMs) continue;
      const message = `the node agent stopped the Mesos executor, because the executor had no connection to the agent for ${subscribeTimeoutMs / 1000} s`;
      this.#options.evict(uid, { reason: 'ExecutorSilent', message, isOwnFault: true });
    }
    return isOpen;
  }

  #do(step: Step): void {
    if (step.do === 'launch') this.#launch(step);
    if (step.do === 'end') this.#end(step.delegated, step.verdict);
    if (step.do !== 'kill') return;
    const { delegated, within } = step;
    this.#write(delegated, { killedWithin: within });
    const isOther = within !== delegated.task.spec.terminationGracePeriodSeconds;
    this.#running.get(step.executor)?.send({
      type: 'KILL',
      kill: {
        task_id: { value: delegated.taskId },
        ...(isOther ? { kill_policy: { grace_period: { nanoseconds: within * 1e9 } } } : {}),
      },
    });
  }

  #launch({ executor, tasks }: Extract<Step, { do: 'launch' }>): void {
    for (const delegated of tasks) this.#write(delegated, { handedTo: executor });
    const infos = tasks.map(({ task }) => taskInfoOf(task) as TaskInfo);
    const isGroup = tasks[0]?.task.spec.executor?.group !== undefined;
    for (const event of isGroup
      ? [{ type: 'LAUNCH_GROUP' as const, launch_group: { task_group: { tasks: infos } } }]
      : infos.map((task) => ({ type: 'LAUNCH' as const, launch: { task } })))
      this.#running.get(executor)?.send(event);
  }

  #end(delegated: DelegatedTask, verdict: Pick<TaskStatus, 'state' | 'reason' | 'message'>): void {
    this.#recordStatus(delegated, {
      ...verdict,
      task_id: { value: delegated.taskId },
      source: 'SOURCE_AGENT',
      uuid: randomBytes(16).toString('base64'),
    });
  }

  #handleCall(uid: string, executor: RunningExecutor, call: ExecutorCall): void {
    if (call.type === 'SUBSCRIBE') this.#subscribe(uid, executor, call.subscribe);
    if (call.type === 'UPDATE' && call.update) this.#update(uid, executor, call.update.status);
    if (call.type === 'MESSAGE' && call.message) executor.messages.put(call.message.data);
  }

  #subscribe(uid: string, executor: RunningExecutor, known: ExecutorCall['subscribe']): void {
    executor.sendSubscribed();
    for (const { status } of known?.unacknowledged_updates ?? []) this.#update(uid, executor, status);
    const received = new Set(known?.unacknowledged_tasks?.map(({ task_id: id }) => id.value));
    for (const delegated of this.#tasks.list().filter((each) => each.handedTo === uid && !isEnded(each))) {
      // A KILL event that was sent on the executor's previous connection may have been lost. Forget that it
      // was sent, so that it is sent again.
      delete delegated.killedWithin;
      if (delegated.said.length > 0 || received.has(delegated.taskId)) continue;
      if (known) delete delegated.handedTo;
      else this.#end(delegated, launchUnconfirmed);
    }
    this.wake();
  }

  #update(uid: string, executor: RunningExecutor, status: TaskStatus): void {
    const { task_id: id, uuid = '' } = status;
    const delegated = this.#tasks.list().find((each) => each.handedTo === uid && each.taskId === id.value);
    if (delegated) this.#recordStatus(delegated, status);
    else
      this.#options.logger.info(
        { task: id.value },
        'ignoring a status update for a task that does not belong to this executor',
      );
    executor.send({ type: 'ACKNOWLEDGED', acknowledged: { task_id: id, uuid } });
  }

  /**
   * Saves a task status update to disk and notifies the agent. If saving fails, discards the update and
   * throws.
   */
  #recordStatus(delegated: DelegatedTask, status: TaskStatus): void {
    const { said, uuids } = delegated;
    const next = { said: [...said], uuids };
    queueStatusUpdate(next, { timestamp: this.#options.clock.now() / 1000, ...status });
    this.#write(delegated, next);
    this.#listener.onChange(delegated.uid);
    if (isEnded(delegated)) this.#listener.onEnd();
  }

  /**
   * Applies changes to the agent's record of a task that a Mesos executor runs, and saves the record to disk.
   * If saving fails, for example on a full disk, reverts the changes and throws.
   */
  #write(delegated: DelegatedTask, changes: Partial<DelegatedTask>): void {
    const before = { ...delegated };
    Object.assign(delegated, changes);
    try {
      this.#tasks.save(delegated);
    } catch (error) {
      Object.assign(delegated, { handedTo: undefined, killedWithin: undefined }, before);
      throw new Error(`failed to save the state of a Mesos executor task to disk: ${messageOf(error)}`);
    }
  }
}
