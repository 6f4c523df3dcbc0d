/**
 * The job controller. It creates and deletes each job's tasks as `decideJob` specifies, and writes the job's
 * status.
 *
 * The cache may be stale, so the controller uses it only to detect that there may be work to do. The
 * controller then reads the job and its tasks from the API server, and decides again. Stale data therefore
 * never causes it to create a duplicate task or delete the wrong task. cached-actions.ts describes two
 * exceptions that need no read. No essential state is held between reconciles, so a crash between two writes
 * only causes a delay.
 */

import { jobNameLabel } from '../../../api/kinds/jobs/job-labels.ts';
import { isFinished } from '../../../api/kinds/jobs/job-state.ts';
import {
  ConfigMap,
  Job,
  Namespace,
  Node,
  PersistentVolumeClaim,
  Secret,
  Task,
} from '../../../api/kinds/resources.ts';
import { ApiError, asApiError, hasReason, undefinedIf } from '../../../api/meta/api-error.ts';
import { type Condition, conditionOf } from '../../../api/meta/conditions.ts';
import { controllerOf } from '../../../api/meta/object-meta.ts';
import type { Client } from '../../../client/client.ts';
import {
  type ControllerDefinition,
  controller,
  type ReconcileContext,
  type Result,
} from '../../../client/controller.ts';
import { listAllPages } from '../../../client/list-pages.ts';
import type { FairTurns } from '../../../lib/fair-turns.ts';
import { sameJson } from '../../../lib/json.ts';
import { labelIndex, labelKeysOf, possiblySelected } from '../../toolkit/label-index.ts';
import { ProgressLimiter, sameConditionsHold, sooner, statusHoldMs } from '../../toolkit/progress-limiter.ts';
import { unlessOnlyUsage } from '../../toolkit/usage-reports.ts';
import { statusBody } from '../../toolkit/writes.ts';
import { withOwnerEvents, workloadOf } from '../kubernetes/owner-events.ts';
import { act, startJob } from './act.ts';
import { releasesQueueCapacity } from './admission.ts';
import { AdoptionWait } from './adoption-wait.ts';
import { awaitedIndex, awaitedKeysOf, syncRelease, waitingJobsOf } from './after/sync-release.ts';
import { withIndexVariables } from './batch/index-env.ts';
import { saveOutputs } from './batch/job-outputs.ts';
import { requirePreviousRunEnded } from './batch/previous-run.ts';
import { BulkWrites } from './bulk-writes.ts';
import { ExpectedTasks, isFirstStep, isPlainWorkload, type JobAndTasks } from './cached-actions.ts';
import { expandClaims, syncClaimOwners } from './claims.ts';
import { decideJob } from './decide.ts';
import {
  followersOf,
  followSettings,
  RecentSettings,
  settingIndex,
  settingKeysOf,
} from './follow-settings.ts';
import { joinQueue } from './join-queue.ts';
import { kstatusTypes } from './kstatus.ts';
import { affectsPlacement, jobsPerNode, typeIndex, typeOf } from './node-watch.ts';
import type { JobDecision } from './plan.ts';
import { isUpdating } from './progress.ts';
import { ReconcilePacer } from './reconcile-pacer.ts';
import { withFailure } from './status.ts';
import { needsUnusedNames } from './unused-names.ts';

const followAgainMs = 30_000;
/** Limits the size of a list response, because parsing one blocks all controllers in the process. */
const tasksPerPage = 5000;

/** What the controller remembers between reconciles. It affects only timing and the number of requests. */
export class JobMemory {
  readonly pacer = new ReconcilePacer();
  readonly limiter = new ProgressLimiter(statusHoldMs);
  readonly expectedTasks = new ExpectedTasks();
  readonly adoption = new AdoptionWait();
  readonly bulk: BulkWrites;
  readonly turns: FairTurns | undefined;

  constructor(turns?: FairTurns) {
    this.turns = turns;
    this.bulk = new BulkWrites(turns?.clock);
  }
}

export function jobController(turns?: FairTurns): ControllerDefinition {
  const memory = new JobMemory(turns);
  const recent = new RecentSettings();
  return controller(Job)
    .owns(Task, unlessOnlyUsage)
    .index(Task, labelIndex, labelKeysOf)
    .index(Job, typeIndex, typeOf)
    .watches(Node, jobsPerNode, affectsPlacement)
    .index(Job, settingIndex, settingKeysOf)
    .watches(ConfigMap, followersOf('configmap'))
    .watches(Secret, followersOf('secret'))
    .index(Job, awaitedIndex, awaitedKeysOf)
    .watches(Job, waitingJobsOf)
    .reads(PersistentVolumeClaim)
    .reads(Namespace)
    .options({ name: 'job', concurrency: 16 })
    .reconcile(async (job, context) => {
      // A job with `spec.placement` runs in a member cluster of the fleet (controllers/fleet/jobs).
      if (job.spec.placement) return undefined;
      if (await joinQueue(job, context)) return undefined;
      const followed = await follow(job, context, recent);
      // If the job was just updated, stop here. The watch event for that update triggers another reconcile.
      if (followed === 'written' || (await syncRelease(job, context))) return undefined;
      const result = await reconcileJob(job, context, memory);
      return sooner(result, followed);
    });
}

/**
 * Runs `followSettings`, which applies ConfigMap and Secret changes to the job, and reports its errors as
 * events. Applying a change can fail, for example because a policy rejects it or an encryption key is lost.
 * The controller must keep managing the job's tasks despite that failure.
 */
async function follow(
  job: Job,
  context: ReconcileContext,
  recent: RecentSettings,
): ReturnType<typeof followSettings> {
  try {
    return await followSettings(job, context, recent);
  } catch (error) {
    // The controller failed to update the job's template with the current ConfigMap and Secret revisions. If
    // the job has no tasks yet, fail the reconcile so that it creates none. They would use the outdated
    // template, and would be replaced as soon as the update succeeds.
    if (context.cache(Task).ownedBy(job).length === 0) throw error;
    const { message } = asApiError(error);
    context.events.record(job, { type: 'Warning', reason: 'SettingsNotFollowed', message });
    return { requeueAfterMs: followAgainMs };
  }
}

export async function reconcileJob(
  job: Job,
  context: ReconcileContext,
  memory: JobMemory,
): Promise<Result | undefined> {
  const { cache, client, clock, events, key } = context;
  const { pacer } = memory;
  memory.bulk.noteReconcile(job.metadata.namespace ?? '');
  const pauseMs = pacer.pauseMs(key, clock.monotonicMs());
  if (pauseMs > 0) return { requeueAfterMs: pauseMs };
  const tasks = cache(Task).ownedBy(job);
  const labeled = isPlainWorkload(job) ? { job, tasks: labeledTasks(job, context) } : undefined;
  const waitMs = labeled ? memory.adoption.remainingMs(labeled, clock.monotonicMs()) : 0;
  if (waitMs > 0) return { requeueAfterMs: waitMs };
  const expected = decideJob(job, { tasks, nodes: nodesFor(job, context) }, clock.now());
  const isQuiet = isSafeFromCache(job, expected);
  const decided: Decided | undefined = isQuiet
    ? { job, decision: expected }
    : ((labeled && (await actOnCached({ ...labeled, decision: expected }, context, memory))) ??
      (await actOnLive(job, context, memory)));
  if (!decided) return undefined;
  if (isQuiet) await saveOutputsOrReport({ job, tasks }, context);
  const retry = sooner(
    await syncClaimOwners(job, context),
    await expandClaims(job, { cache, client, events: withOwnerEvents(events, job) }),
  );
  const result = sooner(await conclude(decided, context, memory), retry);
  if (decided.error) throw decided.error;
  const isNoOp = !isQuiet && decided.decision.actions.length === 0;
  pacer.note(key, { tasks: tasks.length, isQuiet, isNoOp, nowMs: clock.monotonicMs() });
  return result;
}

/** Saves the tasks' outputs. On failure, reports the error in the status without counting the tasks as succeeded. */
async function saveOutputsOrReport(
  { job, tasks }: { job: Job; tasks: readonly Task[] },
  context: ReconcileContext,
): Promise<void> {
  try {
    await saveOutputs(job, tasks, context);
  } catch (thrown) {
    const { reason, message } = asApiError(thrown);
    const error = new ApiError(reason, `cannot store the outputs of the job: ${message}`);
    context.events.record(job, { type: 'Warning', reason: 'FailedCreate', message: error.message });
    const status = withFailure(job, { status: job.status, error, nowMs: context.clock.now() });
    if (!sameJson(status, job.status)) await writeStatus({ ...job, status }, context.client);
    throw error;
  }
}

/**
 * Returns whether a decision that was made from the cache may be stored without a live read. The restart of a
 * distributed job always needs a live read, because a member that seems lost may only be missing from the cache.
 */
export function isSafeFromCache(job: Job, { actions, status }: JobDecision): boolean {
  const isRestart = restartsOf(status) > restartsOf(job.status);
  return actions.length === 0 && !releasesQueueCapacity(job, status) && !isRestart;
}

function restartsOf({ distributed }: Job['status']): number {
  return distributed?.restarts ?? 0;
}

function labeledTasks({ metadata: { namespace, name } }: Job, { cache }: ReconcileContext): Task[] {
  return possiblySelected(cache(Task), namespace, { [jobNameLabel]: name });
}

function nodesFor({ spec }: Job, context: ReconcileContext): Node[] {
  return spec.type === 'PerNode' ? context.cache(Node).list() : [];
}

interface Decided {
  job: Job;
  decision: JobDecision;
  /** The error that stopped the controller from completing its planned actions, if any. */
  error?: ApiError;
}

/** Executes a decision that was made from the cache. Returns undefined if the API server must be read first. */
async function actOnCached(
  cached: JobAndTasks & Decided,
  context: ReconcileContext,
  memory: JobMemory,
): Promise<Decided | undefined> {
  const { job, decision } = cached;
  const { uid } = job.metadata;
  // Pods that the job does not own, such as those of an earlier job, may hold the task names that the decision chose.
  if (cached.tasks.some((task) => controllerOf(task)?.uid !== uid)) return undefined;
  if (memory.expectedTasks.allows(cached, decision.actions)) return execute(cached, context, memory);
  if (!isFirstStep(cached, decision.actions)) return undefined;
  // Ignore an error here. If it persists, `actOnLive` gets the same error and reports it.
  const started = await startJob(job, await withIndexVariables(job, decision, context), context).catch(
    () => undefined,
  );
  if (!started) return undefined;
  memory.expectedTasks.expect(cached, decision.actions);
  return { job: started, decision: { ...decision, status: started.status } };
}

/**
 * Repeats the reconcile without the cache: reads the job and its tasks from the API server, decides which
 * actions to take, and executes them. Returns undefined if the job was deleted.
 */
async function actOnLive(
  cached: Job,
  context: ReconcileContext,
  memory: JobMemory,
): Promise<Decided | undefined> {
  const live = await readLive(cached, context.client);
  if (!live) return undefined;
  // Let other namespaces run first (lib/fair-turns.ts), because deciding about 100,000 tasks blocks the process.
  await memory.turns?.take(live.job.metadata.namespace ?? '');
  const nodes = nodesFor(live.job, context);
  const decision = decideJob(live.job, { tasks: live.tasks, nodes }, context.clock.now());
  await saveOutputsOrReport(live, context);
  return execute({ ...live, decision }, context, memory);
}

async function execute(
  { job, tasks, decision }: JobAndTasks & Decided,
  context: ReconcileContext,
  { expectedTasks, bulk }: JobMemory,
): Promise<Decided> {
  try {
    requirePreviousRunEnded({ job, tasks }, decision.actions);
    expectedTasks.forget(job);
    const { client, events } = context;
    const written = await act(job, await withIndexVariables(job, decision, context), {
      client,
      events,
      bulk,
    });
    if (job.spec.update.replicaSets) expectedTasks.expect({ job, tasks }, decision.actions);
    if (written === job) return { job, decision };
    const { nextAttempts } = written.status;
    const status = needsUnusedNames(job) ? { ...decision.status, nextAttempts } : written.status;
    return { job: written, decision: { ...decision, status } };
  } catch (thrown) {
    const error = asApiError(thrown);
    const status = withFailure(job, { status: decision.status, error, nowMs: context.clock.now() });
    return { job, decision: { ...decision, status }, error };
  }
}

/** Reads the job and all tasks labeled with its name from the API server. Returns undefined if the job is gone. */
async function readLive({ metadata }: Job, client: Client): Promise<{ job: Job; tasks: Task[] } | undefined> {
  try {
    const job = await client.get(Job, metadata);
    if (job.metadata.uid !== metadata.uid) return undefined;
    const { items } = await listAllPages(client, Task, {
      namespace: metadata.namespace,
      labelSelector: `${jobNameLabel}=${metadata.name}`,
      limit: tasksPerPage,
    });
    return { job, tasks: items };
  } catch (error) {
    if (hasReason(error, 'NotFound')) return undefined;
    throw error;
  }
}

async function conclude(
  { job, decision: { status, requeueAfterMs } }: Decided,
  { client, clock, events, key }: ReconcileContext,
  { limiter }: JobMemory,
): Promise<Result | undefined> {
  const result = requeueAfterMs === undefined ? undefined : { requeueAfterMs };
  if (!isStored(status, job)) {
    const postponed = limiter.postpone({ key, clock }, isOnlyProgress(job, status));
    if (postponed) return sooner(postponed, result);
    const written = await writeStatus({ ...job, status }, client);
    // If a batch/v1 Job owns this Gantry Job, do not record an event for the completion or failure. The
    // batch/v1 Job records such an event itself. Events of both objects are listed under job/NAME, so the
    // user would see a duplicate.
    if (written && !isFinished(job) && isFinished({ status }) && !workloadOf(job))
      reportEnd({ ...job, status }, events);
    if (written && restartsOf(status) > restartsOf(job.status)) reportRestart(written, events);
    if (written && !stuckBy(job)) reportStuck(written, events);
  }
  return result;
}

/** The API server drops an empty `completedIndexes`. */
function isStored(status: Job['status'], job: Job): boolean {
  return sameJson({ completedIndexes: '', ...status }, { completedIndexes: '', ...job.status });
}

/** Returns whether the status write may be postponed, because it only reports progress that no rollout waits for. */
export function isOnlyProgress(job: Job, status: Job['status']): boolean {
  const { spec, status: before } = job;
  const ownConditions = ({ conditions = [] }: Job['status']): Condition[] =>
    conditions.filter(({ type }) => !kstatusTypes.includes(type));
  if (!isPlainWorkload(job) || spec.update.release || spec.suspend || before.startTime !== status.startTime)
    return false;
  if (!sameConditionsHold(ownConditions(before), ownConditions(status))) return false;
  // Never postpone a changed problem or outage: its cause cannot be recomputed once the task has been replaced.
  if (!sameJson(before.outages, status.outages) || before.problem?.reason !== status.problem?.reason)
    return false;
  if (spec.update.replicaSets)
    return (
      isUpdating(before) && isUpdating(status) && spec.update.replicaSets.some(({ replicas }) => replicas > 0)
    );
  return !isFinished(job) && status.succeeded === before.succeeded && status.failed === before.failed;
}

/**
 * Writes the job's status. Returns undefined if the job was changed or deleted after it was read. In that
 * case, the watch event for that change triggers another reconcile.
 */
async function writeStatus(job: Job, client: Client): Promise<Job | undefined> {
  return client.updateStatus(Job, statusBody(job, job.status)).catch(undefinedIf('Conflict', 'NotFound'));
}

function reportEnd(job: Job, events: ReconcileContext['events']): void {
  const end = job.status.conditions?.find(
    ({ type, status }) => (type === 'Complete' || type === 'Failed') && status === 'True',
  );
  const message = end?.message ?? '';
  if (end?.type === 'Complete') events.record(job, { type: 'Normal', reason: 'JobComplete', message });
  else events.record(job, { type: 'Warning', reason: end?.reason ?? 'Failed', message });
}

function reportRestart(job: Job, events: ReconcileContext['events']): void {
  const { reason, message } = job.status.distributed?.lastRestart ?? {};
  const type = reason === 'Suspended' ? 'Normal' : 'Warning';
  events.record(job, { type, reason: 'GroupRestart', message: `Stopping all members: ${message}` });
}

function stuckBy({ status }: Job): Condition | undefined {
  const progressing = conditionOf(status.conditions, 'Progressing');
  return progressing?.status === 'False' ? progressing : undefined;
}

/**
 * Records a stuck rollout as an event. The job's Progressing condition also reports the problem, but the
 * job's next update overwrites that condition. The event remains visible in the timeline.
 */
function reportStuck(job: Job, events: ReconcileContext['events']): void {
  const stuck = stuckBy(job);
  if (stuck) events.record(job, { type: 'Warning', reason: 'Stuck', message: stuck.message ?? '' });
}
