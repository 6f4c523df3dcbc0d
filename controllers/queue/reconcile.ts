/**
 * The queue controller: decides how many tasks the jobs in queues may have, and which standalone tasks may run (share-out.ts),
 * all of them together.
 *
 * The caches only say whether there may be something to do. It is decided once more over queues and jobs as they are, in
 * this order, and what a queue gives is written in one transaction with what it has: if anybody else has given of it
 * meanwhile, as who launches tasks of frameworks does, that fails. So a queue never gives more than its limit (guarantee R7).
 */
import { isDeepStrictEqual } from 'node:util';
import { frameworkLabel, queueLabel, reservationLabel } from '../../api/kinds/jobs/job-labels.ts';
import { isFinished, neededAtOnce } from '../../api/kinds/jobs/job-state.ts';
import { isStandalone, queueGate, standaloneLabel } from '../../api/kinds/jobs/queued-task.ts';
import { queueFinalizer } from '../../api/kinds/names.ts';
import {
  Framework,
  Job,
  Namespace,
  PriorityClass,
  Queue,
  type Resource,
  Task,
} from '../../api/kinds/resources.ts';
import { isTerminal } from '../../api/kinds/tasks/task-phase.ts';
import { taskRequests } from '../../api/kinds/tasks/task-request.ts';
import { controllerOf, type KubeObject } from '../../api/meta/object-meta.ts';
import type { Write } from '../../client/client.ts';
import { controller, type Predicate, type ReconcileContext } from '../../client/controller.ts';
import { byLabel } from '../../client/object-cache.ts';
import { withoutFinalizer } from '../garbage-collector/decide.ts';
import { isOfFramework, isUnqueued, preexistingOf } from './applicants.ts';
import { decideQueues, type QueueDecision } from './decide.ts';

/** One decision for all queues: one key. */
const all = (): string[] => ['queues'];
/** From a change to the decision: each looks at all jobs in queues. */
const gatherMs = 50;
/** Of tasks, by the queue of their job. */
const queueIndex = 'queue';
/** Of tasks without a job or a queue label, by namespace. */
const unqueuedIndex = 'unqueued';
/** A transaction takes a hundred writes, and one is the queue's. */
const changesPerWrite = 99;

const whenItCounts: Predicate<Job> = (change) =>
  change.object.spec.queue !== undefined &&
  (change.type !== 'updated' || !isDeepStrictEqual(factsOf(change.old), factsOf(change.object)));

const whenTaskCounts: Predicate<Task> = (change) =>
  change.object.metadata.labels?.[queueLabel] !== undefined &&
  (change.type === 'deleted' ||
    (change.type === 'updated'
      ? !isDeepStrictEqual(taskFactsOf(change.old), taskFactsOf(change.object))
      : isStandalone(change.object)));

const whenUnqueuedChanges: Predicate<Task> = (change) => {
  if (change.type !== 'updated') return isUnqueued(change.object);
  const loadOf = (task: Task): unknown =>
    isUnqueued(task) && !isTerminal(task.status.phase) && taskRequests(task.spec);
  return !isDeepStrictEqual(loadOf(change.old), loadOf(change.object));
};

/** Of the tasks of a job, the job's status says when they have ended. */
function taskFactsOf(task: Task): unknown {
  const { metadata, spec, status } = task;
  const owner = controllerOf(task);
  const reservation = metadata.labels?.[reservationLabel];
  if (!isStandalone(task) && reservation === undefined)
    return [owner?.uid, owner?.kind !== Job.kind && isTerminal(status.phase)];
  const placement = [reservation, spec.nodeName, spec.schedulingGates, taskRequests(spec)];
  return [owner?.uid, isTerminal(status.phase), metadata.deletionTimestamp, placement];
}

export const queueController = controller(Queue)
  .when(() => false)
  .watches(Queue, all)
  .watches(Job, all, whenItCounts)
  .watches(Task, all, (change) => whenTaskCounts(change) || whenUnqueuedChanges(change))
  .watches(Namespace, all)
  .index(Task, queueIndex, byLabel(queueLabel))
  .index(Task, unqueuedIndex, (task) => (isUnqueued(task) ? [task.metadata.namespace ?? ''] : []))
  .reads(PriorityClass)
  .options({ name: 'queue', concurrency: 1, gatherMs })
  .reconcileKey((_key, context) => reconcileQueues(context));

function factsOf(job: Job): unknown {
  const { metadata, spec, status } = job;
  const { admission, observedGeneration, succeeded, replicas, updatedReplicas } = status;
  const counts = [observedGeneration, succeeded, replicas, updatedReplicas];
  return [metadata.generation, metadata.deletionTimestamp, spec.queue, admission, isFinished(job), counts];
}

type Context = Pick<ReconcileContext, 'cache' | 'client' | 'events'>;
type Client = Context['client'];

async function reconcileQueues({ cache, client, events }: Context): Promise<undefined> {
  const priorityClasses = cache(PriorityClass).list();
  const tasksIn = (queues: readonly Queue[]): Task[] =>
    queues.flatMap(({ metadata }) => cache(Task).by(queueIndex, metadata.name));
  const preexisting = preexistingOf(cache(Namespace).list(), (name) => cache(Task).by(unqueuedIndex, name));
  const cached = cache(Queue).list();
  const jobs = cache(Job)
    .list()
    .filter(({ spec }) => spec.queue !== undefined);
  if (
    !decideQueues({ queues: cached, jobs, priorityClasses, tasks: tasksIn(cached), preexisting }).some(isNews)
  )
    return;
  // First the queues: whatever was given since then is known by them.
  const { items: queues } = await client.list(Queue);
  const { items } = await client.list(Job, { fieldSelector: 'spec.queue!=' });
  const tasks = [
    ...tasksIn(queues).filter((task) => !isOfFramework(task) && !isStandalone(task)),
    ...(await launchedTasks(client)),
    // The cache may not know of the last ones that were released.
    ...(await client.list(Task, { labelSelector: `${queueLabel},${standaloneLabel}` })).items,
  ];
  const decisions = decideQueues({ queues, jobs: items, priorityClasses, tasks, preexisting }).filter(isNews);
  // What is reserved for some is taken from others before.
  decisions.sort((left, right) => newlyReserved(left.admissions) - newlyReserved(right.admissions));
  for (const decision of decisions) {
    await write(decision, client);
    const message = `Deleted to free capacity: queue ${decision.queue.metadata.name} is over its limit or its guarantee, or has work of higher priority`;
    for (const task of decision.preempted)
      events.record(task, { type: 'Warning', reason: 'Preempted', message });
  }
}

/** As they are: the cache may not know of the last ones yet, which the queues count. */
async function launchedTasks(client: Client): Promise<Task[]> {
  const frameworks = await client.list(Framework, { limit: 1 });
  if (frameworks.items.length === 0) return [];
  return (await client.list(Task, { labelSelector: `${queueLabel},${frameworkLabel}` })).items.filter(
    isOfFramework,
  );
}

type Admission = QueueDecision['admissions'][number];

function isNews(decision: QueueDecision): boolean {
  const { queue, status, admissions, released, preempted } = decision;
  if (released.length + preempted.length > 0) return true;
  return admissions.some(isChange) || !isDeepStrictEqual(status, queue.status) || isOver(decision);
}

/** A job that wants tasks is told of none as well: so it knows that there is such a queue. */
function isChange({ job, admission }: Admission): boolean {
  const { admission: before } = job.status;
  return before ? !isDeepStrictEqual(admission, before) : !isFinished(job) && neededAtOnce(job) > 0;
}

/** Whether a queue that is to go has no tasks left. */
function isOver({ queue: { metadata }, status }: QueueDecision): boolean {
  const isHeld = metadata.finalizers?.includes(queueFinalizer) === true;
  return metadata.deletionTimestamp !== undefined && isHeld && Object.keys(status.used).length === 0;
}

function newlyReserved(admissions: readonly Admission[]): number {
  return admissions.reduce(
    (sum, { job, admission }) => sum + (admission.reserved ?? 0) - (job.status.admission?.reserved ?? 0),
    0,
  );
}

/** What a queue gives is written with the queue, which changes each time: of two that decided on one state, one fails. */
async function write(decision: QueueDecision, client: Client): Promise<void> {
  const { queue, status, admissions, released, preempted } = decision;
  const ofJobs = admissions
    .filter(isChange)
    .sort((left, right) => newlyReserved([left]) - newlyReserved([right]));
  const changes = [...preempted.map(deletionOf), ...ofJobs.map(patchOf), ...released.map(releaseOf)];
  let record = queue;
  for (let from = 0; from === 0 || from < changes.length; from += changesPerWrite) {
    const object = { ...record, status: { ...status, turn: (record.status.turn ?? 0) + 1 } };
    const [written] = await client.transact([
      { verb: 'update', resource: Queue as Resource<KubeObject>, object, subresource: 'status' },
      ...changes.slice(from, from + changesPerWrite),
    ]);
    record = written as Queue;
  }
  if (isOver(decision)) await client.update(Queue, withoutFinalizer(record, queueFinalizer));
}

function patchOf({ job: { metadata, spec }, admission }: Admission): Write {
  return {
    verb: 'patch',
    resource: Job as Resource<KubeObject>,
    key: metadata,
    patch: {
      type: 'json',
      body: [
        // It is not for another job of the same name, nor for one that has gone to another queue.
        { op: 'test', path: '/metadata/uid', value: metadata.uid },
        { op: 'test', path: '/spec/queue', value: spec.queue },
        { op: 'add', path: '/status/admission', value: admission },
      ],
    },
    subresource: 'status',
  };
}

function releaseOf({ metadata }: Task): Write {
  return {
    verb: 'patch',
    resource: Task as Resource<KubeObject>,
    key: metadata,
    patch: {
      type: 'json',
      body: [
        { op: 'test', path: '/metadata/uid', value: metadata.uid },
        { op: 'test', path: '/spec/schedulingGates', value: [{ name: queueGate }] },
        { op: 'remove', path: '/spec/schedulingGates' },
      ],
    },
  };
}

function deletionOf({ metadata }: Task): Write {
  const options = { preconditions: { uid: metadata.uid ?? '' } };
  return { verb: 'delete', resource: Task as Resource<KubeObject>, key: metadata, options };
}
