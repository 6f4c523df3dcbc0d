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
import { BatchJob, Job, MemberCluster } from '../../../api/kinds/resources.ts';
import { type KubeObject, keyOf } from '../../../api/meta/object-meta.ts';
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
import { found } from '../../found.ts';
import { ignoringChanges, isApiRejection } from '../../ignoring-changes.ts';
import { deleteJob } from '../../job/act.ts';
import { statusBody } from '../../writes.ts';
import type { Member } from '../members/member.ts';
import { type MemberPool, withSources } from '../members/pool.ts';
import { type Copy, copyPatch, copyResource } from './copy.ts';
import { laneWorkers, MemberLanes } from './lanes.ts';
import { prepareCopy } from './prepare.ts';
import { restoredStatus } from './restored.ts';
import {
  committedStatus,
  type Explanation,
  lostStatus,
  mirroredStatus,
  problemOf,
  suspendedStatus,
  unassignedStatus,
} from './status.ts';

const clusterIndex = 'dispatch-cluster';
/** The index key of restored jobs, which may be in any member. */
const anyCluster = '*';

type Context = ReconcileContext & { pool: MemberPool; lanes: MemberLanes };

export function jobDispatchController(pool: MemberPool): ControllerDefinition {
  const lanes = new MemberLanes();
  const ownKey = (copy: KubeObject): string[] => [keyOf(copy)];
  const definition = controller(Job)
    .when(({ object }) => object.spec.placement !== undefined)
    .index(Job, clusterIndex, clusterOf)
    .watches(MemberCluster, ({ metadata }, caches) => jobsIn(metadata.name, caches), affectsJobs)
    .options({ name: 'job-dispatch', concurrency: laneWorkers, backoff: { baseMs: 50, maxMs: 30_000 } })
    .reconcile(async (job, context) => {
      if (!job.spec.placement) return undefined;
      await syncJob(job, { ...context, pool, lanes });
      return deleteIfExpired(job, context);
    });
  return withSources(
    definition,
    lanes.source,
    pool.watches(Job, ownKey),
    pool.watches(BatchJob, ownKey),
    pool.watchesReadiness(jobsIn),
  );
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

async function syncJob(job: Job, context: Context): Promise<void> {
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
  await lanes.run(name, key, () => step(job, member, context));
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

async function handleOutage(job: Job, outage: Explanation, context: Context): Promise<void> {
  const nowMs = context.clock.now();
  const isDeleted = job.metadata.deletionTimestamp !== undefined;
  if (!job.status.dispatch?.uid) return writeStatus(job, unassignedStatus(job, nowMs), context);
  if (isDeleted && outage.reason === 'MemberRemoved') return setFinalizer(job, false, context);
  if (isDeleted || !isFinished(job))
    await writeStatus(job, { ...job.status, problem: problemOf(job, outage, nowMs) }, context);
}

async function commitCopy(job: Job, member: Member, context: Context): Promise<void> {
  const copy = await prepareCopy(job, member, context.client);
  const nowMs = context.clock.now();
  await writeStatus(
    job,
    typeof copy === 'string' ? unassignedStatus(job, nowMs, copy) : committedStatus(job, copy, nowMs),
    context,
  );
}

async function followCopy(job: Job, member: Member, context: Context): Promise<void> {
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
  await writeStatus(job, status, context);
}

/** The job remains until the copy's tasks are gone, so that a new job of the same name cannot overlap with them. */
async function deleteCopy(job: Job, member: Member, context: Context): Promise<void> {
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
    ifRecorded(await found(() => member.client.get(resource, job.metadata)))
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

async function setFinalizer({ metadata }: Job, isWanted: boolean, { client }: Context): Promise<void> {
  const others = (metadata.finalizers ?? []).filter((name) => name !== dispatchFinalizer);
  const body = {
    metadata: {
      resourceVersion: metadata.resourceVersion,
      finalizers: isWanted ? [...others, dispatchFinalizer] : others,
    },
  };
  await ignoringChanges(() => client.patch(Job, metadata, { type: 'merge', body }));
}

async function writeStatus(job: Job, status: Job['status'], { client }: Context): Promise<void> {
  if (!sameJson(status, job.status))
    await ignoringChanges(() => client.updateStatus(Job, statusBody(job, status)));
}
