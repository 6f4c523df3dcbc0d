/**
 * The controller that runs a job in the member cluster that placement.ts chose (design 0097):
 *
 *   create a suspended copy → record its UID at the hub → start that copy → mirror its status
 *
 * Invariant: the hub starts only the copy whose UID is in `status.dispatch.uid`. A conditional write sets that
 * field once, so no crash, partition or delayed request can start a second copy.
 */

import { dispatchFinalizer } from '../../../api/kinds/fleet/dispatch-names.ts';
import { notReadyReason, servesNamespace } from '../../../api/kinds/fleet/member-state.ts';
import { isFinished } from '../../../api/kinds/jobs/job-state.ts';
import { Job, MemberCluster } from '../../../api/kinds/resources.ts';
import { undefinedIfNotFound } from '../../../api/meta/api-error.ts';
import type { Explanation } from '../../../api/meta/conditions.ts';
import { keyOf } from '../../../api/meta/object-meta.ts';
import {
  type Caches,
  type ControllerDefinition,
  controller,
  type ReconcileContext,
  type Result,
} from '../../../client/controller.ts';
import type { Change } from '../../../client/informer.ts';
import { messageOf } from '../../../lib/errors.ts';
import { sameJson } from '../../../lib/json.ts';
import { ignoringChanges, isApiRejection } from '../../toolkit/ignoring-changes.ts';
import { ProgressLimiter, sooner } from '../../toolkit/progress-limiter.ts';
import { statusBody } from '../../toolkit/writes.ts';
import { deleteJob } from '../../workloads/job/act.ts';
import type { Member } from '../members/member.ts';
import { type MemberPool, withSources } from '../members/pool.ts';
import { type Copy, copyPatch, copyResource, copyResources, preparedFor } from './copy.ts';
import { laneWorkers, MemberLanes } from './lanes.ts';
import { prepareCopy } from './prepare.ts';
import { restoredStatus } from './restored.ts';
import {
  committedStatus,
  lostStatus,
  mirroredStatus,
  problemOf,
  suspendedStatus,
  unassignedStatus,
} from './status.ts';

const clusterIndex = 'dispatch-cluster';
/** The index key of jobs that were restored from a backup. Such a job may be running in any member. */
const anyCluster = '*';

type Context = Pick<ReconcileContext, 'cache' | 'client' | 'clock' | 'key'> & {
  pool: MemberPool;
  lanes: MemberLanes;
  limiter: ProgressLimiter;
  /** Cached jobs whose status this controller has since written. They are skipped until the watch event arrives. */
  outdated: WeakSet<Job>;
};

export function jobDispatchController(pool: MemberPool): ControllerDefinition {
  const lanes = new MemberLanes();
  const limiter = new ProgressLimiter();
  const outdated = new WeakSet<Job>();
  const definition = controller(Job)
    .when(({ object }) => object.spec.placement !== undefined)
    .index(Job, clusterIndex, clusterOf)
    .watches(MemberCluster, ({ metadata }, caches) => jobsIn(metadata.name, caches), affectsJobs)
    .options({ name: 'job-dispatch', concurrency: laneWorkers, backoff: { baseMs: 50, maxMs: 30_000 } })
    .reconcile(async (job, context) => {
      if (!job.spec.placement || outdated.has(job)) return undefined;
      const { cache, client, clock, key } = context;
      const postponed = await syncJob(job, { cache, client, clock, key, pool, lanes, limiter, outdated });
      return sooner(postponed, await deleteIfExpired(job, context));
    });
  return withSources(
    definition,
    lanes.source,
    ...copyResources.map((resource) => pool.watches(resource, jobOfCopy)),
    pool.watchesReadiness(jobsIn),
  );
}

/** Ignores a copy that has not started: it has no status to mirror, and the hub's own writes trigger its next step. */
function jobOfCopy(copy: Copy): string[] {
  return preparedFor(copy) && !copy.metadata.deletionTimestamp ? [] : [keyOf(copy)];
}

function clusterOf({ status: { dispatch } }: Job): string[] {
  if (dispatch?.restored) return [anyCluster];
  return dispatch?.cluster === undefined ? [] : [dispatch.cluster];
}

function jobsIn(cluster: string, { cache }: Caches): string[] {
  return [cluster, anyCluster].flatMap((key) => cache(Job).by(clusterIndex, key).map(keyOf));
}

function affectsJobs(change: Change<MemberCluster>): boolean {
  const stateOf = (cluster: MemberCluster): string =>
    `${cluster.metadata.generation}/${notReadyReason(cluster)}`;
  return change.type !== 'updated' || stateOf(change.old) !== stateOf(change.object);
}

async function syncJob(job: Job, context: Context): Promise<Result | undefined> {
  const { cache, clock, key, lanes, pool } = context;
  const { cluster: name, clusterId, uid, restored } = job.status.dispatch ?? {};
  if (restored)
    return writeStatus(job, restoredStatus(job, cache(MemberCluster).list(), pool, clock.now()), context);
  const isDeleted = job.metadata.deletionTimestamp !== undefined;
  if (isDeleted && !uid) return setFinalizer(job, false, context);
  if (!isDeleted && !job.metadata.finalizers?.includes(dispatchFinalizer))
    return setFinalizer(job, true, context);
  if (job.spec.suspend && !uid) return writeStatus(job, suspendedStatus(job, clock.now()), context);
  if (name === undefined) return;
  const outage = outageOf(job, cache(MemberCluster).get(name));
  if (outage) return handleOutage(job, outage, context);
  const member = pool.ready(name);
  if (!member || member.clusterId !== clusterId) return;
  const step = isDeleted ? deleteCopy : uid ? followCopy : commitCopy;
  return lanes.run(name, key, () => step(job, member, context));
}

function outageOf(
  { metadata, status: { dispatch } }: Job,
  cluster: MemberCluster | undefined,
): Explanation | undefined {
  const isReplaced = (cluster?.status.clusterId ?? dispatch?.clusterId) !== dispatch?.clusterId;
  if (!cluster || isReplaced || !servesNamespace(cluster, metadata.namespace))
    return {
      reason: 'MemberRemoved',
      message: `member cluster ${dispatch?.cluster} is no longer registered for this namespace, but may still run the job; add the member again, or delete the job`,
    };
  const reason = notReadyReason(cluster);
  if (reason === undefined) return undefined;
  return {
    reason: 'MemberUnavailable',
    message: `member cluster ${dispatch?.cluster} is not ready (${reason}), but may still run the job; the hub waits for the member to return`,
  };
}

async function handleOutage(job: Job, outage: Explanation, context: Context): Promise<undefined> {
  const nowMs = context.clock.now();
  const isDeleted = job.metadata.deletionTimestamp !== undefined;
  if (!job.status.dispatch?.uid) return writeStatus(job, unassignedStatus(job, nowMs), context);
  if (isDeleted && outage.reason === 'MemberRemoved') return setFinalizer(job, false, context);
  if (isDeleted || !isFinished(job))
    await writeStatus(job, { ...job.status, problem: problemOf(job, outage, nowMs) }, context);
}

async function commitCopy(job: Job, member: Member, context: Context): Promise<undefined> {
  const copy = await prepareCopy(job, member, context.client);
  const nowMs = context.clock.now();
  await writeStatus(
    job,
    typeof copy === 'string' ? unassignedStatus(job, nowMs, copy) : committedStatus(job, copy, nowMs),
    context,
  );
}

async function followCopy(job: Job, member: Member, context: Context): Promise<Result | undefined> {
  if (isFinished(job) && !job.status.replicas && !job.status.terminating) return;
  const copy = await recordedCopy(job, member);
  const nowMs = context.clock.now();
  if (!copy)
    return writeStatus(
      job,
      isFinished(job) ? { ...job.status, replicas: 0, terminating: 0 } : lostStatus(job, nowMs),
      context,
    );
  const status = mirroredStatus(job, copy, nowMs);
  const patch = isFinished(copy) ? undefined : copyPatch(job, copy);
  try {
    if (patch) await member.client.patch(copyResource(job), copy.metadata, patch);
  } catch (error) {
    const refusal = {
      reason: 'UpdateRefused',
      message: `member cluster ${member.name}: ${messageOf(error)}`,
    };
    if (isApiRejection(error))
      await writeStatus(job, { ...status, problem: problemOf(job, refusal, nowMs) }, context);
    throw error;
  }
  if (sameJson(status, job.status)) return;
  const isProgress =
    status.phase === job.status.phase && status.problem?.reason === job.status.problem?.reason;
  return context.limiter.postpone(context, isProgress) ?? writeStatus(job, status, context);
}

/** Keeps the hub's job until the copy's tasks are gone, so that a new job of the same name cannot overlap them. */
async function deleteCopy(job: Job, member: Member, context: Context): Promise<undefined> {
  const { metadata } = (await recordedCopy(job, member)) ?? {};
  if (!metadata) return setFinalizer(job, false, context);
  if (metadata.deletionTimestamp !== undefined) return;
  await member.client.delete(copyResource(job), metadata, {
    propagationPolicy: 'Foreground',
    preconditions: { uid: metadata.uid },
  });
}

async function recordedCopy(job: Job, member: Member): Promise<Copy | undefined> {
  const ifRecorded = (copy: Copy | undefined): Copy | undefined =>
    copy?.metadata.uid === job.status.dispatch?.uid ? copy : undefined;
  const resource = copyResource(job);
  return (
    ifRecorded(member.cached(resource, job.metadata)) ??
    ifRecorded(await member.client.get(resource, job.metadata).catch(undefinedIfNotFound))
  );
}

async function deleteIfExpired(job: Job, { client, clock }: ReconcileContext): Promise<Result | undefined> {
  const { ttlSecondsAfterFinished } = job.spec;
  if (ttlSecondsAfterFinished === undefined || !isFinished(job) || job.metadata.deletionTimestamp)
    return undefined;
  // The transition time is when the hub learned the result, which can be long after the job finished.
  const end = job.status.conditions?.find(({ type }) => type === job.status.phase)?.lastTransitionTime ?? '';
  const leftMs = Date.parse(end) + ttlSecondsAfterFinished * 1000 - clock.now();
  return leftMs > 0 ? { requeueAfterMs: leftMs } : void (await deleteJob(job, client, Job));
}

async function setFinalizer({ metadata }: Job, isWanted: boolean, { client }: Context): Promise<undefined> {
  const others = (metadata.finalizers ?? []).filter((name) => name !== dispatchFinalizer);
  const body = {
    metadata: {
      resourceVersion: metadata.resourceVersion,
      finalizers: isWanted ? [...others, dispatchFinalizer] : others,
    },
  };
  await ignoringChanges(() => client.patch(Job, metadata, { type: 'merge', body }));
}

async function writeStatus(
  job: Job,
  status: Job['status'],
  { client, outdated }: Context,
): Promise<undefined> {
  if (sameJson(status, job.status)) return;
  await ignoringChanges(async () => {
    const { metadata } = await client.updateStatus(Job, statusBody(job, status));
    if (metadata.resourceVersion !== job.metadata.resourceVersion) outdated.add(job);
  });
}
