/**
 * Starts a container. This module runs the preparation steps, updates the task's record (the agent's on-disk
 * state of the task) and calls the container runtime. It is called from the task's sync loop, and never
 * changes the record in the background.
 *
 * Invariant: a container's ID is saved to disk before the container is created, so a restarted agent always
 * finds the container.
 */
import { stopSignal } from '../../api/kinds/tasks/capabilities-and-signals.ts';
import { messageOf } from '../../lib/errors.ts';
import { limitDisk } from '../cgroup/disk-limit.ts';
import type { Postponement, Start } from '../hooks/hook.ts';
import { prepare } from '../hooks/start-hooks.ts';
import type { ImagePuller } from '../images/image-puller.ts';
import { firstHealth } from '../probes/decide-probe.ts';
import { hasProbes } from '../probes/task-probes.ts';
import type { ContainerStartFailure, Runtime } from '../runtime/runtime.ts';
import type { TaskVolumes } from '../volumes/task-volumes.ts';
import type { ContainerTerminator } from './container-termination.ts';
import type { RecordWriter } from './record-writer.ts';
import { preparationDelayMs } from './restart-policy.ts';
import { startErrorMessage } from './start-error-message.ts';
import type { TaskContext } from './task-context.ts';
import { isEnding, isEphemeral } from './task-order.ts';
import { type ContainerRecord, containerId, containerSpec, type TaskRecord } from './task-record.ts';
import { failedToStart, leaseExpiredFailure } from './terminations.ts';

export interface ContainerStartOptions extends TaskContext {
  runtime: Pick<Runtime, 'name' | 'create' | 'start'>;
  images: Pick<ImagePuller, 'ensure'>;
  volumes: TaskVolumes;
  tasks: () => readonly TaskRecord[];
  file: RecordWriter;
  end: Pick<ContainerTerminator, 'settle' | 'remove'>;
  /** Stops the whole task, with all of its containers. */
  stop: (graceSeconds: number) => void;
  wake: () => void;
}

const taskStopping: Postponement = {
  reason: 'ContainerCreating',
  message: 'the task was stopped before this container started',
  retryAtMs: 0,
};

export class ContainerStart {
  readonly #record: TaskRecord;
  readonly #options: ContainerStartOptions;

  constructor(record: TaskRecord, options: ContainerStartOptions) {
    this.#record = record;
    this.#options = options;
  }

  /** Starts a container. Aborts at any stage if the task is stopped in the meantime. */
  async start(container: ContainerRecord): Promise<void> {
    // The task may have been stopped while this start was queued.
    if (isEnding(this.#record, container)) return;
    const cid = containerId(this.#record, container);
    const start = this.#newStart(container, cid);
    const prepared = await prepare(start);
    if ('refusal' in prepared) {
      const { refusal } = prepared;
      return refusal.isFinal ? this.#fail(container, refusal) : this.#postpone(container, refusal);
    }
    if (isEnding(this.#record, container)) return;
    const problem = await this.#recordStart(container, cid, start);
    if (problem) return this.#postpone(container, problem);
    const { runtime } = this.#options;
    let refusal: ContainerStartFailure | undefined;
    try {
      refusal = await runtime.create(prepared.spec);
    } catch (error) {
      return this.discard(container, cid, { reason: 'CreateContainerError', message: messageOf(error) });
    }
    if (refusal) return this.#cannotRun(container, cid, refusal);
    if (isEnding(this.#record, container)) return this.discard(container, cid, taskStopping);
    if (this.#isTooLate()) return this.#cannotRun(container, cid, leaseExpiredFailure);
    const { node, onEvent } = this.#options;
    const limit = (): Promise<string | undefined> => limitDisk(node, this.#record, start.container, cid);
    await limit();
    const started = await runtime.start(cid);
    if (!('pid' in started)) return this.#cannotRun(container, cid, started);
    // Apply the disk limit again now that the container has started. Some container engines do not create the
    // container's cgroup until then.
    const unlimited = await limit();
    if (unlimited !== undefined) onEvent('Warning', 'DiskNotLimited', unlimited);
    await this.setRunning(container, cid, started.pid, start.imageID);
    this.#options.onEvent('Normal', 'Started', `started container ${container.name}`);
  }

  /**
   * Saves the new container's ID to disk. This does not trigger an update of the task's status, because the
   * container's state is about to change again.
   */
  async #recordStart(
    container: ContainerRecord,
    cid: string,
    { container: { lifecycle }, imageConfig }: Start,
  ): Promise<ContainerStartFailure | undefined> {
    const before = { ...container };
    const signal = stopSignal(lifecycle?.stopSignal ?? imageConfig.StopSignal ?? '');
    delete container.stopSignal;
    if (signal !== undefined) container.stopSignal = signal;
    container.starts++;
    delete container.waitsAgain;
    container.life = { state: 'starting', cid };
    if (container.last) container.restartCount++;
    try {
      await this.#options.file.write();
      return undefined;
    } catch (error) {
      Object.assign(container, before);
      return {
        reason: 'CreateContainerError',
        message: `the container was not started, because the agent failed to save the task's state on the node: ${messageOf(error)}`,
      };
    }
  }

  /**
   * Removes a partially created container and schedules another attempt to start it. The container never ran,
   * so the failed attempt does not count as a restart.
   */
  async discard(container: ContainerRecord, cid: string, why: Postponement): Promise<void> {
    if (container.last) container.restartCount--;
    await this.#postpone(container, why);
    await this.#options.end.remove(cid);
  }

  /**
   * Reports whether the task must not start because the node's lease has expired. The lease can expire while
   * a container is being created.
   */
  #isTooLate(): boolean {
    const { isClaimed, fenced } = this.#record;
    return fenced !== undefined || (isClaimed === true && (this.#options.node.fence?.hasPassed() ?? true));
  }

  #newStart(containerRecord: ContainerRecord, cid: string): Start {
    const { node, volumes, images, tasks, onEvent, clock } = this.#options;
    return {
      node,
      driver: this.#options.runtime.name,
      record: this.#record,
      container: containerSpec(this.#record, containerRecord),
      containerRecord,
      cid,
      volumes,
      images,
      tasks,
      wake: () => this.#retryNow(containerRecord),
      nowMs: () => clock.now(),
      onEvent,
      root: { from: 'host' },
      imageConfig: {},
      spec: {},
    };
  }

  #retryNow({ life }: ContainerRecord): void {
    if (life.state === 'waiting') life.retryAtMs = 0;
    this.#options.wake();
  }

  /**
   * Schedules another attempt for a container that could not be created because something on the node is
   * missing or in use.
   */
  async #postpone(container: ContainerRecord, postponement: Postponement): Promise<void> {
    const { reason, pullFailure } = postponement;
    const message = this.#userMessage(postponement);
    if (postponement.retryAtMs === undefined) {
      container.refusals++;
      this.#options.onEvent('Warning', reason, message);
    }
    const retryAtMs =
      postponement.retryAtMs ?? this.#options.clock.now() + preparationDelayMs(container.refusals);
    container.life = { state: 'waiting', reason, message, retryAtMs, ...(pullFailure && { pullFailure }) };
    await this.#options.file.save();
  }

  /**
   * Marks the task as failed because this node cannot provide something that a container needs. The task's
   * job can then retry on another node.
   */
  async #fail(container: ContainerRecord, refusal: ContainerStartFailure): Promise<void> {
    this.#options.onEvent('Warning', refusal.reason, refusal.message);
    const termination = failedToStart(container.last?.cid ?? '', refusal, this.#options.clock.now());
    container.life = { state: 'ended', termination };
    if (!isEphemeral(container)) {
      this.#record.refusal ??= { reason: refusal.reason, message: refusal.message };
      this.#options.stop(this.#record.task.spec.terminationGracePeriodSeconds);
    }
    await this.#options.file.save();
  }

  async #cannotRun(container: ContainerRecord, cid: string, problem: ContainerStartFailure): Promise<void> {
    const refusal = { ...problem, message: this.#userMessage(problem) };
    this.#options.onEvent('Warning', 'Failed', `container ${container.name}: ${refusal.message}`);
    await this.#options.end.settle(container, failedToStart(cid, refusal, this.#options.clock.now()));
  }

  #userMessage({ message }: ContainerStartFailure): string {
    return startErrorMessage(message, this.#options.node.ownDirectories ?? []);
  }

  /**
   * Records that the container is running. A restarted agent also calls this if the previous agent process
   * started the container but died before recording that.
   */
  async setRunning(container: ContainerRecord, cid: string, pid: number, imageID?: string): Promise<void> {
    const startedAtMs = this.#options.clock.now();
    const spec = containerSpec(this.#record, container);
    const health = hasProbes(spec) ? { health: firstHealth(spec) } : {};
    const hook = spec.lifecycle?.postStart ? { isBeginning: true } : {};
    const image = imageID ? { imageID, image: spec.image! } : {};
    const { resources } = spec;
    container.refusals = 0;
    container.life = { state: 'running', cid, pid, startedAtMs, resources, ...health, ...hook, ...image };
    await this.#options.file.save();
  }
}
