/**
 * Implements `gantry.dev/rerun: on-change`. A Batch job is a single run, so `gantry apply` deletes a job that
 * has changed or failed, and creates it again.
 *
 * Invariant: the old job is deleted only after the new one has been validated, and not while it runs. No step
 * depends on an earlier command, so an interrupted apply can be repeated.
 */

import { jobNameLabel, rerunAnnotation, rerunOnChange } from '../../api/kinds/jobs/job-labels.ts';
import { isFinished } from '../../api/kinds/jobs/job-state.ts';
import { Job, Task } from '../../api/kinds/resources.ts';
import { containerStatusesOf } from '../../api/kinds/tasks/container-health.ts';
import { isTerminal, whyNotRunning } from '../../api/kinds/tasks/task-phase.ts';
import { ApiError, asApiError, undefinedIf, undefinedIfNotFound } from '../../api/meta/api-error.ts';
import { isConditionTrue } from '../../api/meta/conditions.ts';
import { type AnyObject, controllerOf } from '../../api/meta/object-meta.ts';
import type { Client, WriteParameters } from '../../client/client.ts';
import type { Clock } from '../../lib/clock.ts';
import { isJsonObject, sameJson } from '../../lib/json.ts';
import { poll } from '../../lib/poll.ts';
import { waitError } from '../objects/object-wait.ts';
import type { Json } from './canonical-json.ts';
import type { DesiredObject } from './manifest-objects.ts';
import { lastAppliedOf } from './three-way-merge.ts';

/** How to wait for a previous run that is still in progress. */
export interface RerunWait {
  clock: Clock;
  signal: AbortSignal;
  /** When to stop waiting, on the monotonic clock. */
  deadlineMs: number;
  /** Called once for each job that has to wait. */
  onWait(job: string): void;
}

const pollMs = 500;

/** The fields of a Batch job's spec that cannot be changed in place. */
const runFields = [
  'type',
  'template',
  'completions',
  'completionMode',
  'distributed',
  'gang',
  'outputs',
  'runPolicy',
  'skipIndexes',
];

export function isRerunnable({ resource, object }: DesiredObject): boolean {
  const isJob = resource.group === Job.group && resource.kind === Job.kind;
  return isJob && object.metadata.annotations?.[rerunAnnotation] === rerunOnChange;
}

/** Returns the live object if applying `wanted` may replace it. */
export function previousRun(wanted: DesiredObject, live: AnyObject | undefined): Job | undefined {
  // A job that becomes long-running has no annotation any more, so the one of its previous run counts.
  const changesType = live !== undefined && (wanted.object.spec?.['type'] ?? 'Batch') !== 'Batch';
  const job = isRerunnable(changesType ? { ...wanted, object: live } : wanted)
    ? (live as Job | undefined)
    : undefined;
  return job?.spec.type === 'Batch' ? job : undefined;
}

/** Returns whether the job must be replaced even if its manifest has not changed. */
export function needsRetry({ metadata, status }: Job): boolean {
  return metadata.deletionTimestamp !== undefined || isConditionTrue(status.conditions, 'Failed');
}

/** Returns whether the API server refused to update the job because the change needs a new run. */
export function isRefusedAsImmutable(error: unknown, { metadata }: Job): boolean {
  const { name, causes = [] } = asApiError(error).details;
  return (
    name === metadata.name &&
    causes.some(
      ({ field, reason }) =>
        reason === 'FieldValueForbidden' && runFields.some((one) => field === `spec.${one}`),
    )
  );
}

/** Predicts `isRefusedAsImmutable` for a client-side dry run, which does not know the server's defaults. */
export function looksChanged({ object }: DesiredObject, live: Job): boolean {
  const wanted = (object.spec ?? {}) as Json;
  const applied = lastAppliedOf(live as AnyObject)?.['spec'];
  return runFields.some((field) =>
    isJsonObject(applied)
      ? !sameJson(wanted[field] ?? null, applied[field] ?? null)
      : !isPartOf(wanted[field], (live.spec as Json)[field]),
  );
}

function isPartOf(part: unknown, whole: unknown): boolean {
  if (Array.isArray(part))
    return (
      Array.isArray(whole) &&
      part.length === whole.length &&
      part.every((item, at) => isPartOf(item, whole[at]))
    );
  if (isJsonObject(part))
    return Object.entries(part).every(([key, value]) =>
      isPartOf(value, isJsonObject(whole) ? whole[key] : undefined),
    );
  return part === undefined || part === null || String(part) === String(whole);
}

/** Throws if the API server would refuse the new job. Ignores AlreadyExists, which the server checks last. */
export async function validateNewRun(
  client: Client,
  { resource, object }: DesiredObject,
  parameters: WriteParameters,
): Promise<void> {
  await client.create(resource, object, { ...parameters, dryRun: true }).catch(undefinedIf('AlreadyExists'));
}

/** Returns the new job as the API server would store it. Uses `generateName`, because the old job has the name. */
export async function previewNewRun(
  client: Client,
  { resource, object }: DesiredObject,
  parameters: WriteParameters,
): Promise<AnyObject> {
  const { name, ...nameless } = object.metadata;
  const draft = { ...object, metadata: { ...nameless, generateName: `${name}-` } };
  const stored = await client.create(resource, draft, { ...parameters, dryRun: true });
  const { generateName: _prefix, ...metadata } = stored.metadata;
  return { ...stored, metadata: { ...metadata, name } };
}

/**
 * Deletes the job once it is not running, and returns when it is gone. Throws ApiError Timeout if that takes
 * too long, or at once if `wait` is unset.
 */
export async function deletePreviousRun(
  client: Client,
  job: Job,
  wait: RerunWait | undefined,
): Promise<void> {
  const { name } = job.metadata;
  if (await deleteIfIdle(client, job)) return;
  const advice = `to stop it, delete job/${name}`;
  if (!wait) throw new ApiError('Timeout', `the previous run has not finished; ${advice}`);
  const { clock, signal, deadlineMs, onWait } = wait;
  const timeoutMs = deadlineMs - clock.monotonicMs();
  if (timeoutMs > 0 && !signal.aborted) onWait(name);
  if (!(await poll(() => deleteIfIdle(client, job), { clock, intervalMs: pollMs, timeoutMs, signal })))
    throw waitError(`the previous run to finish; ${advice}`, signal);
}

/** Deletes the job unless it is running. Returns whether the job is gone. */
async function deleteIfIdle(client: Client, { metadata }: Job): Promise<boolean> {
  for (;;) {
    const job = await client.get(Job, metadata).catch(undefinedIfNotFound);
    if (!job || job.metadata.uid !== metadata.uid) return true;
    if (job.metadata.deletionTimestamp !== undefined || (await isRunning(client, job))) return false;
    const { uid = '', resourceVersion = '' } = job.metadata;
    await client
      .delete(Job, metadata, {
        preconditions: { uid, resourceVersion },
        propagationPolicy: 'Background',
      })
      .catch(undefinedIf('Conflict', 'NotFound'));
  }
}

/** A job that cannot start, or is between attempts, does not count as running, because the new manifest may fix it. */
async function isRunning(client: Client, job: Job): Promise<boolean> {
  if (isFinished(job)) return false;
  const { namespace, name, uid } = job.metadata;
  const { items } = await client.list(Task, { namespace, labelSelector: `${jobNameLabel}=${name}` });
  const tasks = items.filter((task) => controllerOf(task)?.uid === uid);
  const isBetweenIndexes =
    !job.spec.suspend && tasks.length > 0 && tasks.every(({ status }) => status.phase === 'Succeeded');
  return isBetweenIndexes || tasks.some(isRunningOrStarting);
}

function isRunningOrStarting({ status }: Task): boolean {
  if (status.phase !== 'Pending') return !isTerminal(status.phase);
  const containers = containerStatusesOf({ status });
  return containers.some(({ state }) => state.running) || whyNotRunning(status) === undefined;
}
