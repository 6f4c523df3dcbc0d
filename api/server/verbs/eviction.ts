/**
 * Handles POST {name}/eviction, which deletes a task only if its disruption budgets allow it. Drain clients
 * retry on 429.
 *
 * The annotation `gantry.dev/stand-in: first`, on the eviction or the task, requests that a replacement is
 * started first. This applies if the task is serving traffic and its job can run an extra replica. The task
 * is then only marked for removal, and terminates after its replacement is ready. Availability does not drop,
 * so budgets are not checked.
 */

import { isJsonObject } from '../../../lib/json.ts';
import { anyKind } from '../../kinds/define-kind.ts';
import {
  isLeaving,
  moveReasonAnnotation,
  replacementFirst,
  surgeAnnotation,
  whyCannotSurge,
} from '../../kinds/disruptions/surge-replacement.ts';
import type { Job } from '../../kinds/jobs/job.ts';
import { names } from '../../kinds/names.ts';
import { holderOf } from '../../kinds/storage/claim-hold.ts';
import { type Task, taskKind as taskDefinition } from '../../kinds/tasks/task.ts';
import { isServing, isTerminal, leavingCondition } from '../../kinds/tasks/task-phase.ts';
import { claimKeysOf } from '../../kinds/tasks/task-references.ts';
import { ApiError } from '../../meta/api-error.ts';
import { withCondition } from '../../meta/conditions.ts';
import { type AnyObject, controllerOf } from '../../meta/object-meta.ts';
import { reportEvictions } from '../binding/eviction-events.ts';
import { type Call, keyOfCall } from '../call.ts';
import { deleteParameters } from '../http/parameters.ts';
import { type ApiResponse, jsonResponse } from '../http/request.ts';
import type { CachedObject } from '../objects/cached-object.ts';
import type { Change } from '../writes/proposal.ts';
import { jsonBody } from './body.ts';
import { checkDeletion, deleteOne } from './delete.ts';
import { refuseUnrecordedSuccess } from './unrecorded-success.ts';

type Parameters = ReturnType<typeof deleteParameters>;

interface EvictionBody {
  metadata?: { name?: unknown; annotations?: Record<string, unknown> };
  deleteOptions?: unknown;
}

/**
 * Evicts a task. Throws ApiError BadRequest, NotFound or Conflict, or TooManyRequests if a disruption budget
 * would be violated or the task's success would be lost.
 */
export async function evict(call: Call): Promise<ApiResponse> {
  const body = evictionOf(call);
  const key = keyOfCall(call);
  const parameters = deleteParameters(call.query, body.deleteOptions);
  const { cache, disruptions } = call.backend;
  // Wait until the watch cache is up to date, so that a disruption budget that was created just before this
  // request is enforced.
  await cache.waitUntilCurrent();
  const answer = { kind: 'Status', apiVersion: 'v1', metadata: {}, status: 'Success', code: 201 };
  const job = jobForReplacement(call, body);
  if (job && (await markLeaving(call, { job, parameters, message: reasonIn(body) })))
    return jsonResponse(201, {
      ...answer,
      reason: leavingCondition,
      message: 'the eviction was accepted; the task will terminate when its replacement is ready',
    });
  const before = cache.kind(names.Task).get(key)?.parse() as Task | undefined;
  const check = (task: AnyObject) => refuseUnrecordedSuccess(task as Task, cache);
  await disruptions.keep([{ key, overrides: false }], (guard) =>
    deleteOne(call, key, { ...parameters, guard, check, cause: parameters.cause ?? 'Evicted' }),
  );
  if (before && !parameters.dryRun) await recordEvictionEvent(call, before, reasonIn(body));
  return jsonResponse(201, answer);
}

/** Records an Event that says which user evicted the task and why. */
async function recordEvictionEvent({ backend, user }: Call, task: Task, reason: string): Promise<void> {
  const { metadata, spec, status } = task;
  // Do not record an eviction Event if the task is already terminating, is not bound to a node, or has
  // finished.
  if (metadata.deletionTimestamp !== undefined || spec.nodeName === undefined || isTerminal(status.phase))
    return;
  const message = [...(reason === '' ? [] : [reason]), `requested by ${user.name}`].join(', ');
  const evicted = { ...task, status: { ...status, reason: 'Evicted', message } };
  await reportEvictions(backend, [evicted], { component: 'gantry-apiserver', type: 'Normal' });
}

function evictionOf(call: Call): EvictionBody {
  const body = jsonBody(call);
  if (!isJsonObject(body) || !isJsonObject(body['metadata'] ?? {}))
    throw new ApiError(
      'BadRequest',
      'the body of the request must be an Eviction object (apiVersion policy/v1)',
    );
  const eviction = body as EvictionBody;
  const { name = call.path.name, annotations } = eviction.metadata ?? {};
  if (name !== call.path.name)
    throw new ApiError('BadRequest', 'the name of the eviction does not match the name on the URL');
  const standIn = annotations?.[surgeAnnotation];
  if (standIn !== undefined && standIn !== replacementFirst)
    throw new ApiError(
      'BadRequest',
      `metadata.annotations[${surgeAnnotation}]: Unsupported value: ${JSON.stringify(standIn)}: supported values: "${replacementFirst}"`,
    );
  return eviction;
}

function reasonIn({ metadata }: EvictionBody): string {
  const reason = metadata?.annotations?.[moveReasonAnnotation];
  return typeof reason === 'string' ? reason.slice(0, 1024) : '';
}

/**
 * Decides whether an eviction should start a replacement task before it terminates the old one. This requires
 * the annotation `gantry.dev/stand-in: first` on the Eviction or the task, and a job that supports it.
 * Returns the task's job if so, and undefined otherwise.
 */
function jobForReplacement({ backend: { cache }, path }: Call, { metadata }: EvictionBody): Job | undefined {
  const task = cache.kind(names.Task).get(`${path.namespace}/${path.name}`)?.parse() as Task | undefined;
  const isAsked = [metadata, task?.metadata].some(
    (asking) => asking?.annotations?.[surgeAnnotation] === replacementFirst,
  );
  if (!isAsked || task?.spec.job === undefined) return undefined;
  // A replacement cannot start while an operation, such as a volume move, holds one of the task's claims.
  const claims = claimKeysOf(task).flatMap((key) => cache.kind(names.PersistentVolumeClaim).get(key) ?? []);
  if (claims.some((claim) => holderOf(claim.parse()) !== undefined)) return undefined;
  const job = cache.kind(names.Job).get(`${path.namespace}/${task.spec.job}`)?.parse() as Job | undefined;
  const isOurs = job !== undefined && controllerOf(task)?.uid === job.metadata.uid;
  return isOurs && whyCannotSurge(job) === undefined ? job : undefined;
}

const taskKind = anyKind(taskDefinition);

/**
 * Marks a task that is serving traffic for removal, by setting a status condition. The task then terminates
 * only after its replacement is ready. Returns false if the task is not serving and can be deleted
 * immediately.
 */
async function markLeaving(
  call: Call,
  { job, parameters, message }: { job: Job; parameters: Parameters; message: string },
): Promise<boolean> {
  const { objects, clock } = call.backend;
  call.audit.dryRun = parameters.dryRun;
  let isMarked = false;
  const decide = (current: CachedObject): Change => {
    const object = current.parse();
    checkDeletion(call, current.inVersion(call.served.kind).parse(), parameters);
    const task = object as Task;
    isMarked = isServing(task);
    const nowMs = clock.now();
    return {
      type: 'put',
      object: isMarked && !isLeaving(job, task, nowMs) ? marked(task, message, nowMs) : object,
    };
  };
  await objects.change(taskKind, keyOfCall(call), decide, parameters);
  return isMarked;
}

/**
 * Returns a copy of the task with a new status condition. The condition says that the task has been evicted,
 * but keeps running until a replacement task has started. The wait for the replacement has a timeout. If the
 * task already had the condition, setting it again restarts that timeout.
 */
function marked(task: Task, message: string, nowMs: number): AnyObject {
  const others = (task.status.conditions ?? []).filter(({ type }) => type !== leavingCondition);
  const leaving = { type: leavingCondition, status: 'True', reason: 'Evicted', message } as const;
  const status = { ...task.status, conditions: withCondition(others, leaving, nowMs) };
  return { ...task, status };
}
