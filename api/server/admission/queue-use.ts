/**
 * Admission checks for the use of Queues. The `gantry.dev/queue` label of a namespace names its default
 * queue. Permission to create jobs in the namespace is enough to use that queue. Any other queue requires the
 * `use` verb on that queue.
 *
 * Only the controllers may change the resources that are charged to a queue. Users cannot add tasks to a
 * queue directly, or resize tasks beyond what the queue has admitted.
 *
 * A task without a job gets its queue in one of two ways. If it belongs to a Mesos framework, the component
 * that launches it assigns the queue. Otherwise it waits until its namespace's queue admits it
 * (api/kinds/jobs/queued-task.ts). So does a task of a job that is older than the namespace's label.
 */

import { sameJson, sortedJson } from '../../../lib/json.ts';
import { forbidden } from '../../kinds/causes.ts';
import { frameworkLabel, jobNameLabel, queueLabel } from '../../kinds/jobs/job-labels.ts';
import { templatesOf } from '../../kinds/jobs/job-update.ts';
import {
  isStandalone,
  isUnqueued,
  outsideQueue,
  queueGate,
  standaloneLabel,
  waitsForQueue,
} from '../../kinds/jobs/queued-task.ts';
import { names } from '../../kinds/names.ts';
import type { Job, Task } from '../../kinds/resources.ts';
import { taskRequests } from '../../kinds/tasks/task-request.ts';
import type { ApiError, Cause } from '../../meta/api-error.ts';
import { type AnyObject, controllerOf } from '../../meta/object-meta.ts';
import { formatAmount, type ResourceAmounts, resourceAmounts } from '../../meta/quantity.ts';
import { authorize } from '../access/authorize.ts';
import type { Call } from '../call.ts';
import { kindId } from '../objects/keys.ts';
import { forbiddenWrite } from '../objects/object-lifecycle.ts';
import { invalidError } from '../schema/field-errors.ts';
import { componentNames } from '../user.ts';
import { imageListOf } from './image-policies/image-uses.ts';
import { codeOf, jobSpecsOf } from './job-specs.ts';

/**
 * Sets the default queue of a job or a standalone task, and checks that the user may use the queue. Throws
 * ApiError Forbidden or Invalid.
 */
export function admitQueue(call: Call, object: AnyObject, old?: AnyObject): void {
  const kind = kindId(call.served.kind);
  if (kind === kindId(names.Task)) admitTask(call, object, old);
  const jobs = jobSpecsOf(kind, object);
  if (jobs.length === 0) return;
  const own = namespaceQueue(call, object);
  if (kind === kindId(names.Job)) chooseQueue(call, { object, old, own });
  const before = old ? jobSpecsOf(kind, old).map(({ spec }) => spec) : [];
  const queuesBefore = new Set(before.map(({ queue }) => queue));
  let known: Set<string> | undefined;
  for (const { spec, path } of jobs) {
    const { queue } = spec;
    if (queue === undefined) continue;
    if (!queuesBefore.has(queue)) warnIfMissing(call, queue, `${path}.queue`);
    if (queue === own || mayUse(call, object, queue)) continue;
    // As with a PriorityClass, running other code in the queue needs the permission, but scaling does not.
    known ??= new Set(before.flatMap(usesOf));
    if (usesOf(spec).every((use) => known?.has(use))) continue;
    throw forbiddenError(call, object, { queue, field: `${path}.queue` });
  }
}

/** Throws ApiError Forbidden or Invalid if the object names a queue that `before` does not, without the permission. */
export function admitAddedQueues(call: Call, object: AnyObject, before: AnyObject): void {
  const kind = kindId(call.served.kind);
  if (kind === kindId(names.Task)) refuseLabel(call, object, before);
  const known = new Set([
    namespaceQueue(call, object),
    ...jobSpecsOf(kind, before).map(({ spec }) => spec.queue),
  ]);
  for (const {
    spec: { queue },
    path,
  } of jobSpecsOf(kind, object))
    if (queue !== undefined && !known.has(queue) && !mayUse(call, object, queue))
      throw forbiddenError(call, object, { queue, field: `${path}.queue` });
}

/** Returns a text for each template of the job, which identifies its code and its queue. */
function usesOf(spec: Job['spec']): string[] {
  return templatesOf(spec).map(({ template }) => sortedJson([spec.queue, codeOf(spec, template)]));
}

export function namespaceQueue(
  { backend }: Call,
  { metadata: { namespace = '' } }: AnyObject,
): string | undefined {
  return backend.cache.kind(names.Namespace).get(namespace)?.fact(queueOf);
}

function warnIfMissing({ backend, warnings }: Call, queue: string, field: string): void {
  if (backend.cache.kind(names.Queue).get(queue)?.terminating !== false)
    warnings.push(
      `${field}: queue ${JSON.stringify(queue)} not found; no tasks will run until it is created`,
    );
}

function admitTask(call: Call, object: AnyObject, old?: AnyObject): void {
  const task = object as Task;
  const isController = call.user.name === componentNames.controllers;
  if (old) {
    refuseLabel(call, object, old);
    if (!isController && !sameJson(imageListOf(object), imageListOf(old))) requireUseOfTask(call, object);
    if (!isController && isStandalone(task) && waitsForQueue(old as Task) && !waitsForQueue(task))
      throw invalidError(call.served.kind, object.metadata.name, [
        forbidden(
          'spec.schedulingGates',
          `${queueGate} cannot be removed manually; the queue controller removes it when the queue has capacity`,
        ),
      ]);
    return;
  }
  // Clear any queue admission state that the new task already has, so that it is admitted like any other. A
  // user may have copied that state from an existing task, for example with `kubectl get -o yaml`.
  Object.assign(task, outsideQueue(task));
  refuseLabel(call, object);
  const queue = namespaceQueue(call, object);
  if (queue === undefined) return;
  // The namespace has a default queue. Add the new task to that queue, unless the task is already accounted
  // for in another way:
  // - A task of a job that has a queue counts against that queue, which may well be the same queue.
  // - A task that is launched for a Mesos framework counts against the queue of the framework's role.
  const isOfUnqueuedJob = task.spec.job !== undefined && task.metadata.labels?.[queueLabel] === undefined;
  const isExempt = isController
    ? task.spec.reservation === undefined && !isOfUnqueuedJob
    : isOfFramework(object) && mayUpdateQueueStatus(call);
  if (isExempt) return;
  warnIfMissing(call, queue, `namespace label ${queueLabel}`);
  task.metadata.labels = { ...task.metadata.labels, [queueLabel]: queue, [standaloneLabel]: 'true' };
  if (!waitsForQueue(task))
    task.spec.schedulingGates = [...(task.spec.schedulingGates ?? []), { name: queueGate }];
}

/** Requires the permission for a task's queue, unless that is the queue of its namespace. */
function requireUseOfTask(call: Call, task: AnyObject): void {
  const queue = task.metadata.labels?.[queueLabel];
  if (queue !== undefined && queue !== namespaceQueue(call, task) && !mayUse(call, task, queue))
    throw forbiddenError(call, task, { queue, field: `metadata.labels[${queueLabel}]` });
}

/** The labels that determine how a queue accounts for a task. */
const countedBy = [queueLabel, jobNameLabel, frameworkLabel, standaloneLabel];

function refuseLabel(call: Call, object: AnyObject, old?: AnyObject): void {
  const { user, served } = call;
  const [next, before] = [object.metadata.labels ?? {}, old?.metadata.labels ?? {}];
  const isCounted = next[queueLabel] !== undefined || before[queueLabel] !== undefined;
  const label = countedBy.find((name) => next[name] !== before[name]);
  if (!isCounted || label === undefined || user.name === componentNames.controllers) return;
  if (!old && isOfFramework(object) && mayUpdateQueueStatus(call)) return;
  const message = 'Forbidden: this label is managed by Gantry, which uses it for queue accounting';
  throw invalidError(served.kind, object.metadata.name, [
    { field: `metadata.labels[${label}]`, message, reason: 'FieldValueForbidden' },
  ]);
}

function isOfFramework(object: AnyObject): boolean {
  return controllerOf(object)?.kind === names.Framework.kind;
}

/**
 * Returns whether the user may update the status of Queues. This permission identifies users who are trusted
 * to do their own queue accounting.
 *
 * A new task is normally put in its namespace's default queue. A task that belongs to a Mesos framework is
 * exempt, but only if its creator has this permission. Gantry's Mesos master has it, because it charges each
 * task to a queue in the same transaction that creates the task.
 */
function mayUpdateQueueStatus({ user, backend }: Call): boolean {
  const { group, plural: resource } = names.Queue;
  return authorize({ user, verb: 'update', group, resource, subresource: 'status' }, backend.grants).allowed;
}

/**
 * Throws ApiError Invalid if a resize would raise a task's requests above the amount that its queue has
 * admitted.
 */
export function admitResizeInQueue(call: Call, next: Task, before: Task): void {
  const { backend, served } = call;
  const { name, namespace, labels = {} } = before.metadata;
  const queue = labels[queueLabel] ?? (isUnqueued(before) ? namespaceQueue(call, before) : undefined);
  if (queue === undefined) return;
  const job = backend.cache.kind(names.Job).get(`${namespace}/${labels[jobNameLabel]}`);
  const had = taskRequests(before.spec);
  const isAlone = isStandalone(before) || isUnqueued(before);
  const counted = isAlone ? had : (job?.fact(countedOf) ?? {});
  const advice = isAlone
    ? 'for this task; to request more, delete the task and create a new one'
    : "for each task of this job; to request more, change the job's template";
  const causes = Object.entries(taskRequests(next.spec)).flatMap(([resource, amount]): Cause[] => {
    const most = counted[resource] ?? 0;
    if (amount <= Math.max(had[resource] ?? 0, most)) return [];
    const message = `Forbidden: queue ${queue} has admitted a ${resource} request of only ${formatAmount(resource, most)} ${advice}`;
    return [{ field: 'spec', message, reason: 'FieldValueForbidden' }];
  });
  if (causes.length > 0) throw invalidError(served.kind, name, causes);
}

/**
 * Returns the requests up to which one of the job's tasks may be resized without exceeding what the job's
 * queue has granted. For each resource, this is the lower of two amounts: the request in the job's task
 * template, and the per-task request that the queue approved (`status.admission.requests`). The two can
 * differ if the template has changed since that approval.
 */
function countedOf(object: AnyObject): ResourceAmounts {
  const { spec, status } = object as Job;
  const admittedAmounts = resourceAmounts(status.admission?.requests);
  const requested = Object.entries(taskRequests(spec.template.spec));
  return Object.fromEntries(
    requested.map(([name, amount]) => [name, Math.min(amount, admittedAmounts[name] ?? 0)]),
  );
}

function queueOf({ metadata: { labels = {} } }: AnyObject): string | undefined {
  return labels[queueLabel];
}

/**
 * Sets the default `spec.queue` of a job, and validates changes to it. A job may move to another queue only
 * while it is suspended, because a running job's resources are charged to its current queue. Moving a job
 * clears its `status.admission`. The job controller also puts a job without tasks into its first queue.
 */
function chooseQueue(
  { served, user }: Call,
  { object, old, own }: { object: AnyObject; old: AnyObject | undefined; own: string | undefined },
): void {
  const spec = (object.spec ??= {});
  // A job with `spec.placement` runs in a member cluster of the fleet, and joins its namespace's queue there.
  if (spec['placement']) return;
  const queue = old ? old.spec?.['queue'] : own;
  if (spec['queue'] === undefined && queue !== undefined) spec['queue'] = queue;
  if (!old || spec['queue'] === queue) return;
  const isJoining = queue === undefined && spec['queue'] === own && user.name === componentNames.controllers;
  if (old.spec?.['suspend'] || isJoining) {
    const { admission: _admission, ...status } = (object.status ?? {}) as Partial<Job['status']>;
    object.status = status;
    return;
  }
  throw invalidError(served.kind, object.metadata.name, [
    forbidden('spec.queue', 'can only be changed while the job is suspended'),
  ]);
}

function mayUse({ user, backend }: Call, { metadata: { namespace = '' } }: AnyObject, name: string): boolean {
  const { group, plural: resource } = names.Queue;
  return authorize({ user, verb: 'use', group, resource, name, namespace }, backend.grants).allowed;
}

function forbiddenError(
  { user, served: { kind } }: Call,
  { metadata: { name } }: AnyObject,
  { queue, field }: { queue: string; field: string },
): ApiError {
  const why = `${field}: user ${JSON.stringify(user.name)} may not use queue ${JSON.stringify(queue)}`;
  return forbiddenWrite(kind, name, { why });
}
