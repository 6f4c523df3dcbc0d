/**
 * The controller for batch/v1 Jobs. It does not create pods itself. For each batch/v1 Job it maintains a
 * Gantry Job, and Gantry's job controller creates the tasks (pods) for that job. This controller copies the
 * pods' results into the batch/v1 status.
 *
 * If a batch/v1 Job is suspended and has never started, its Gantry Job is not created yet. An external
 * queueing controller can therefore still change where the pods will run.
 */
import { isFinished } from '../../../api/kinds/jobs/job-state.ts';
import { BatchJob, Job, Node, Task } from '../../../api/kinds/resources.ts';
import type { ApiError } from '../../../api/meta/api-error.ts';
import { conditionOf } from '../../../api/meta/conditions.ts';
import {
  type ControllerDefinition,
  controller,
  type ReconcileContext,
  type Result,
} from '../../../client/controller.ts';
import { sameJson } from '../../../lib/json.ts';
import { ignoringChanges } from '../../toolkit/ignoring-changes.ts';
import { ProgressLimiter, sameConditionsHold, statusHoldMs } from '../../toolkit/progress-limiter.ts';
import { statusBody } from '../../toolkit/writes.ts';
import { deleteJob } from '../job/act.ts';
import { syncJob } from '../kubernetes/owned.ts';
import { affectsOwnership, madeFor, madeForIndex, syncPodOwnership } from '../kubernetes/pod-ownership.ts';
import {
  allNodesSupportNetworks,
  networksIndex,
  networksOf,
  ownersOfJob,
} from '../kubernetes/related-objects.ts';
import { creationFailure, withReplicaFailure } from '../kubernetes/replica-failure.ts';
import { workloadOptions } from '../kubernetes/workload-controller.ts';
import { changedJobSpec, newJobSpec } from './desired-job.ts';
import { batchJobStatus, eventsForStatusChange } from './status.ts';

const defaultManagedBy = 'kubernetes.io/job-controller';

export function batchJobController(): ControllerDefinition {
  const limiter = new ProgressLimiter(statusHoldMs);
  return controller(BatchJob)
    .owns(Job)
    .index(Node, networksIndex, networksOf)
    .index(Task, madeForIndex, madeFor)
    .watches(Task, ownersOfJob(BatchJob), affectsOwnership)
    .options({ ...workloadOptions, name: 'batch-job' })
    .reconcile((batchJob, context) => reconcileBatchJob(batchJob, context, limiter));
}

async function reconcileBatchJob(
  batchJob: BatchJob,
  context: ReconcileContext,
  limiter: ProgressLimiter,
): Promise<Result | undefined> {
  const { cache, client, clock, events } = context;
  const { metadata, spec } = batchJob;
  if (metadata.deletionTimestamp !== undefined) return undefined;
  if ((spec.managedBy ?? defaultManagedBy) !== defaultManagedBy) return undefined;
  const [job] = cache(Job).ownedBy(batchJob);
  let refusal: ApiError | undefined;
  if (!isFinished(batchJob)) {
    const haveNetworks = allNodesSupportNetworks(cache(Node));
    const wanted = job
      ? changedJobSpec(batchJob, job)
      : spec.suspend
        ? undefined
        : newJobSpec(batchJob, haveNetworks);
    if (wanted) ({ refusal } = await syncJob(batchJob, { job, spec: wanted }, { client, events }));
    // The watch event of the new job triggers another reconcile, which writes the status.
    if (wanted && !job && !refusal) return undefined;
    await syncPodOwnership(batchJob, job, context);
  }
  const status = withReplicaFailure(batchJobStatus(batchJob, job?.status ?? {}, clock.now()), {
    before: batchJob.status.conditions,
    message: creationFailure(job, refusal),
    nowMs: clock.now(),
  });
  if (!sameJson(status, batchJob.status)) {
    // A queueing controller waits until a suspended Job has no active pods.
    const isProgress =
      !refusal &&
      !spec.suspend &&
      !isFinished(batchJob) &&
      sameConditionsHold(batchJob.status.conditions, status.conditions);
    const postponed = limiter.postpone(context, isProgress);
    if (postponed) return postponed;
    await ignoringChanges(async () => {
      await client.updateStatus(BatchJob, statusBody(batchJob, status));
      for (const event of eventsForStatusChange(status, batchJob.status)) events.record(batchJob, event);
    });
  }
  if (refusal) throw refusal;
  const leftMs = lifetimeLeftMs({ ...batchJob, status }, clock.now());
  if (leftMs !== undefined && leftMs <= 0) await deleteJob(batchJob, client, BatchJob);
  return leftMs !== undefined && leftMs > 0 ? { requeueAfterMs: leftMs } : undefined;
}

/** Returns the time until ttlSecondsAfterFinished expires, or undefined if the job has no TTL or is unfinished. */
function lifetimeLeftMs({ spec, status }: BatchJob, nowMs: number): number | undefined {
  if (spec.ttlSecondsAfterFinished === undefined) return undefined;
  const end = ['Complete', 'Failed'].flatMap((type) => conditionOf(status.conditions, type) ?? [])[0];
  if (end?.lastTransitionTime === undefined) return undefined;
  return Date.parse(end.lastTransitionTime) + spec.ttlSecondsAfterFinished * 1000 - nowMs;
}
