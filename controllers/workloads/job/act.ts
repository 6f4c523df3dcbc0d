/**
 * Executes the actions that `decideJob` returns. This covers all writes of the job controller except the
 * regular status update.
 *
 * Invariant: the controller can safely stop after any write. Task names are deterministic, so a repeated
 * create fails with AlreadyExists, and deletes have a uid precondition.
 */

import { isFinished } from '../../../api/kinds/jobs/job-state.ts';
import { orphanedWorkloads } from '../../../api/kinds/jobs/orphaned-pods.ts';
import { annotatedWorkload } from '../../../api/kinds/pods/pod-owner.ts';
import { Job, type Resource, Task } from '../../../api/kinds/resources.ts';
import { ApiError, hasReason, undefinedIfNotFound } from '../../../api/meta/api-error.ts';
import { controllerOf, type KubeObject } from '../../../api/meta/object-meta.ts';
import type { Client, DeleteParameters, Draft, Write } from '../../../client/client.ts';
import { allDone } from '../../../lib/all-done.ts';
import { messageOf } from '../../../lib/errors.ts';
import { someNames } from '../../../lib/name-list.ts';
import { ignoringChanges } from '../../toolkit/ignoring-changes.ts';
import { statusWrite, withoutOperationIndex } from '../../toolkit/writes.ts';
import { type Events, taskEvents } from '../kubernetes/owner-events.ts';
import { releasedVersion } from './after/release.ts';
import { withIndexEnv } from './batch/index-env.ts';
import { type BulkWrites, fittingBatch } from './bulk-writes.ts';
import { createClaims, markClaimsForDeletion } from './claims.ts';
import { deletionCause } from './deletion-cause.ts';
import { jobFor } from './held-back.ts';
import {
  type Action,
  type CreateTask,
  type DeleteTask,
  type JobDecision,
  type RevertTemplate,
  taskName,
} from './plan.ts';
import { PodCreator } from './pod-creator.ts';
import { previousVersion } from './proportional-scaling.ts';
import { jobOfReplicaSet, replicaSetNamed, workloadNameOf } from './replica-sets.ts';
import { applyResize } from './resize-tasks.ts';
import { taskDraft } from './task-template.ts';
import { needsUnusedNames, usedAttempts } from './unused-names.ts';

export interface ActContext {
  client: Client;
  events: Events;
  bulk?: BulkWrites | undefined;
  /** Set for the job of a Kubernetes workload whose pods never reuse a name. */
  pods?: PodCreator | undefined;
}

const deletesAtOnce = 16;
/**
 * The maximum number of tasks created in one transaction. Batches start at one and double, so that an
 * exceeded quota or an invalid template fails after one request instead of thousands. A transaction has at most
 * 100 writes, one of which may be the job's status.
 */
const createsAtOnce = 99;
/** Runs one batch of writes. The batch is throttled only if the whole change, of `tasks` tasks, is large. */
function inBulk<T>(
  { job, tasks }: { job: Job; tasks: number },
  { bulk }: ActContext,
  write: () => Promise<T>,
): Promise<T> {
  return bulk && tasks > deletesAtOnce
    ? bulk.run({ namespace: job.metadata.namespace ?? '', tasks }, write)
    : write();
}

/**
 * Performs all deletions, then all creations. Returns the latest version of the job, because creating
 * AtMostOnce tasks or pods also writes its status. Throws the first error after in-flight requests have finished.
 */
export async function act(job: Job, { actions, status }: JobDecision, context: ActContext): Promise<Job> {
  const { client, bulk, events } = context;
  const pods = needsUnusedNames(job) ? new PodCreator(job, client) : undefined;
  const ofJob = { client, bulk, pods, events: taskEvents(events, job) };
  const written = job.spec.update.replicaSets
    ? await changeReplicaSets(job, { actions, status }, { client, bulk, pods, events })
    : await changeTasks(job, { actions, status }, ofJob);
  for (const action of actions) if (action.type === 'resize') await applyResize(job, action, ofJob);
  if (actions.some(({ type }) => type === 'deleteJob')) await deleteJob(job, context.client, Job);
  for (const action of actions) if (action.type === 'revert') await revert(job, action, ofJob);
  return written ?? pods?.job ?? job;
}

/** Creates a new job's tasks and writes its first status in one transaction. Returns the written job. */
export async function startJob(
  job: Job,
  { actions, status }: JobDecision,
  context: ActContext,
): Promise<Job> {
  const [set] = job.spec.update.replicaSets ?? [];
  const source = set ? jobOfReplicaSet(job, set) : job;
  const creations = actions.filter((action) => action.type === 'create');
  const [written] = await context.client.transact([
    statusWrite(Job, job, { ...status, ...usedAttempts({ ...job, status }, creations) }),
    ...creations.map((action) => creationOf(source, action)),
  ]);
  const names = creations.map(({ index, attempt }) => taskName(job, index, attempt));
  report(job, { reason: 'SuccessfulCreate', verb: 'Created', names }, taskEvents(context.events, job, set));
  return written as Job;
}

async function changeTasks(
  job: Job,
  { actions, status }: JobDecision,
  context: ActContext,
): Promise<Job | undefined> {
  const deletions = actions.filter((action) => action.type === 'delete');
  const changed = await deleteTasks(job, deletions, context);
  const creations = actions
    .filter((action) => action.type === 'create')
    .filter(({ index }) => !changed.has(index));
  return createTasks(job, { creations, status }, context);
}

/**
 * Changes the tasks of each ReplicaSet separately. The API server may refuse the template of one ReplicaSet,
 * and that must not keep the others from replacing their pods.
 */
async function changeReplicaSets(
  job: Job,
  { actions, status }: JobDecision,
  { client, events, bulk, pods }: ActContext,
): Promise<undefined> {
  const groups = new Map<string | undefined, { actions: Action[]; events: Events }>();
  for (const action of actions) {
    if (action.type !== 'create' && action.type !== 'delete') continue;
    const name = action.type === 'create' ? action.replicaSet : workloadNameOf(action.task);
    const group = groups.get(name) ?? {
      actions: [],
      events: taskEvents(
        events,
        job,
        replicaSetNamed(job, name) ??
          (action.type === 'delete' ? annotatedWorkload(action.task.metadata) : undefined),
      ),
    };
    groups.set(name, group);
    group.actions.push(action);
  }
  await allDone(
    [...groups].map(async ([name, group]) => {
      const set = replicaSetNamed(job, name);
      await changeTasks(
        set ? jobOfReplicaSet(job, set) : job,
        { actions: group.actions, status },
        { client, bulk, pods, events: group.events },
      );
    }),
  );
}

/**
 * Deletes tasks in batches. A deletion is skipped if the task has changed since the controller read it.
 * Returns the `spec.index` of each skipped task, so that the caller does not create a replacement for it.
 */
async function deleteTasks(
  job: Job,
  deletions: readonly DeleteTask[],
  context: ActContext,
): Promise<Set<number | undefined>> {
  const done: string[] = [];
  const changed = new Set<number | undefined>();
  const deleteOne = async (deletion: DeleteTask): Promise<void> => {
    const { task, reason } = deletion;
    if (reason === 'ScaledDown') await markClaimsForDeletion(job, task, context.client);
    const outcome = await deleteTask(job, deletion, context.client);
    if (outcome === 'deleted') done.push(`${task.metadata.name} (${reason})`);
    if (outcome === 'changed') changed.add(task.spec.index);
  };
  try {
    for (let from = 0; from < deletions.length; from += deletesAtOnce) {
      const batch = deletions.slice(from, from + deletesAtOnce);
      await inBulk({ job, tasks: deletions.length }, context, () => allDone(batch.map(deleteOne)));
    }
    return changed;
  } finally {
    report(job, { reason: 'SuccessfulDelete', verb: 'Deleted', names: done }, context.events);
  }
}

async function revert(job: Job, { template }: RevertTemplate, { client, events }: ActContext): Promise<void> {
  await ignoringChanges(async () => {
    await client.update(Job, { ...job, spec: { ...job.spec, template } });
    const cause = job.status.release?.message ?? 'the update exceeded its progress deadline';
    const message = `${cause}; rolled back to the last working template`;
    events.record(job, { type: 'Warning', reason: 'Reverted', message });
  });
}

async function deleteTask(
  job: Job,
  deletion: DeleteTask,
  client: Client,
): Promise<'deleted' | 'gone' | 'changed'> {
  const { reason } = deletion;
  const { metadata } = deletion.task;
  const { uid, resourceVersion } = metadata;
  // The deletion must fail if an unreachable node has just recovered, or if a batch task has just succeeded.
  const mustBeUnchanged = reason === 'Lost' || (job.spec.type === 'Batch' && !isFinished(job));
  const preconditions: DeleteParameters['preconditions'] = {
    ...(uid === undefined ? {} : { uid }),
    ...(mustBeUnchanged && resourceVersion !== undefined ? { resourceVersion } : {}),
  };
  try {
    const atOnce = reason === 'Fenced' ? { gracePeriodSeconds: 0 } : {};
    await client.delete(Task, metadata, { preconditions, cause: deletionCause(job, deletion), ...atOnce });
    return 'deleted';
  } catch (error) {
    if (hasReason(error, 'NotFound')) return 'gone';
    // A conflict means that the task has changed. The watch event for that change triggers another reconcile
    // of the job.
    if (hasReason(error, 'Conflict')) return 'changed';
    throw error;
  }
}

interface Creations {
  creations: readonly CreateTask[];
  /**
   * The job's new status. Used only with runPolicy AtMostOnce, under which a task and its replacement must
   * never run at the same time. The status is then written in the transaction that creates the tasks, so that
   * an outdated request fails with a conflict instead of creating duplicates.
   */
  status: Job['status'];
}

/**
 * Creates the given tasks for a job. Returns the updated job if its runPolicy is AtMostOnce and tasks were
 * created, and undefined otherwise.
 *
 * An AtMostOnce job must never start a second copy of a task. Its status is therefore updated in the same
 * transaction that creates the tasks. If the controller acted on a stale copy of the job, the transaction
 * fails with a conflict and creates nothing.
 */
async function createTasks(
  job: Job,
  { creations, status }: Creations,
  context: ActContext,
): Promise<Job | undefined> {
  const done: CreateTask[] = [];
  try {
    if (job.spec.runPolicy === 'AtMostOnce' && creations.length > 0) {
      const { created, written } = await createReserved(job, { creations, status }, context.client);
      done.push(...created);
      return written;
    }
    for (let from = 0, size = 1; from < creations.length; size = Math.min(createsAtOnce, size * 2)) {
      const batch = fittingBatch(job, creations.slice(from, from + size));
      const create = () =>
        context.pods?.create(batch, (action) => creationOf(job, action)) ??
        createBatch(job, batch, context.client);
      const created = await inBulk({ job, tasks: creations.length }, context, create);
      done.push(...created);
      from += context.pods ? created.length : batch.length;
    }
    return undefined;
  } catch (error) {
    // Do not record a Warning event for a conflict. A conflict means that the job has changed, so it will be
    // reconciled again.
    if (!hasReason(error, 'Conflict'))
      context.events.record(job, { type: 'Warning', reason: 'FailedCreate', message: messageOf(error) });
    throw error;
  } finally {
    const names = done.map(({ index, attempt }) => taskName(job, index, attempt));
    report(job, { reason: 'SuccessfulCreate', verb: 'Created', names }, context.events);
  }
}

/**
 * Creates tasks for a job with runPolicy AtMostOnce, in one transaction that also writes the highest attempt
 * number to the job's status.
 *
 * The transaction fails if the job has changed since the controller decided to create the tasks. This guards
 * against a request that is delayed in transit. If the controller has created other tasks in the meantime, it
 * has also changed the job, so the delayed request cannot create duplicates. Tasks that do not fit in one
 * transaction are left for the next reconcile.
 */
async function createReserved(
  job: Job,
  { creations, status }: Creations,
  client: Client,
): Promise<{ created: readonly CreateTask[]; written: Job }> {
  const created = fittingBatch(job, creations.slice(0, createsAtOnce));
  await createClaims(job, created, client);
  const highestAttempt = Math.max(...created.map(({ attempt }) => attempt));
  try {
    const [written] = await client.transact([
      statusWrite(Job, job, { ...status, highestAttempt }),
      ...created.map((action) => creationOf(job, action)),
    ]);
    return { created, written: written as Job };
  } catch (error) {
    if (created.length === 1 || !hasReason(error, 'RequestEntityTooLarge')) throw error;
    return createReserved(job, { creations: created.slice(0, created.length / 2), status }, client);
  }
}

/** Creates a batch of tasks and returns the ones that did not already exist. */
async function createBatch(
  job: Job,
  batch: readonly CreateTask[],
  client: Client,
): Promise<readonly CreateTask[]> {
  await createClaims(job, batch, client);
  if (batch.length > 1) {
    try {
      await createTogether(job, batch, client);
      return batch;
    } catch (error) {
      if (!hasReason(error, 'AlreadyExists', 'Forbidden', 'RequestEntityTooLarge')) throw error;
    }
  }
  // Concurrent transactions would conflict over a ResourceQuota, and a queued job needs one even for a single task.
  if (job.spec.queue !== undefined && batch.length > 1) {
    const half = batch.length / 2;
    const first = await createBatch(job, batch.slice(0, half), client);
    return [...first, ...(await createBatch(job, batch.slice(half), client))];
  }
  // Create the tasks individually. This point is reached if the batch has only one task, or if the
  // transaction for the whole batch failed. The transaction fails if a task already exists, the quota does
  // not cover all of the tasks, or the request is too large.
  const created: CreateTask[] = [];
  await allDone(
    batch.map(async (action) => {
      if (await createTask(job, action, client)) created.push(action);
    }),
  );
  return created;
}

/**
 * Creates all tasks of the batch or none. The tasks of a queued job are created only while the job is unchanged,
 * because the queue gives the capacity of a deleted job to others.
 */
async function createTogether(job: Job, batch: readonly CreateTask[], client: Client): Promise<unknown> {
  const isQueued = job.spec.queue !== undefined;
  if (!isQueued && batch.length === 1) return client.create(Task, draftOf(job, batch[0]!));
  const writes = batch.map((action) => creationOf(job, action));
  if (isQueued) writes.push(statusWrite(Job, job, job.status));
  return client.transact(writes).catch((error: unknown) => Promise.reject(withoutOperationIndex(error)));
}

function creationOf(job: Job, action: CreateTask): Write {
  return { verb: 'create', resource: Task as Resource<KubeObject>, draft: draftOf(job, action) };
}

/** Creates one task. Returns false if an earlier reconcile already created it. */
async function createTask(job: Job, action: CreateTask, client: Client): Promise<boolean> {
  try {
    await createTogether(job, [action], client);
    return true;
  } catch (error) {
    if (!hasReason(error, 'AlreadyExists')) throw error;
  }
  const name = taskName(job, action.index, action.attempt);
  const existing = await client.get(Task, { namespace: job.metadata.namespace, name });
  if (controllerOf(existing)?.uid === job.metadata.uid) return false;
  throw new ApiError('AlreadyExists', `task ${name} already exists and is not owned by this job`);
}

/**
 * Deletes a job unless it has changed since it was read. `resource` selects the kind: Gantry Job or batch/v1
 * Job.
 */
export async function deleteJob<T extends KubeObject>(
  { metadata }: T,
  client: Client,
  resource: Resource<T>,
): Promise<void> {
  const { uid, resourceVersion } = metadata;
  const preconditions: DeleteParameters['preconditions'] = {
    ...(uid === undefined ? {} : { uid }),
    // Delete the job only if it is unchanged since it was read. For example, a user may have just increased
    // its TTL.
    ...(resourceVersion === undefined ? {} : { resourceVersion }),
  };
  // The job of an orphaned StatefulSet may still own its claims, which must outlive it.
  const propagationPolicy = orphanedWorkloads({ metadata }).length > 0 ? 'Orphan' : 'Background';
  await client.delete(resource, metadata, { preconditions, propagationPolicy }).catch(undefinedIfNotFound);
}

export function draftOf(stored: Job, action: CreateTask): Draft<Task> {
  const job = releasedVersion(stored);
  const before = action.isBefore ? previousVersion(job) : undefined;
  return withIndexEnv(taskDraft(before ?? jobFor(job, action.index), action), action.variables);
}

const namesShown = 5;

function report(
  job: Job,
  { reason, verb, names }: { reason: string; verb: string; names: readonly string[] },
  events: Events,
): void {
  if (names.length === 0) return;
  const what = names.length === 1 ? 'task' : `${names.length} tasks:`;
  events.record(job, { type: 'Normal', reason, message: `${verb} ${what} ${someNames(names, namesShown)}` });
}
