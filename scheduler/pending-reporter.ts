/**
 * Reports why tasks are pending. The reporter writes `status.pending` and the condition Scheduled=False, and
 * records a FailedScheduling event. It runs asynchronously and never delays scheduling.
 *
 * Invariant: a reason is reported only when it changes. If only the numbers in the reason change, such as
 * node counts or missing amounts, the status is written at most every 30 seconds and no event is recorded.
 *
 * If the cached copy of a task is known to be stale, a status write would conflict. The reporter therefore
 * waits until the cache has the newer version.
 */
import { type NodePool, Task } from '../api/kinds/resources.ts';
import { ApiError, hasReason } from '../api/meta/api-error.ts';
import { keyOf, splitKey } from '../api/meta/object-meta.ts';
import type { Client, ObjectKey } from '../client/client.ts';
import type { EventRecorder } from '../client/event-recorder.ts';
import type { ObjectReader } from '../client/object-cache.ts';
import { WorkQueue } from '../client/work-queue.ts';
import type { Clock } from '../lib/clock.ts';
import type { Logger } from '../lib/logger.ts';
import type { Random } from '../lib/random.ts';
import { poolToWaitFor } from './cluster-autoscaler/pool-to-wait-for.ts';
import type { Explanation } from './core/explain.ts';
import { pendingOf, pendingPatch, sameReasons } from './pending-status.ts';

export interface PendingReporterOptions {
  client: Client;
  tasks: ObjectReader<Task>;
  pools?: ObjectReader<NodePool> | undefined;
  events: EventRecorder;
  clock: Clock;
  random: Random;
  logger: Logger;
}

interface Report {
  uid: string;
  explanation: Explanation;
  writtenMs: number;
  /**
   * Set if the scheduler's cached copy of the task is known to be stale. `version` is the stale
   * resourceVersion. The scheduler delays writing the task's status until the cache has a newer version, but
   * no later than `untilMs` (a monotonic time).
   */
  outdated?: { version: string | undefined; untilMs: number };
}

const workers = 8;
const refreshMs = 30_000;
/**
 * How long to wait before writing to a preempting task's status why the task is not scheduled yet. If the
 * victims terminate quickly and the task is bound within this time, the delay saves that write.
 *
 * `status.nominatedNodeName` is not delayed, because the API server sets it when it evicts the victims.
 */
const preemptionReportDelayMs = 1_000;
/**
 * When the cached copy of a task is known to be outdated, the scheduler waits for the cache to receive a
 * newer version. This is the maximum wait. A limit is needed because the newer version may never arrive, for
 * example after the store was restored from a backup.
 */
const longestLagMs = 10_000;

export class PendingReporter {
  readonly #options: PendingReporterOptions;
  readonly #queue: WorkQueue;
  /**
   * The latest explanation of why each pending task is not scheduled, keyed by the task's `namespace/name`.
   */
  readonly #reports = new Map<string, Report>();
  #work: Promise<unknown> = Promise.resolve();

  constructor(options: PendingReporterOptions) {
    const { clock, random } = options;
    this.#options = options;
    this.#queue = new WorkQueue({ clock, random, backoff: { baseMs: 50, maxMs: 10_000 } });
  }

  start(): this {
    this.#work = Promise.all(Array.from({ length: workers }, () => this.#runWorker()));
    return this;
  }

  async stop(): Promise<void> {
    this.#queue.clear();
    await Promise.all([this.#queue.shutdown(), this.#work]);
  }

  report(key: string, uid: string, explanation: Explanation): void {
    const known = this.#reports.get(key);
    const before = known?.uid === uid ? known : { writtenMs: Number.NEGATIVE_INFINITY };
    this.#reports.set(key, { ...before, uid, explanation });
    this.#queue.addAfter(key, explanation.nominated === undefined ? 0 : preemptionReportDelayMs);
  }

  /**
   * Tells the reporter that a preemption has set the task's `status.nominatedNodeName` to `node`. The
   * informer cache may not show that update yet, and a status write based on the older version would fail
   * with a conflict. In that case, the reporter postpones its next write for the task until the cache catches
   * up.
   */
  nominated(key: string, node: string): void {
    const report = this.#reports.get(key);
    const task = this.#options.tasks.get(key);
    if (report && task && task.status.nominatedNodeName !== node) this.#noteOutdated(task, report);
  }

  #noteOutdated({ metadata }: Task, report: Report): void {
    const untilMs = this.#options.clock.monotonicMs() + longestLagMs;
    report.outdated = { version: metadata.resourceVersion, untilMs };
  }

  /** Discards the report of why a task is pending. Called when the task is no longer pending. */
  forget(key: string): void {
    this.#reports.delete(key);
    this.#queue.forget(key);
  }

  async #runWorker(): Promise<void> {
    for (let key = await this.#queue.take(); key !== undefined; key = await this.#queue.take()) {
      try {
        await this.#write(key);
        this.#queue.forget(key);
      } catch (error) {
        this.#failed(key, error);
      }
      this.#queue.done(key);
    }
  }

  async #write(key: string): Promise<void> {
    const { tasks, pools, events, clock } = this.#options;
    const report = this.#reports.get(key);
    const task = tasks.get(key);
    if (!report || task?.metadata.uid !== report.uid || task.spec.nodeName !== undefined) return;
    const nowMs = clock.now();
    const before = task.status.pending;
    const nodePool = poolToWaitFor(task, report.explanation, pools?.list() ?? []);
    const pending = pendingOf({ ...report.explanation, nodePool }, before, nowMs);
    const { nominated } = report.explanation;
    const hasChanged =
      !before || !sameReasons(before, pending) || task.status.nominatedNodeName !== nominated;
    const isStale =
      before?.message !== pending.message && clock.monotonicMs() - report.writtenMs >= refreshMs;
    if (!hasChanged && !isStale) return;
    await this.#patch(task, report, pendingPatch(task, { pending, nominated }, nowMs));
    report.writtenMs = clock.monotonicMs();
    if (!hasChanged) return;
    const { reason, message } = pending;
    // Do not record an event for a task that has a scheduling gate, because the task is being held back on
    // purpose.
    if (reason === 'SchedulingGated') return;
    if (reason === 'Preempting' || reason === 'WaitingForVolume')
      events.record(task, { type: 'Normal', reason, message });
    else events.record(task, { type: 'Warning', reason: 'FailedScheduling', message });
  }

  async #patch(task: Task, report: Report, body: Record<string, unknown>): Promise<void> {
    const { version, untilMs = 0 } = report.outdated ?? {};
    if (version === task.metadata.resourceVersion && this.#options.clock.monotonicMs() < untilMs)
      throw new ApiError(
        'Conflict',
        "cannot update the pending task's status yet, because the scheduler's cached copy of the task is out of date",
      );
    const key = splitKey(keyOf(task)) as ObjectKey;
    try {
      await this.#options.client.patch(Task, key, { type: 'merge', body }, { subresource: 'status' });
    } catch (error) {
      if (hasReason(error, 'Conflict')) this.#noteOutdated(task, report);
      throw error;
    }
  }

  /**
   * Schedules a retry after a failed write of a pending task's status. Conflict errors are not logged. They
   * only mean that the cached task is stale, and the retry will use the newer version.
   */
  #failed(key: string, error: unknown): void {
    if (hasReason(error, 'NotFound')) return;
    if (!hasReason(error, 'Conflict'))
      this.#options.logger.warn(
        { task: key, err: error },
        'failed to update the status of a pending task; will retry',
      );
    this.#queue.retry(key);
  }
}
