/** What the queue controller has to know of jobs, of standalone tasks, and of tasks whose job is gone. Pure. */

import { frameworkLabel, jobNameLabel, queueLabel } from '../../api/kinds/jobs/job-labels.ts';
import { isFinished, neededAtOnce } from '../../api/kinds/jobs/job-state.ts';
import { isStandalone, waitsForQueue } from '../../api/kinds/jobs/queued-task.ts';
import { patientAnnotation, reservationFor } from '../../api/kinds/reservations/reservation-units.ts';
import { Framework, Job, type Namespace, type Queue, type Task } from '../../api/kinds/resources.ts';
import { isTerminal } from '../../api/kinds/tasks/task-phase.ts';
import { taskRequests } from '../../api/kinds/tasks/task-request.ts';
import { controllerOf } from '../../api/meta/object-meta.ts';
import { largerAmounts, type ResourceAmounts, resourceAmounts } from '../../api/meta/quantity.ts';
import { isUpdating, requestsOfTasks, surgeOf } from '../job/admission.ts';
import type { QueueTerms } from './ledger.ts';
import type { Applicant, Leftover } from './share-out.ts';

export function termsOf({ metadata, spec }: Queue): QueueTerms {
  return {
    name: metadata.name,
    guaranteed: resourceAmounts(spec.guaranteed),
    // A queue that is to go lets nobody in any more.
    limit: metadata.deletionTimestamp === undefined ? resourceAmounts(spec.limit) : { pods: 0 },
    weight: spec.weight,
  };
}

/** `priorityOf`: of a PriorityClass, by name; undefined: the default. */
export function applicantOf(job: Job, priorityOf: (className: string | undefined) => number): Applicant {
  const { metadata, spec, status } = job;
  const { tasks = 0, reserved = 0, held = 0 } = status.admission ?? {};
  const requests = sizeOf(job);
  const given = resourceAmounts(status.admission?.requests);
  const wanted = wantedNow(job);
  return {
    queue: spec.queue ?? '',
    uid: metadata.uid ?? '',
    priority: priorityOf(spec.template.spec.priorityClassName ?? spec.priorityClassName),
    createdMs: Date.parse(metadata.creationTimestamp ?? '') || 0,
    wanted,
    minMember: Math.max(1, Math.min(spec.gang?.minMember ?? 1, wanted)),
    tasks: keptTasks(tasks, given, requests),
    reserved: keptTasks(reserved, given, requests),
    held: Math.max(tasks, held),
    requests,
    reservation: reservationFor({
      metadata: { ...metadata, labels: spec.template.metadata?.labels ?? {} },
      spec: {},
    }),
  };
}

/** A standalone task that has not ended applies like a job of one task. */
export function standaloneApplicant(task: Task): Applicant {
  const { metadata, spec } = task;
  const isWaiting = waitsForQueue(task);
  const held = isWaiting ? 0 : 1;
  // It takes nothing from the queue while it also has another scheduling gate.
  const hasOtherGates = isWaiting && (spec.schedulingGates ?? []).length > 1;
  const wanted = metadata.deletionTimestamp === undefined && !hasOtherGates ? 1 : 0;
  // A unit displaces no job before the time of its Reservation.
  const isPatient = isWaiting && metadata.annotations?.[patientAnnotation] !== undefined;
  return {
    queue: metadata.labels?.[queueLabel] ?? '',
    uid: metadata.uid ?? '',
    priority: isPatient ? Number.MIN_SAFE_INTEGER : (spec.priority ?? 0),
    createdMs: Date.parse(metadata.creationTimestamp ?? '') || 0,
    wanted,
    minMember: 1,
    tasks: Math.min(held, wanted),
    reserved: 0,
    held,
    requests: taskRequests(spec),
    reservation: reservationFor(task),
  };
}

function wantedNow(job: Job): number {
  if (isFinished(job) || job.metadata.deletionTimestamp !== undefined) return 0;
  if (job.spec.suspend) return 0;
  return neededAtOnce(job) + surgeOf(job);
}

/** Of each task: the larger of before and after, while there may be both. */
function sizeOf(job: Job): ResourceAmounts {
  const size = requestsOfTasks(job);
  const { admission, observedGeneration, replicas = 0 } = job.status;
  if (!admission) return size;
  const isSettled = observedGeneration === job.metadata.generation && !isUpdating(job);
  if (isSettled && admission.held <= replicas) return size;
  return largerAmounts(size, resourceAmounts(admission.requests));
}

/** What was given for so many tasks is enough for how many of the size they have now? */
function keptTasks(tasks: number, given: ResourceAmounts, requests: ResourceAmounts): number {
  return Object.entries(requests).reduce((least, [name, amount]) => {
    return amount > (given[name] ?? 0)
      ? Math.min(least, Math.floor((tasks * (given[name] ?? 0)) / amount))
      : least;
  }, tasks);
}

/** Tasks whose job is gone or in another queue by now, and those that were taken from their owner, until they have ended. */
export function leftoversOf(tasks: readonly Task[], jobs: readonly Job[]): Leftover[] {
  const queues = new Map(jobs.map(({ metadata, spec }) => [metadata.uid, spec.queue]));
  return tasks.flatMap((task) => {
    const { labels = {} } = task.metadata;
    const queue = labels[queueLabel];
    const owner = controllerOf(task);
    if (queue === undefined || isStandalone(task) || isOfFramework(task) || isTerminal(task.status.phase))
      return [];
    if (owner?.kind !== Job.kind && !(jobNameLabel in labels) && !(frameworkLabel in labels)) return [];
    return queues.get(owner?.uid) === queue ? [] : [{ queue, requests: taskRequests(task.spec) }];
  });
}

/** What frameworks have launched on behalf of queues, until it has ended. */
export function launchedOf(tasks: readonly Task[]): Leftover[] {
  return tasks.flatMap((task) => {
    const queue = task.metadata.labels?.[queueLabel];
    if (queue === undefined || !isOfFramework(task) || isTerminal(task.status.phase)) return [];
    return [{ queue, requests: taskRequests(task.spec) }];
  });
}

/** A Pod or task without a job that has no queue label. In a namespace with a queue, it is older than the namespace's label or the upgrade. */
export function isUnqueued({ metadata: { labels = {} }, spec }: Task): boolean {
  return (
    spec.reservation === undefined &&
    [queueLabel, jobNameLabel, frameworkLabel].every((name) => !(name in labels))
  );
}

/** Such tasks count in the queue of their namespace until they end. The queue did not admit them, so it never deletes them. */
export function preexistingOf(
  namespaces: readonly Namespace[],
  tasksIn: (namespace: string) => readonly Task[],
): Leftover[] {
  return namespaces.flatMap(({ metadata: { name, labels } }) => {
    const queue = labels?.[queueLabel];
    if (queue === undefined) return [];
    return tasksIn(name)
      .filter((task) => isUnqueued(task) && !isTerminal(task.status.phase))
      .map(({ spec }) => ({ queue, requests: taskRequests(spec) }));
  });
}

/** Users can change the owner of a task, but not these labels. */
export function isOfFramework(task: Task): boolean {
  const isOfJob = task.metadata.labels?.[jobNameLabel] !== undefined;
  return controllerOf(task)?.kind === Framework.kind && !isOfJob && !isStandalone(task);
}
