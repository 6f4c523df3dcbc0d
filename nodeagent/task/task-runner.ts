/**
 * The sync loop of one task. It runs one sync at a time until the task is cleaned up:
 *
 *   observe running containers → decideTask(record, now) → act → save record → notify the status reporter
 */

import { rm } from 'node:fs/promises';
import { join } from 'node:path';
import type { Task } from '../../api/kinds/resources.ts';
import { isDataTask } from '../../api/kinds/storage/volume-names.ts';
import { isScript } from '../../api/kinds/tasks/script-annotations.ts';
import { isVirtualMachine } from '../../api/kinds/tasks/virtual-machine.ts';
import type { Happening } from '../../client/event-recorder.ts';
import { allDone } from '../../lib/all-done.ts';
import { type Clock, systemClock } from '../../lib/clock.ts';
import { messageOf } from '../../lib/errors.ts';
import type { InFlightLimit } from '../../lib/in-flight-limit.ts';
import type { Logger } from '../../lib/logger.ts';
import { Loop } from '../../lib/loop.ts';
import { getOrCreate } from '../../lib/maps.ts';
import { containerCgroup, removeTaskCgroup, taskCgroup } from '../hooks/cgroup.ts';
import { imageOwner } from '../hooks/image.ts';
import { volumeImageOwner } from '../hooks/prepare-volumes.ts';
import type { ImagePuller } from '../images/image-puller.ts';
import type { NodeFacts } from '../node/node-facts.ts';
import type { Runtime } from '../runtime/runtime.ts';
import type { ConfigSource } from '../volumes/config-source.ts';
import { removeScratchDirectory, taskDirectory } from '../volumes/task-directory.ts';
import { TaskVolumes } from '../volumes/task-volumes.ts';
import { ClockChanges } from './clock-changes.ts';
import { ContainerStart } from './container-start.ts';
import { ContainerTerminator } from './container-termination.ts';
import { dataTaskLimits } from './data-task-weight.ts';
import { decideTask, type Step } from './decide-task.ts';
import { RecordWriter, type RecordWriterOptions } from './record-writer.ts';
import { RunningContainers } from './running-containers.ts';
import { stopOf } from './task-order.ts';
import {
  allContainersTerminated,
  type ContainerRecord,
  type Eviction,
  liveCid,
  longestEvictionSeconds,
  type TaskRecord,
  type Termination,
} from './task-record.ts';
import { exited, killedCode, vanished, withOomKilledProcess } from './terminations.ts';

export interface RunnerContext extends RecordWriterOptions {
  node: NodeFacts;
  runtime: Runtime;
  configs: Pick<ConfigSource, 'read'>;
  images: Pick<ImagePuller, 'ensure' | 'forget'>;
  tasks: () => readonly TaskRecord[];
  /** Limits concurrent container starts across all tasks, because each start spawns several processes. */
  startSlots: InFlightLimit;
  onEvent: (task: Task, event: Happening) => void;
  clock?: Clock;
}

/**
 * How often the agent polls the state of running containers, in addition to reacting to exit notifications.
 */
const checkMs = 10_000;
/**
 * How long the agent keeps looking for a container that the runtime cannot find. A container that has just
 * exited is missing until its exit code is written to disk. After this time, the agent reports the container
 * as terminated with an unknown exit code.
 */
const missingMs = 2000;
const missingCheckMs = 100;

export class TaskRunner {
  readonly record: TaskRecord;
  readonly #context: RunnerContext;
  readonly #clock: Clock;
  readonly #loop: Loop;
  readonly #file: RecordWriter;
  readonly #runningContainers: RunningContainers;
  readonly #begin: ContainerStart;
  readonly #end: ContainerTerminator;
  readonly #volumes: TaskVolumes;
  readonly #clockChanges: ClockChanges;
  readonly #logger: Logger;
  readonly #whenCleaned: Promise<void>;
  #cleaned: () => void = () => {};
  readonly #missingSinceMs = new Map<string, number>();
  #checkSoon = false;
  #isFenceSaved = false;

  constructor(record: TaskRecord, context: RunnerContext) {
    this.record = record;
    this.#context = context;
    this.#clock = context.clock ?? systemClock;
    this.#logger = context.logger;
    this.#whenCleaned = new Promise((resolve) => {
      this.#cleaned = resolve;
    });
    this.#file = new RecordWriter(record, context);
    this.#clockChanges = new ClockChanges(record, this.#clock);
    this.#volumes = new TaskVolumes(context.node, record, context.configs);
    const { runtime, node, logger } = context;
    const parts = {
      runtime,
      node,
      save: () => this.#file.save(),
      onEvent: this.#event.bind(this),
      wake: () => this.wake(),
      clock: this.#clock,
    };
    this.#runningContainers = new RunningContainers(record, { ...parts, logger });
    this.#end = new ContainerTerminator(record, { ...parts, volumes: this.#volumes });
    this.#begin = new ContainerStart(record, {
      ...parts,
      images: context.images,
      volumes: this.#volumes,
      tasks: context.tasks,
      file: this.#file,
      end: this.#end,
      stop: (graceSeconds) => this.stop(graceSeconds),
    });
    this.#loop = new Loop({
      name: 'task',
      step: () => this.#sync(),
      intervalMs: checkMs,
      clock: this.#clock,
      logger,
    });
  }

  start(): void {
    this.#loop.start();
  }

  get probeCounts(): RunningContainers['probeCounts'] {
    return this.#runningContainers.probeCounts;
  }

  /** Makes the runner sync its task now, instead of at the next interval. */
  wake(): void {
    this.#loop.wake();
  }

  /** Stops managing the task. Its containers keep running. */
  async halt(): Promise<void> {
    await this.#loop.stop();
    await Promise.all([this.#runningContainers.stop(), this.#volumes.settled(), this.#volumes.fills.stop()]);
  }

  /** Stops the task. A later call can only shorten the grace period. */
  stop(graceSeconds: number): void {
    this.#clockChanges.follow();
    const { stop } = this.record;
    if (stop && stop.graceSeconds <= graceSeconds) return;
    this.record.stop = stop ? { ...stop, graceSeconds } : { sinceMs: this.#clock.now(), graceSeconds };
    this.#file.isBehind = true;
    this.wake();
  }

  /**
   * Evicts the task. If the task is already stopping, this can only shorten its grace period. `graceSeconds`
   * defaults to the task's terminationGracePeriodSeconds. That default is capped at `longestEvictionSeconds`.
   */
  evict(eviction: Eviction, graceSeconds?: number): void {
    const { stop, task } = this.record;
    const grace = graceSeconds ?? Math.min(task.spec.terminationGracePeriodSeconds, longestEvictionSeconds);
    if (allContainersTerminated(this.record) || (stop && stop.graceSeconds <= grace)) return;
    this.record.eviction ??= eviction;
    this.#event('Warning', eviction.reason, eviction.message);
    this.stop(grace);
  }

  /**
   * Kills a task with runPolicy AtMostOnce because the node's lease has expired, and prevents the task from
   * restarting. Resolves once the agent has recorded on disk that the task must not restart.
   */
  async fence(message: string): Promise<void> {
    this.#fence(message);
    const { isClaimed, fenced } = this.record;
    // `isBehind` is false while the sync loop is writing the record, but that write may still fail.
    const mayBeUnsaved = this.#file.isBehind || (fenced !== undefined && !this.#isFenceSaved);
    if (!isClaimed || !mayBeUnsaved) return;
    await this.#file.write();
    this.#isFenceSaved = fenced !== undefined;
  }

  #fence(message: string): void {
    const { record } = this;
    if (!record.isClaimed || record.fenced !== undefined || allContainersTerminated(record)) return;
    record.fenced = message;
    this.#file.isBehind = true;
    this.#event('Warning', 'Fenced', message);
    this.stop(0);
  }

  /** Resolves when all of the task's processes, mounts and cgroups have been removed. */
  whenCleaned(): Promise<void> {
    return this.#whenCleaned;
  }

  /**
   * Deletes the agent's on-disk record of the task. Also deletes the task's logs, unless log retention is
   * enabled.
   */
  async forget(): Promise<void> {
    const { keptLogs, podLogs, logDirectory, apiAccess } = this.#context.node;
    // Start retaining the logs before `halt` returns. The task is no longer listed, so a log request would otherwise
    // fail.
    await allDone([keptLogs?.keep(this.record) ?? Promise.resolve(), this.halt()]);
    apiAccess?.forget(this.record.uid);
    await podLogs?.withdraw(this.record);
    if (!keptLogs) await rm(join(logDirectory, this.record.uid), { recursive: true, force: true });
    await this.#context.records.remove(this.record.uid);
  }

  async #sync(): Promise<number> {
    this.#checkSoon = false;
    this.#clockChanges.follow();
    const { fence } = this.#context.node;
    if (fence?.hasPassed()) this.#fence(fence.message);
    const deadlineMs = this.#enforceDeadline();
    await allDone(this.record.containers.map((container) => this.#observe(container)));
    await this.#runningContainers.sync();
    await this.#reweigh();
    if (this.record.containers.some((container) => liveCid(container))) this.#volumes.refresh();
    // The next decision compares the system clock with the task's backoff and grace period deadlines. Someone
    // may have reset that clock during the awaits above. If so, shift the deadlines by the same amount first.
    this.#clockChanges.follow();
    const { steps, nextAtMs } = decideTask(this.record, this.#clock.now());
    // Save the stop time before sending signals, so that a restarted agent neither resets the grace period
    // nor restarts the task.
    if (this.#file.isBehind) await this.#file.save();
    await this.#file.saveMeter();
    await allDone(steps.map((step) => this.#act(step)));
    this.#context.node.podLogs?.link(this.record);
    if (this.record.cleaned) this.#cleaned();
    // Sync the task again immediately if a container has just started, or if the agent has given up on
    // starting one. Either change can unblock more work, such as starting the next container or cleaning up
    // the task.
    if (steps.some((step) => step.do === 'abandon' || step.do === 'start')) return 0;
    const pauseMs = this.#checkSoon ? missingCheckMs : checkMs;
    const nextMs = Math.min(deadlineMs, nextAtMs ?? Number.POSITIVE_INFINITY);
    return Math.max(0, Math.min(pauseMs, nextMs - this.#clock.now()));
  }

  /** Adapts a data task's CPU weight when the tasks that use its volume start or stop. */
  async #reweigh(): Promise<void> {
    const { record } = this;
    const { node, tasks } = this.#context;
    if (!isDataTask(record.task) || record.stop || !record.containers.some(liveCid)) return;
    await dataTaskLimits(node, record, tasks())
      .then((limits) => node.cgroups?.limit(taskCgroup(node, record), limits))
      .catch((error: unknown) => this.#logger.warn({ err: error }, "failed to set a data task's CPU weight"));
  }

  /**
   * Stops the task if it has exceeded activeDeadlineSeconds. Returns the time of the deadline, or infinity if
   * no deadline is left to enforce.
   */
  #enforceDeadline(): number {
    const { task, startedAtMs, stop } = this.record;
    const { activeDeadlineSeconds: seconds } = task.spec;
    if (seconds === undefined || stop || allContainersTerminated(this.record))
      return Number.POSITIVE_INFINITY;
    const deadlineMs = startedAtMs + seconds * 1000;
    if (this.#clock.now() < deadlineMs) return deadlineMs;
    const message = `the task was active for longer than ${seconds} s (activeDeadlineSeconds)`;
    this.evict({ reason: 'DeadlineExceeded', message, isOwnFault: true });
    return Number.POSITIVE_INFINITY;
  }

  /**
   * Asks the container runtime for the state of a starting or running container, and updates the agent's
   * record of that container to match.
   */
  async #observe(container: ContainerRecord): Promise<void> {
    const cid = liveCid(container);
    if (cid === undefined) return;
    const state = await this.#context.runtime.state(cid);
    if (state.status === 'running') {
      // A previous agent process started the container, but died before it could record the container as
      // running.
      if (container.life.state === 'starting') await this.#begin.setRunning(container, cid, state.pid);
      else if (isScript(this.record.task)) this.#observeScript(container);
    } else if (state.status === 'exited') {
      const { node } = this.#context;
      const exit = { ...state, ...this.#ownOomKill(cid, state.exitCode) };
      const end = exited(cid, exit);
      const hasLostProcess = this.#hasLostProcess(end, exit.sawOomKill);
      const termination = hasLostProcess ? this.#reportLostProcess(container, end) : end;
      if (hasLostProcess || end.reason === 'OOMKilled')
        termination.peakMemoryBytes = node.cgroups?.details(
          containerCgroup(node, this.record, cid),
        ).peakBytes;
      if (termination.exitCode !== 0) await node.devices?.checkAfterFailure(this.record);
      await this.#end.settle(container, termination);
    } else if (container.life.state === 'starting') {
      const message = 'the node agent restarted while the container was being created';
      await this.#begin.discard(container, cid, { reason: 'ContainerCreating', message, retryAtMs: 0 });
    } else if (!this.record.lost && !this.#isMissingForLong(cid)) {
      this.#checkSoon = true;
    } else {
      await this.#end.settle(container, vanished(cid, this.#clock.now(), this.record.lost));
    }
  }

  #observeScript(container: ContainerRecord): void {
    const { life } = container;
    // No exit file announces the end of the processes that have outlived a script's main process.
    if (stopOf(this.record, container)) this.#checkSoon = true;
    // Report an out-of-memory kill now, because a program may wait forever for the process that it has lost.
    if (life.state !== 'running' || life.hadOomKill || !this.#hasCountedOomKill(life.cid)) return;
    life.hadOomKill = true;
    this.#file.isBehind = true;
    this.#oomKillEvent(container);
  }

  /**
   * Returns undefined if the count is unknown. A container engine keeps its cgroups elsewhere, and the cgroup of a
   * virtual machine does not count the processes that the guest's kernel kills.
   */
  #hasCountedOomKill(cid: string): boolean | undefined {
    const { node, runtime } = this.#context;
    if (runtime.name === 'cri' || !node.cgroups) return undefined;
    if (node.cgroups.usage(containerCgroup(node, this.record, cid)).oomKills > 0) return true;
    return isVirtualMachine(this.record.task.spec.runtimeHandler) ? undefined : false;
  }

  /**
   * Corrects what the runtime reports for a container of a task with a shared memory limit. When the task reaches that
   * limit, cgroup v1 notifies all its containers and cgroup v2 only the task, but only the victim counts a kill.
   */
  #ownOomKill(cid: string, exitCode: number): { sawOomKill: boolean; oomKilled: boolean } | undefined {
    const isShared = this.record.task.spec.resources?.limits?.['memory'] !== undefined;
    const sawOomKill = isShared ? this.#hasCountedOomKill(cid) : undefined;
    return sawOomKill === undefined
      ? undefined
      : { sawOomKill, oomKilled: sawOomKill && exitCode === killedCode };
  }

  #oomKillEvent({ name }: ContainerRecord): void {
    const message = `a process of container ${name} was killed for lack of memory`;
    this.#event('Warning', 'ProcessOOMKilled', message);
  }

  /** Returns whether the kernel killed a process of an ended container, other than its main one, for lack of memory. */
  #hasLostProcess({ cid, reason }: Termination, sawOomKill = false): boolean {
    if (reason === 'OOMKilled' || !(sawOomKill || isScript(this.record.task))) return false;
    return this.#hasCountedOomKill(cid) ?? sawOomKill;
  }

  /**
   * A script that has lost a process to an out-of-memory kill has failed, although its shell may have gone on. Other
   * containers get only an event, because a server may have replaced the process.
   */
  #reportLostProcess(container: ContainerRecord, end: Termination): Termination {
    if (isScript(this.record.task)) return withOomKilledProcess(end);
    this.#oomKillEvent(container);
    return end;
  }

  /**
   * Reports whether the agent should give up on a container that the runtime cannot find, and record its exit
   * code as unknown. The agent waits briefly first. A container that has just exited also looks missing,
   * until its exit code is written to disk.
   */
  #isMissingForLong(cid: string): boolean {
    const nowMs = this.#clock.monotonicMs();
    return nowMs - getOrCreate(this.#missingSinceMs, cid, () => nowMs) >= missingMs;
  }

  #act(step: Step): Promise<void> {
    switch (step.do) {
      case 'start':
        return this.#context.startSlots.run(() => this.#begin.start(step.container));
      case 'abandon':
        return this.#end.abandon(step.container);
      case 'prepare':
        return this.#runningContainers.prepareEnd(step.container, step.untilMs);
      case 'signal':
        return this.#end.signal(step.container, step.signal);
      case 'clean':
        return this.#clean();
    }
  }

  async #clean(): Promise<void> {
    const { node, images } = this.#context;
    const { uid, containers } = this.record;
    for (const { name } of containers) images.forget(imageOwner(uid, name));
    for (const { name } of this.record.task.spec.volumes ?? []) images.forget(volumeImageOwner(uid, name));
    const group = removeTaskCgroup(node, this.record);
    // Continue the cleanup even if one of the task's processes cannot be killed. In that case, keep the task
    // registered for fencing, which kills tasks with runPolicy AtMostOnce when the node's lease expires.
    const tried = group.catch(() => {});
    await tried.then(() => node.views?.remove(this.record));
    await allDone([
      ...containers.map(async ({ name }) => node.baseImages?.close(imageOwner(uid, name))),
      group.then(() => node.fence?.unlist(uid)),
      tried.then(() => node.networks?.remove(uid)),
      tried
        .then(() => Promise.all([this.#volumes.settled(), this.#volumes.fills.stop()]))
        .then(() => removeScratchDirectory(taskDirectory(node, uid))),
    ]);
    if (!this.#hasUnmounted()) return;
    this.record.cleaned = true;
    await this.#file.save();
  }

  /** Unmounts the task's volumes in the background. A failure is retried at the next regular sync. */
  #hasUnmounted(): boolean {
    try {
      return this.#volumes.mounts.unmount(() => this.wake());
    } catch (error) {
      this.#event('Warning', 'FailedUnmount', messageOf(error));
      return false;
    }
  }

  #event(type: Happening['type'], reason: string, message: string): void {
    const { name, namespace } = this.record.task.metadata;
    this.#logger.info({ task: `${namespace}/${name}`, reason }, message);
    this.#context.onEvent(this.record.task, { type, reason, message });
  }
}
