/**
 * The node agent runs the tasks bound to its node. It stores a record of each task on disk, and compares
 * these records with the Task objects from the API server. One TaskRunner manages each task.
 *
 * On startup, the agent loads the records, removes containers that have no record, and resumes managing the
 * recorded tasks. It then watches for container exits and Task changes. On each change, `decideNode` chooses
 * which tasks to run, update or stop. It also chooses which deletions to confirm to the API server, and which
 * records to drop.
 *
 * Invariant: no task is stopped because the control plane is unreachable. The agent stops a task only if its
 * Task object is marked for deletion, has finished, or no longer exists. An object counts as nonexistent only
 * if it is missing from a complete task list, and that list came from the node's own cluster.
 */

import { Task } from '../api/kinds/resources.ts';
import { isTerminal } from '../api/kinds/tasks/task-phase.ts';
import { isAdmitted } from '../api/kinds/tasks/task-resize.ts';
import { undefinedIf } from '../api/meta/api-error.ts';
import type { EventRecorder } from '../client/event-recorder.ts';
import { Informer } from '../client/informer.ts';
import { allDone } from '../lib/all-done.ts';
import { type Clock, systemClock } from '../lib/clock.ts';
import { InFlightLimit } from '../lib/in-flight-limit.ts';
import { Loop } from '../lib/loop.ts';
import { systemRandom } from '../lib/random.ts';
import { type Action, decideNode } from './decide-node.ts';
import { ImagePuller } from './images/image-puller.ts';
import type { KnownCluster } from './known-cluster.ts';
import { runtimeTypeOf } from './runtime/oci/runtimes/runtime-types.ts';
import type { Runtime } from './runtime/runtime.ts';
import type { TaskProbeCounts } from './stats/probe-metrics.ts';
import { UsageBudget } from './stats/usage-budget.ts';
import { shouldReportUsage } from './stats/usage-report.ts';
import { type Eviction, liveCid, newRecord, type TaskRecord } from './task/task-record.ts';
import type { TaskRecords } from './task/task-records.ts';
import { TaskRunner } from './task/task-runner.ts';
import { applyTaskUpdate } from './task/task-update.ts';
import { keyOfTask, type ReportOptions, TaskReports } from './task-reports.ts';
import { ConfigSource } from './volumes/config-source.ts';
import { removeStrayDirectories } from './volumes/task-directory.ts';

export interface AgentOptions extends ReportOptions {
  /** Returns the mean time between two usage reports that the API servers ask for, or 0. */
  usageGapMs?: () => number;
  runtime: Runtime;
  records: TaskRecords;
  /** The image puller. The default puller uses only the node's local image directory. */
  images?: ImagePuller;
  /** Verifies that the API server belongs to this node's cluster. If unset, every API server is trusted. */
  cluster?: KnownCluster;
  events: Pick<EventRecorder, 'record'>;
}

const parallelStarts = 4;
/** The retry interval for a task resize that is deferred until the node has enough free resources. */
const retryResizesMs = 10_000;
/**
 * The agent checks that the API server belongs to this node's cluster. If the check fails, the agent retries
 * it with this backoff.
 */
const confirmMs = { baseMs: 1000, maxMs: 30_000 };
/** How often the agent looks for orphaned containers and files. Failed removals are retried with backoff. */
const strayIntervalMs = 600_000;

export class NodeAgent {
  readonly #options: AgentOptions;
  readonly #clock: Clock;
  readonly #usageBudget = new UsageBudget(systemRandom.next());
  readonly #configs: ConfigSource;
  readonly #images: ImagePuller;
  readonly #tasks: Informer<Task>;
  readonly bound = (): readonly Task[] => this.#tasks.cache.list();
  readonly #runners = new Map<string, TaskRunner>();
  readonly #startSlots = new InFlightLimit(parallelStarts);
  /** A separate start limit for sandboxed tasks, which can take many seconds to boot under a low CPU limit. */
  readonly #bootSlots = new InFlightLimit(parallelStarts);
  readonly #reports: TaskReports;
  readonly #deferred: Loop;
  readonly #orphanCleanup: Loop;
  /**
   * The loop that verifies that the API server belongs to this node's cluster. It runs each time the informer
   * has listed all tasks. The agent acts on the listed tasks only after this check has passed.
   */
  readonly #confirmation: Loop;
  #lists = 0;
  #confirmedLists = 0;
  #adopting: Promise<void> | undefined;
  #refusal: Eviction | undefined;
  #stopped = false;

  constructor(options: AgentOptions) {
    this.#options = options;
    this.#clock = options.clock ?? systemClock;
    const { client, logger, node } = options;
    this.#configs = new ConfigSource(client, this.#clock);
    this.#images = options.images ?? new ImagePuller({ directory: node.imageDirectory, clock: this.#clock });
    const scope = { fieldSelector: `spec.nodeName=${node.name}` };
    this.#tasks = new Informer({ client, resource: Task, scope, logger });
    this.#reports = new TaskReports(options, {
      object: (uid) => this.#tasks.cache.by('uid', uid)[0],
      record: (uid) => this.#runners.get(uid)?.record,
    });
    const loop = { clock: this.#clock, logger };
    this.#deferred = new Loop({
      ...loop,
      name: 'deferred-resizes',
      step: () => this.#retryResizes(),
      intervalMs: retryResizesMs,
    });
    this.#orphanCleanup = new Loop({
      ...loop,
      name: 'strays',
      step: () => this.#removeOrphans(),
      intervalMs: strayIntervalMs,
      backoff: { baseMs: 1000, maxMs: strayIntervalMs },
    });
    this.#confirmation = new Loop({
      ...loop,
      name: 'known-cluster',
      step: () => this.#confirm(),
      intervalMs: strayIntervalMs,
      backoff: confirmMs,
    });
    this.#tasks.addIndex('uid', ({ metadata }) => [metadata.uid ?? '']);
  }

  /**
   * Starts the agent. Resolves once it has resumed managing the tasks that were running before it restarted.
   * Works even if the control plane is unreachable.
   */
  async start(): Promise<void> {
    const { node, runtime, executors, logger } = this.#options;
    await this.#adopt();
    await node.podLogs?.adopt(this.records);
    // If this cleanup fails, only log the error. An orphaned container or file that cannot be removed must
    // not prevent the agent from managing its tasks.
    await this.#removeOrphans().catch((error: unknown) =>
      logger.warn(
        { err: error },
        'failed to remove containers or files that no longer belong to any task; the agent starts anyway',
      ),
    );
    executors?.start({ onChange: (uid) => this.#reports.add(uid), onEnd: () => this.#syncOnce() });
    for (const runner of this.#runners.values()) runner.start();
    await runtime.watchExits((cid) => this.#onExit(cid));
    this.#orphanCleanup.start();
    this.#reports.start();
    this.#tasks.onList(() => {
      this.#lists++;
      this.#confirmation.start().wake();
    });
    this.#tasks.onChange(() => this.#syncOnce());
    this.#tasks.start();
    this.#deferred.start();
  }

  /**
   * Deletes every container after another agent has taken over this node. Sends no task status updates,
   * because the other agent now runs the tasks.
   */
  async endTasks(): Promise<void> {
    await this.#halt();
    const { runtime } = this.#options;
    await allDone((await runtime.list()).map((cid) => runtime.delete(cid)));
  }

  async #halt(): Promise<void> {
    this.#stopped = true;
    this.#options.node.mounts?.stop();
    const loops = [this.#deferred, this.#orphanCleanup, this.#confirmation];
    await Promise.all([this.#tasks, ...loops].map((part) => part.stop()));
    await this.#options.executors?.stop();
    await Promise.all([...this.#runners.values()].map((runner) => runner.halt()));
    this.#reports.halt();
  }

  /** Stops the agent's management of its tasks. The tasks themselves keep running. */
  async stop(): Promise<void> {
    await this.#halt();
    await this.#reports.stop();
    await Promise.all([this.#images.stop(), this.#options.runtime.close()]);
  }

  get records(): TaskRecord[] {
    return [...this.#runners.values()].map(({ record }) => record);
  }

  probeCounts(): TaskProbeCounts[] {
    return [...this.#runners.values()].map(({ record, probeCounts }) => ({ record, counts: probeCounts }));
  }

  /** Stops a task because the node is short of a resource; it fails with reason Evicted. */
  evict(uid: string, eviction: Eviction, graceSeconds?: number): void {
    this.#runners.get(uid)?.evict(eviction, graceSeconds);
  }

  /** Rejects new tasks: each task that is bound to this node from now on fails with the given reason. */
  refuseTasks(refusal: Eviction): void {
    this.#refusal = refusal;
  }

  /**
   * Stops a task because the node is shutting down. If the task is already stopping, its grace period is not
   * extended.
   */
  endForShutdown(uid: string, withinSeconds: number, eviction: Eviction): void {
    const runner = this.#runners.get(uid);
    if (!runner) return;
    const { stop, task } = runner.record;
    if (stop) runner.stop((this.#clock.now() - stop.sinceMs) / 1000 + withinSeconds);
    else runner.evict(eviction, Math.min(withinSeconds, task.spec.terminationGracePeriodSeconds));
  }

  /** Whether the terminal status of every task has reached the API server. */
  get hasReportedTerminalStatuses(): boolean {
    const hasEnded = ({ status }: Task): boolean => isTerminal(status.phase);
    const isReported = this.records.every(({ uid }) => this.#tasks.cache.by('uid', uid).every(hasEnded));
    return isReported && this.#options.executors?.hasReportedTerminalStatuses !== false;
  }

  /**
   * Called when the node's lease has expired. Stops every task that has runPolicy AtMostOnce. Resolves once
   * the agent has recorded on disk that these tasks are stopped.
   */
  async fence(message: string): Promise<void> {
    await this.#adopt();
    await Promise.all([...this.#runners.values()].map((runner) => runner.fence(message)));
  }

  /**
   * Queues a status update for each task whose resource usage has changed significantly. Called each time the
   * agent has measured the tasks' usage.
   */
  usageChanged(): void {
    const due = [...this.records].filter(({ uid, task: { status } }) => {
      const usage = this.#options.usageOf?.(uid);
      return usage && !isTerminal(status.phase) && shouldReportUsage(status.usage, usage);
    });
    const gapMs = this.#options.usageGapMs?.() ?? 0;
    for (const { uid } of this.#usageBudget.take(due, gapMs, this.#clock.monotonicMs()))
      this.#reports.add(uid);
  }

  /**
   * Loads the task state that the previous agent process saved on disk. Creates a runner for each task, but
   * does not start the runners. The work is done only once, even if this method is called again.
   */
  #adopt(): Promise<void> {
    this.#adopting ??= this.#options.records.load().then((known) => {
      for (const record of known) this.#manage(record);
    });
    return this.#adopting;
  }

  /**
   * Removes containers and files that belong to no task in the agent's local state. They are left behind when
   * the start or deletion of a task fails or is interrupted.
   */
  async #removeOrphans(): Promise<void> {
    const { node, runtime, logger } = this.#options;
    const found = await runtime.list();
    // Read the agent's stored task records only after listing the containers. The agent adds a container to
    // its task's record before it creates the container. Every listed container that belongs to a task is
    // therefore already recorded, and is never mistaken for an orphan.
    const named = new Set(this.records.flatMap(({ containers }) => containers.map(liveCid)));
    const strays = found.filter((cid) => !named.has(cid));
    for (const cid of strays) logger.info({ cid }, 'removing an orphaned container that belongs to no task');
    await allDone([
      ...strays.map((cid) => this.#startSlots.run(() => runtime.delete(cid))),
      ...(node.networks ? [node.networks.removeStrays(this.#runners)] : []),
      ...(node.fence ? [node.fence.keepOnly(this.#runners)] : []),
      removeStrayDirectories(node.volumeDirectory, this.#runners),
    ]);
    // Do not wait, because a volume's server may be unresponsive.
    for (const uid of new Set(node.mounts?.uses.map(({ task }) => task.uid)))
      if (!this.#runners.has(uid))
        node.mounts
          ?.unmount(uid)
          .catch((err: unknown) =>
            logger.warn({ uid, err }, 'failed to unmount a volume that belongs to no task'),
          );
  }

  #onExit(cid: string): void {
    for (const runner of this.#runners.values()) {
      if (runner.record.containers.some((container) => liveCid(container) === cid)) runner.wake();
    }
  }

  async #confirm(): Promise<void> {
    const lists = this.#lists;
    if (this.#confirmedLists === lists) return;
    await this.#options.cluster?.confirm(this.records.some(({ cleaned }) => !cleaned));
    this.#confirmedLists = lists;
    this.#syncOnce();
  }

  #syncOnce(): void {
    // Do nothing until the agent has received and verified a complete list of its tasks. Until then, a task
    // that is missing from the cache may still exist in the API server.
    if (this.#lists === 0 || this.#confirmedLists !== this.#lists || this.#stopped) return;
    const tasks = this.#tasks.cache.list();
    const own = this.#options.executors?.follow(tasks) ?? tasks.filter(({ spec }) => !spec.executor);
    for (const action of decideNode(own, this.records)) this.#act(action);
  }

  #act(action: Action): void {
    switch (action.do) {
      case 'run':
        this.#manage(this.#admit(newRecord(action.task, this.#clock.now()))).start();
        break;
      case 'update': {
        const runner = this.#runners.get(action.task.metadata.uid ?? '');
        if (runner) applyTaskUpdate(runner, action.task, this.#options.node.policies);
        this.#reports.add(action.task.metadata.uid ?? '');
        break;
      }
      case 'stop':
        this.#runners.get(action.uid)?.stop(action.graceSeconds);
        break;
      case 'confirm':
        this.#reports.add(action.task.metadata.uid ?? '');
        break;
      case 'forget':
        this.#forget(action.uid);
        break;
    }
  }

  #admit(record: TaskRecord): TaskRecord {
    if (!this.#refusal) return record;
    return { ...record, eviction: this.#refusal, stop: { sinceMs: this.#clock.now(), graceSeconds: 0 } };
  }

  #manage(record: TaskRecord): TaskRunner {
    const { node, runtime, records, executors, logger, events } = this.#options;
    const runner = new TaskRunner(record, {
      node,
      runtime,
      records,
      configs: this.#configs,
      images: this.#images,
      tasks: () => this.records,
      logger,
      clock: this.#clock,
      startSlots: runtimeTypeOf(record.task.spec.runtimeHandler).hasOwnKernel
        ? this.#bootSlots
        : this.#startSlots,
      onChange: ({ uid }) => {
        this.#reports.add(uid);
        executors?.wake();
      },
      onEvent: (task, event) => events.record(task, event),
    });
    this.#runners.set(record.uid, runner);
    void runner.whenCleaned().then(() => this.#syncOnce());
    return runner;
  }

  #forget(uid: string): void {
    const runner = this.#runners.get(uid);
    this.#runners.delete(uid);
    void runner?.forget().catch((error: unknown) => {
      this.#options.logger.warn({ uid, err: error }, "failed to remove the agent's local state for the task");
    });
  }

  /**
   * Retries in-place resizes that were deferred because the node had no room. In Gantry, the API server
   * decides whether a resize fits, and it does so on each request to the `resize` subresource. The desired
   * resources are already in the task's spec, so an empty patch is enough to trigger a new check.
   */
  async #retryResizes(): Promise<void> {
    for (const { uid } of this.records) {
      const [task] = this.#tasks.cache.by('uid', uid);
      const waits = task && !isTerminal(task.status.phase) && !task.metadata.deletionTimestamp;
      if (!waits || isAdmitted(task)) continue;
      const change = { type: 'merge' as const, body: {} };
      await this.#options.client
        .patch(Task, keyOfTask(task), change, { subresource: 'resize' })
        .catch(undefinedIf('NotFound', 'Invalid', 'Conflict'));
    }
  }
}
