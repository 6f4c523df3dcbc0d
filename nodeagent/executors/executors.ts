/**
 * The executors of a node and the tasks they run. The agent gives it the tasks it follows; it hands those of executors
 * on, and gives the others back.
 *
 *   task bound → on disk → LAUNCH → UPDATE → on disk → ACKNOWLEDGED → status of the task
 *
 * Invariant: a task that an executor may know of is never handed to it again, unless the executor says it does not.
 */
import { randomBytes } from 'node:crypto';
import type { Task } from '../../api/kinds/resources.ts';
import { isTerminal } from '../../api/kinds/tasks/task-phase.ts';
import { ApiError } from '../../api/meta/api-error.ts';
import type { ExecutorCall, TaskInfo, TaskStatus } from '../../client/mesos/messages.ts';
import type { Clock } from '../../lib/clock.ts';
import { messageOf } from '../../lib/errors.ts';
import type { Logger } from '../../lib/logger.ts';
import { Loop } from '../../lib/loop.ts';
import { type Action, decideNode } from '../decide-node.ts';
import { type Eviction, isOver, type TaskRecord } from '../task/task-record.ts';
import { decideHanded, executorOf, type Step } from './decide-handed.ts';
import { type Endpoint, endpointFor } from './endpoint.ts';
import { neverArrived } from './executor-end.ts';
import { withRoomFor } from './executor-room.ts';
import { type HandedTask, isEnded, newHandedTask, say, taskInfoOf } from './handed-task.ts';
import { HandedTasks } from './handed-tasks.ts';
import { type ExecutorNode, RunningExecutor } from './running-executor.ts';

export interface ExecutorsOptions {
  node: ExecutorNode;
  rootDirectory: string;
  /** Tasks in containers, executors among them. */
  records: () => readonly TaskRecord[];
  evict: (uid: string, eviction: Eviction) => void;
  logger: Logger;
  clock: Clock;
}

/** What the agent does when something is new. */
export interface Listener {
  /** The status of this task may have changed. */
  onChange: (uid: string) => void;
  /** One has ended. */
  onEnd: () => void;
}

const checkMs = 10_000;
const openTries = 32;
const openAgainMs = 500;
/** As long as Mesos' agents wait for an executor to subscribe. */
const longestSilenceMs = 60_000;

export class Executors {
  readonly #options: ExecutorsOptions;
  readonly #tasks: HandedTasks;
  readonly #running = new Map<string, RunningExecutor>();
  /** Executors' tasks with room for what they run, so that the same is the same object. */
  readonly #grown = new Map<string, { from: Task; tasks: string; to: Task }>();
  readonly #loop: Loop;
  #listener: Listener = { onChange: () => {}, onEnd: () => {} };

  constructor(options: ExecutorsOptions) {
    const { rootDirectory, logger, clock } = options;
    this.#options = options;
    this.#tasks = new HandedTasks(rootDirectory, logger);
    const step = (): Promise<number> => this.#turn();
    this.#loop = new Loop({ name: 'executors', step, intervalMs: checkMs, clock, logger });
  }

  /** After the tasks in containers are known. */
  start(listener: Listener): void {
    this.#listener = listener;
    this.#tasks.load();
    this.#loop.start();
  }

  /** Executors run on, and look for the next agent. */
  async stop(): Promise<void> {
    await this.#loop.stop();
    await Promise.all([...this.#running.values()].map((executor) => executor.close()));
  }

  /** Something may have happened to an executor. */
  wake(): void {
    this.#loop.wake();
  }

  /** Takes over those of these tasks that executors run, all there are; gives the others, as they are to run. */
  follow(tasks: readonly Task[]): Task[] {
    const handed = tasks.filter(({ spec }) => spec.executor);
    const held = this.#tasks
      .list()
      .map((each) => ({ uid: each.uid, task: each.task, cleaned: isEnded(each) }));
    for (const action of decideNode(handed, held)) this.#follow(action);
    if (handed.length + held.length > 0) this.wake();
    return tasks.filter(({ spec }) => !spec.executor).map((task) => this.#withRoom(task));
  }

  /** Whether the API server knows of every handed task that it is over. */
  get hasReportedEnds(): boolean {
    return this.#tasks.list().every(({ task }) => isTerminal(task.status.phase));
  }

  get(uid: string): HandedTask | undefined {
    return this.#tasks.get(uid);
  }

  /** The API server knows the first thing that was said of it. */
  told(handed: HandedTask): void {
    handed.said.shift();
    this.#tasks.save(handed);
  }

  /** Gives the executor an address where it finds its agent from now on. Throws when none is free. */
  async open(record: TaskRecord): Promise<void> {
    if (record.executor) return this.#open(record, record.executor);
    const token = randomBytes(16).toString('hex');
    for (let attempt = 0; !record.executor; attempt++) {
      await this.#open(record, { ...endpointFor(record.uid, attempt), token }).catch((error: unknown) => {
        if (attempt >= openTries) throw error;
      });
    }
  }

  /** Asks it to end its tasks and itself. False when it does not listen. */
  shutDown(uid: string): boolean {
    const executor = this.#running.get(uid);
    if (!executor?.isListening) return false;
    executor.send({ type: 'SHUTDOWN' });
    return true;
  }

  /** Throws ApiError NotFound for what is no executor, or does not run. */
  running(uid: string): RunningExecutor {
    const executor = this.#running.get(uid);
    if (executor) return executor;
    throw new ApiError('NotFound', 'this task is no executor that runs here');
  }

  async #open(record: TaskRecord, endpoint: Endpoint): Promise<void> {
    if (this.#running.has(record.uid)) return;
    const { node, clock } = this.#options;
    const onCall = (call: ExecutorCall): void => this.#hear(record.uid, executor, call);
    const executor = new RunningExecutor({ record, endpoint, node, clock, onCall });
    await executor.open();
    // Both at once: whoever looks meanwhile would take it for one that has ended.
    record.executor = endpoint;
    this.#running.set(record.uid, executor);
  }

  #withRoom(task: Task): Task {
    const uid = task.metadata.uid ?? '';
    if (!task.spec.executorOf) return task;
    const records = this.#options.records();
    const own = this.#tasks.list().filter((each) => !isEnded(each) && executorOf(each, records)?.uid === uid);
    const tasks = own.map((each) => each.uid).join();
    const known = this.#grown.get(uid);
    if (known?.from === task && known.tasks === tasks) return known.to;
    const to = withRoomFor(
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
      this.#options.logger.warn({ err: error }, 'a handed task cannot be written down');
    }
  }

  #act(action: Action): void {
    const handed = this.#tasks.get('uid' in action ? action.uid : (action.task.metadata.uid ?? ''));
    if (action.do === 'run') this.#tasks.save(newHandedTask(action.task, this.#options.clock.now()));
    if (action.do === 'forget') this.#tasks.forget(action.uid);
    if (action.do === 'confirm') this.#listener.onChange(action.task.metadata.uid ?? '');
    if (!handed) return;
    if (action.do === 'update') {
      handed.task = action.task;
      this.#listener.onChange(handed.uid);
    }
    if (action.do !== 'stop') return;
    const before = handed.stopWithin ?? Number.POSITIVE_INFINITY;
    if (action.graceSeconds >= before) return;
    handed.stopWithin = action.graceSeconds;
    this.#tasks.save(handed);
  }

  async #turn(): Promise<number> {
    const records = this.#options.records();
    const isOpen = await this.#attend(records);
    const isListening = (uid: string): boolean => this.#running.get(uid)?.isListening ?? false;
    const handed = this.#tasks.list();
    for (const step of decideHanded({ handed, records, isListening, nowMs: this.#options.clock.now() }))
      this.#do(step);
    return isOpen ? checkMs : openAgainMs;
  }

  /**
   * Listens where executors of an agent before this one look for it, and no longer for those that have ended. False when
   * an address is still taken, perhaps by that agent.
   */
  async #attend(records: readonly TaskRecord[]): Promise<boolean> {
    const live = new Map(
      records.filter((each) => each.executor && !isOver(each)).map((each) => [each.uid, each]),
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
          this.#options.logger.warn({ uid, err: error }, 'an executor cannot reach its agent yet');
        });
      const executor = this.#running.get(uid);
      executor?.beat();
      if ((executor?.silentMs ?? 0) < longestSilenceMs) continue;
      const message = `the executor has not subscribed to its agent for ${longestSilenceMs / 1000} s`;
      this.#options.evict(uid, { reason: 'ExecutorSilent', message, isOwnFault: true });
    }
    return isOpen;
  }

  #do(step: Step): void {
    if (step.do === 'launch') this.#launch(step);
    if (step.do === 'end') this.#end(step.handed, step.verdict);
    if (step.do !== 'kill') return;
    const { handed, within } = step;
    this.#write(handed, { killedWithin: within });
    const isOther = within !== handed.task.spec.terminationGracePeriodSeconds;
    this.#running.get(step.executor)?.send({
      type: 'KILL',
      kill: {
        task_id: { value: handed.taskId },
        ...(isOther ? { kill_policy: { grace_period: { nanoseconds: within * 1e9 } } } : {}),
      },
    });
  }

  #launch({ executor, tasks }: Extract<Step, { do: 'launch' }>): void {
    for (const handed of tasks) this.#write(handed, { handedTo: executor });
    const infos = tasks.map(({ task }) => taskInfoOf(task) as TaskInfo);
    const isGroup = tasks[0]?.task.spec.executor?.group !== undefined;
    for (const event of isGroup
      ? [{ type: 'LAUNCH_GROUP' as const, launch_group: { task_group: { tasks: infos } } }]
      : infos.map((task) => ({ type: 'LAUNCH' as const, launch: { task } })))
      this.#running.get(executor)?.send(event);
  }

  #end(handed: HandedTask, verdict: Pick<TaskStatus, 'state' | 'reason' | 'message'>): void {
    this.#say(handed, {
      ...verdict,
      task_id: { value: handed.taskId },
      source: 'SOURCE_AGENT',
      uuid: randomBytes(16).toString('base64'),
    });
  }

  #hear(uid: string, executor: RunningExecutor, call: ExecutorCall): void {
    if (call.type === 'SUBSCRIBE') this.#subscribe(uid, executor, call.subscribe);
    if (call.type === 'UPDATE' && call.update) this.#update(uid, executor, call.update.status);
    if (call.type === 'MESSAGE' && call.message) executor.messages.put(call.message.data);
  }

  #subscribe(uid: string, executor: RunningExecutor, known: ExecutorCall['subscribe']): void {
    executor.welcome();
    for (const { status } of known?.unacknowledged_updates ?? []) this.#update(uid, executor, status);
    const received = new Set(known?.unacknowledged_tasks?.map(({ task_id: id }) => id.value));
    for (const handed of this.#tasks.list().filter((each) => each.handedTo === uid && !isEnded(each))) {
      // What was told on the connection before may not have arrived.
      delete handed.killedWithin;
      if (handed.said.length > 0 || received.has(handed.taskId)) continue;
      if (known) delete handed.handedTo;
      else this.#end(handed, neverArrived);
    }
    this.wake();
  }

  #update(uid: string, executor: RunningExecutor, status: TaskStatus): void {
    const { task_id: id, uuid = '' } = status;
    const handed = this.#tasks.list().find((each) => each.handedTo === uid && each.taskId === id.value);
    if (handed) this.#say(handed, status);
    else this.#options.logger.info({ task: id.value }, 'an executor speaks of a task it does not have');
    executor.send({ type: 'ACKNOWLEDGED', acknowledged: { task_id: id, uuid } });
  }

  /** Throws when it cannot be written down: then it was not said. */
  #say(handed: HandedTask, status: TaskStatus): void {
    const { said, uuids } = handed;
    const next = { said: [...said], uuids };
    say(next, { timestamp: this.#options.clock.now() / 1000, ...status });
    this.#write(handed, next);
    this.#listener.onChange(handed.uid);
    if (isEnded(handed)) this.#listener.onEnd();
  }

  /** Throws when the disk is full: then nothing has changed. */
  #write(handed: HandedTask, changes: Partial<HandedTask>): void {
    const before = { ...handed };
    Object.assign(handed, changes);
    try {
      this.#tasks.save(handed);
    } catch (error) {
      Object.assign(handed, { handedTo: undefined, killedWithin: undefined }, before);
      throw new Error(`a handed task cannot be written down: ${messageOf(error)}`);
    }
  }
}
