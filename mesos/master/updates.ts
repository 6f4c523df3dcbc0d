/**
 * Delivers task status updates to the schedulers of Mesos frameworks. Each task's updates are sent in order,
 * one at a time. An update is retried until the scheduler acknowledges it. When the scheduler acknowledges a
 * task's terminal update, the Mesos master records that on the Task object. All other delivery state is
 * derived from the task's status.
 */
import type { Task } from '../../api/kinds/resources.ts';
import type { Client } from '../../client/client.ts';
import type { Change } from '../../client/informer.ts';
import type { TaskStatus } from '../../client/mesos/messages.ts';
import type { Clock } from '../../lib/clock.ts';
import type { Logger } from '../../lib/logger.ts';
import { getOrCreate } from '../../lib/maps.ts';
import { originOf } from '../tasks/origin.ts';
import { Acknowledgements, acknowledgedIn } from './acknowledged.ts';
import type { ClusterCache } from './cluster-cache.ts';
import type { Session } from './session.ts';
import { hasEnded, lastReportsOf, reportsOf } from './task-reports.ts';

export interface UpdatesOptions {
  cluster: ClusterCache;
  client: Client;
  clock: Clock;
  logger: Logger;
  sessionOf: (framework: string) => Session | undefined;
}

/**
 * The backoff for resending an unacknowledged task status update. It doubles up to ten minutes, as in Mesos.
 */
export const retry = { baseMs: 10_000, maxMs: 600_000 };

/** The unacknowledged status updates of one task. */
interface UpdateStream {
  waiting: TaskStatus[];
  /** The UUID of the last status update that the framework has acknowledged for this task. */
  acknowledgedUuid?: string | undefined;
  /** When to resend the task's oldest unacknowledged status update, on the monotonic clock. */
  dueMs: number;
  pauseMs: number;
}

export class Updates {
  readonly #options: UpdatesOptions;
  /**
   * The task status updates that Mesos frameworks have not acknowledged yet, in one queue per task. Keyed by
   * framework ID, then by Mesos task ID.
   */
  readonly #streams = new Map<string, Map<string, UpdateStream>>();

  readonly #notes: Acknowledgements;

  constructor(options: UpdatesOptions) {
    this.#options = options;
    this.#notes = new Acknowledgements(options);
  }

  taskChanged({ type, object }: Change<Task>): void {
    const framework = originOf(object)?.framework;
    if (framework === undefined) return;
    const known = acknowledgedIn(object);
    const reports = type === 'deleted' ? lastReportsOf(object, this.#isNodeGone(object)) : reportsOf(object);
    // Send an update only for a status that has a UUID. Only statuses that report a change of the task's
    // state have one.
    for (const status of reports)
      if (status.uuid !== undefined && !known.has(status.task_id.value)) this.#add(framework, status);
    if (type !== 'deleted') return;
    this.#forgetAcknowledged(framework, object);
    this.#notes.forget(object);
  }

  /**
   * Called when a framework's scheduler has subscribed. Immediately resends the status updates that the
   * scheduler has not acknowledged.
   */
  join(session: Session): void {
    for (const task of this.#options.cluster.tasksOf(session.framework))
      this.taskChanged({ type: 'added', object: task });
    for (const stream of this.#streams.get(session.id)?.values() ?? []) {
      stream.pauseMs = retry.baseMs;
      this.#sendNext(session, stream);
    }
  }

  /**
   * Returns the newest of a task's status updates that the framework has not acknowledged yet. This lets the
   * master report how a task ended even after its Task object has been deleted.
   */
  latestUnacknowledged(framework: string, taskId: string): TaskStatus | undefined {
    return this.#streams.get(framework)?.get(taskId)?.waiting.at(-1);
  }

  /**
   * Whether a framework has yet to acknowledge a status update for any deleted task. Such updates exist only
   * in this master's memory.
   */
  get hasUnacknowledgedDeletions(): boolean {
    const { cluster } = this.#options;
    for (const [framework, streams] of this.#streams)
      for (const [taskId, { waiting }] of streams)
        if (waiting.length > 0 && !cluster.task(framework, taskId)) return true;
    return false;
  }

  /** Discards the unacknowledged task status updates of a deleted framework. */
  forget(framework: string): void {
    this.#streams.delete(framework);
  }

  /** Resends each unacknowledged task status update that is due for a retry. */
  repeat(): void {
    const nowMs = this.#options.clock.monotonicMs();
    for (const [framework, streams] of this.#streams) {
      const session = this.#options.sessionOf(framework);
      if (!session) continue;
      for (const stream of streams.values())
        if (stream.waiting.length > 0 && stream.dueMs <= nowMs) this.#sendNext(session, stream);
    }
  }

  /**
   * Handles the ACKNOWLEDGE call. Ignores the call if no status update with this UUID is waiting for
   * acknowledgement. That happens if the update was already acknowledged, or was sent by a previous master.
   */
  async acknowledge(session: Session, taskId: string, uuid: string): Promise<void> {
    const stream = this.#streams.get(session.id)?.get(taskId);
    const [status] = stream?.waiting ?? [];
    if (!stream || status?.uuid !== uuid) return;
    stream.waiting.shift();
    stream.acknowledgedUuid = uuid;
    stream.pauseMs = retry.baseMs;
    if (stream.waiting.length > 0) this.#sendNext(session, stream);
    else if (hasEnded(status)) await this.#note(session, taskId);
  }

  #add(framework: string, status: TaskStatus): void {
    const streams = getOrCreate(this.#streams, framework, () => new Map());
    const taskId = status.task_id.value;
    const stream = getOrCreate(streams, taskId, () => ({ waiting: [], dueMs: 0, pauseMs: retry.baseMs }));
    if (status.uuid === (stream.waiting.at(-1)?.uuid ?? stream.acknowledgedUuid)) return;
    stream.waiting.push(status);
    const session = this.#options.sessionOf(framework);
    if (session && stream.waiting.length === 1) this.#sendNext(session, stream);
  }

  #isNodeGone({ spec }: Task): boolean {
    return spec.nodeName !== undefined && !this.#options.cluster.nodes.cache.get(spec.nodeName);
  }

  #forgetAcknowledged(framework: string, task: Task): void {
    const streams = this.#streams.get(framework);
    for (const { id } of originOf(task)?.tasks ?? [])
      if (streams?.get(id)?.waiting.length === 0) streams.delete(id);
  }

  #sendNext(session: Session, stream: UpdateStream): void {
    const [status] = stream.waiting;
    if (!status) return;
    session.send({ type: 'UPDATE', update: { status } });
    stream.dueMs = this.#options.clock.monotonicMs() + stream.pauseMs;
    stream.pauseMs = Math.min(retry.maxMs, stream.pauseMs * 2);
  }

  /**
   * Records on the Task object that the framework has acknowledged the status update, so that no later master
   * resends the update.
   */
  async #note(session: Session, taskId: string): Promise<void> {
    const task = this.#options.cluster.task(session.id, taskId);
    if (task) await this.#notes.add({ task, taskId });
    else this.#streams.get(session.id)?.delete(taskId);
  }
}
