/**
 * The autoscaling controller for jobs that have `spec.scale`. Every 15 seconds, and when a client connects to
 * a job that is scaled to zero, it computes the replica count and writes it to `status.scale`. The job
 * controller creates and deletes the tasks.
 */
import { isDeepStrictEqual } from 'node:util';
import { sleepStateOf } from '../../../api/kinds/jobs/deployer-scale.ts';
import { jobNameLabel } from '../../../api/kinds/jobs/job-labels.ts';
import { desiredTaskCount, isFinished } from '../../../api/kinds/jobs/job-state.ts';
import { CustomResourceDefinition, Job, Service, Task } from '../../../api/kinds/resources.ts';
import type {
  ControllerDefinition,
  Predicate,
  ReconcileContext,
  Result,
} from '../../../client/controller.ts';
import { controller, generationChanged } from '../../../client/controller.ts';
import { labelIndex, labelKeysOf } from '../../toolkit/label-index.ts';
import { withConditions } from './autoscaler-status.ts';
import { decideSize, idleAfterMs, metricsOf, type Size } from './decide-size.ts';
import { Histories } from './histories.ts';
import { evaluateMetrics } from './metrics.ts';
import { intervalMs, metricsWriteIntervalMs } from './reconcile.ts';
import { canWake } from './scale-from-zero.ts';
import type { Scale } from './target.ts';
import { TaskMetricsScraper } from './task-metrics-scraper.ts';

/**
 * In-memory autoscaling state for all jobs. After a process restart, stabilization windows and idle timers
 * start again.
 */
export class AutoscalingState {
  readonly histories = new Histories();
  readonly scraper = new TaskMetricsScraper();
  readonly #demands = new Map<string, { state: string; sinceMs: number }>();

  /**
   * Returns how long the job has had no client connections, for deciding when to scale it to zero.
   *
   * The job's lastDemandTime is the timestamp of the last connection. It comes from another machine's
   * clock, which may be skewed, so it serves only to detect a change. The result is the time since this
   * process last saw it change. A new `idleAfter` restarts the time too, because the API server updates the timestamp
   * of a busy job only as often as the old value requires.
   */
  idleMs(key: string, { spec, status }: Job, atMs: number): number {
    const state = `${status.scale?.lastDemandTime} ${spec.scale?.idleAfter}`;
    const known = this.#demands.get(key);
    if (known?.state === state) return atMs - known.sinceMs;
    this.#demands.set(key, { state, sinceMs: atMs });
    return 0;
  }

  forget(key: string): void {
    this.histories.forget(key);
    this.scraper.forget(key);
    this.#demands.delete(key);
  }
}

const usesScale: Predicate<Job> = (change) =>
  change.object.spec.scale !== undefined ||
  (change.type === 'updated' && change.old.spec.scale !== undefined);

const isDemanded: Predicate<Job> = (change) =>
  change.type === 'updated' &&
  change.object.status.scale?.lastDemandTime !== change.old.status.scale?.lastDemandTime;

export function jobAutoscalerController(): ControllerDefinition {
  const memory = new AutoscalingState();
  return controller(Job)
    .when((change) => usesScale(change) && (generationChanged(change) || isDemanded(change)))
    .index(Task, labelIndex, labelKeysOf)
    .reads(Service)
    .reads(CustomResourceDefinition)
    .options({ name: 'job-size' })
    .reconcileKey(async (key, context) => {
      const job = context.cache(Job).get(key);
      if (job && scales(job)) return reconcileSize(job, context, memory);
      memory.forget(key);
      return undefined;
    });
}

function scales(job: Job): boolean {
  const { spec, metadata } = job;
  return spec.scale !== undefined && !spec.suspend && !metadata.deletionTimestamp && !isFinished(job);
}

async function reconcileSize(
  job: Job,
  context: ReconcileContext,
  memory: AutoscalingState,
): Promise<Result | undefined> {
  const { key, clock, events } = context;
  const current = desiredTaskCount(job);
  const scale = job.spec.scale!;
  const metrics = metricsOf(scale);
  const metricResults = current === 0 ? [] : await evaluateJobMetrics(job, context, memory);
  const atMs = clock.monotonicMs();
  const idleMs = memory.idleMs(key, job, atMs);
  const size = decideSize({
    job,
    metrics,
    metricResults,
    idleMs,
    atMs,
    nowMs: clock.now(),
    history: memory.histories.of(key, current, atMs),
    // The application controller wakes a deployer that has no Service.
    canWake:
      sleepStateOf(job) !== undefined ||
      context
        .cache(Service)
        .list(job.metadata.namespace)
        .some((service) => canWake(service, job)),
  });
  await write(job, size, context, memory);
  const { replicas, reason } = size.scale;
  if (replicas !== current)
    events.record(job, {
      type: 'Normal',
      reason: 'SuccessfulRescale',
      message: `New size: ${replicas}; reason: ${reason}`,
    });
  memory.histories.add(key, { recommended: size.recommended, change: replicas - current, atMs });
  if (replicas === 0) return undefined;
  const leftMs = scale.min === 0 ? idleAfterMs(scale) - idleMs : intervalMs;
  return { requeueAfterMs: leftMs > 0 ? Math.min(intervalMs, leftMs) : intervalMs };
}

function evaluateJobMetrics(job: Job, context: ReconcileContext, { scraper }: AutoscalingState) {
  const { metadata, spec, status } = job;
  const { namespace = '', name } = metadata;
  const { behavior, metrics } = spec.scale!;
  const scale: Scale = {
    metadata,
    spec: { replicas: desiredTaskCount(job) },
    status: { replicas: status.replicas ?? 0, selector: `${jobNameLabel}=${name}` },
  };
  const readPods = scraper.reader({ metrics, tasks: context.cache(Task).ownedBy(job) }, context);
  return evaluateMetrics({ namespace, metrics: metricsOf(spec.scale!), behavior, scale, readPods }, context);
}

/**
 * Saves the scaling decision in the job's `status.scale`. Throws ApiError Conflict if the job has changed
 * since it was read, so that the reconcile runs again with fresh data.
 *
 * This matters for scaling to zero. The API server records new client connections in the same status field,
 * and a stale decision must not overwrite that record.
 */
async function write(
  job: Job,
  { scale, conditions }: Size,
  { client, clock, key }: ReconcileContext,
  { histories }: AutoscalingState,
): Promise<void> {
  const before = job.status;
  const status = {
    ...before,
    scale,
    conditions: withConditions(before.conditions, conditions, clock.now()),
  };
  if (isDeepStrictEqual(status, before)) return;
  const atMs = clock.monotonicMs();
  const isSignificant = !isDeepStrictEqual(
    { ...status, scale: { ...scale, metrics: before.scale?.metrics } },
    { ...before, scale: { ...before.scale, metrics: before.scale?.metrics } },
  );
  if (!isSignificant && atMs < histories.writtenMs(key) + metricsWriteIntervalMs) return;
  await client.updateStatus(Job, { ...job, status });
  histories.wrote(key, atMs);
}
