/**
 * The queue controller. For all queues together, it decides how many tasks each queued job may run and which
 * standalone tasks may start (see fair-share.ts).
 *
 * The informer caches are used only to detect that there may be work to do. The controller then reads the
 * queues from the API server, reads the jobs after that, and makes the decision again with this fresh data.
 * Admissions are written in one transaction with the status of the queue and of its ancestors. The transaction
 * fails if one of them has changed in the meantime, for example because the Mesos task launcher has allocated
 * from it. A queue therefore never exceeds its limit.
 */

import { isDeepStrictEqual } from 'node:util';
import { capacityFactsOf } from '../../../api/kinds/autoscaling/pool-template.ts';
import {
  frameworkLabel,
  queueLabel,
  reservationLabel,
  runtimeClassLabel,
} from '../../../api/kinds/jobs/job-labels.ts';
import { concurrencyIgnoringQueue, isFinished } from '../../../api/kinds/jobs/job-state.ts';
import {
  isStandalone,
  isUnqueued,
  queueGate,
  standaloneLabel,
  waitsForQueue,
} from '../../../api/kinds/jobs/queued-task.ts';
import { queueFinalizer } from '../../../api/kinds/names.ts';
import {
  Framework,
  Job,
  Namespace,
  Node,
  NodePool,
  PersistentVolumeClaim,
  PriorityClass,
  Queue,
  type Resource,
  Task,
} from '../../../api/kinds/resources.ts';
import { maxQueueDepth, QueueTree } from '../../../api/kinds/scheduling/queue-tree.ts';
import { totalUsage } from '../../../api/kinds/scheduling/queue-usage.ts';
import { isTerminal } from '../../../api/kinds/tasks/task-phase.ts';
import { taskRequests } from '../../../api/kinds/tasks/task-request.ts';
import { conditionOf } from '../../../api/meta/conditions.ts';
import { controllerOf, type KubeObject, withoutFinalizer } from '../../../api/meta/object-meta.ts';
import type { Write } from '../../../client/client.ts';
import {
  controller,
  type KeyMapping,
  type Predicate,
  type ReconcileContext,
  type Result,
} from '../../../client/controller.ts';
import { byLabel } from '../../../client/object-cache.ts';
import { statusWrite } from '../../toolkit/writes.ts';
import { whenPoolCapacityChanges } from '../pool-capacity.ts';
import { isOfFramework, preexistingOf } from './applicants.ts';
import { decideQueues, type QueueDecision } from './decide.ts';
import { DepartedJobs } from './departed-jobs.ts';
import { NodeCapacity } from './node-capacity.ts';
import type { PodGroups } from './pod-groups.ts';
import type { Placement } from './unschedulable.ts';

/** Maps every watch event to the same work queue key, because one reconcile handles all Queues together. */
const all = (): string[] => ['queues'];
/** How long changes are batched before a reconcile, since each reconcile examines every queued job. */
const gatherMs = 50;
/** The name of a cache index that groups tasks by their queue label. */
const queueIndex = 'queue';
/**
 * The name of a cache index that finds a namespace's tasks that have no queue label. These tasks
 * bypassed queue admission, but the controller still counts their resources against the namespace's queue.
 */
const unqueuedIndex = 'unqueued';
/** The maximum number of writes per transaction, including those of the queue and its ancestors. */
const writesPerTransaction = 100;
/** How often the controller checks the timeouts of work that waits for a node. */
const placementPollMs = 30_000;

export const whenItCounts: Predicate<Job> = (change) =>
  change.object.spec.queue !== undefined &&
  (change.type !== 'updated' || !isDeepStrictEqual(factsOf(change.old), factsOf(change.object)));

const whenTaskCounts: Predicate<Task> = (change) =>
  change.object.metadata.labels?.[queueLabel] !== undefined &&
  (change.type === 'deleted' ||
    (change.type === 'updated'
      ? !isDeepStrictEqual(taskFactsOf(change.old), taskFactsOf(change.object))
      : isStandalone(change.object)));

/** Runs for every task event, and without queues nearly all tasks are unqueued, so keep this predicate cheap. */
const whenUnqueuedChanges: Predicate<Task> = (change) => {
  if (change.type !== 'updated') return isUnqueued(change.object);
  // Compare generations to detect a resize of the task.
  const loadOf = (task: Task): unknown =>
    isUnqueued(task) && !isTerminal(task.status.phase) && task.metadata.generation;
  return loadOf(change.old) !== loadOf(change.object);
};

const ifNamespaceHasQueue: KeyMapping<Task> = ({ metadata: { namespace: name = '' } }, caches) =>
  caches.cache(Namespace).get({ name })?.metadata.labels?.[queueLabel] === undefined ? [] : all();

/**
 * Returns the task properties that the queue controller watches. A change to any of them triggers a
 * reconcile. Termination is not watched for a task that belongs to a job. When such a task terminates, the
 * job's status changes, and that already triggers a reconcile.
 */
function taskFactsOf(task: Task): unknown {
  const { metadata, spec, status } = task;
  const owner = controllerOf(task);
  const reservation = metadata.labels?.[reservationLabel];
  if (!isStandalone(task) && reservation === undefined)
    return [owner?.uid, owner?.kind !== Job.kind && isTerminal(status.phase)];
  const placement = [reservation, spec.nodeName, spec.schedulingGates, taskRequests(spec)];
  return [owner?.uid, isTerminal(status.phase), metadata.deletionTimestamp, placement];
}

const nodeFactsOf = ({ metadata, spec, status }: Node): unknown => [
  metadata.labels,
  metadata.deletionTimestamp,
  spec.taints,
  status.allocatable,
  status.devices?.length,
];

const whenNodeCounts: Predicate<Node> = (change) =>
  change.type !== 'updated' || !isDeepStrictEqual(nodeFactsOf(change.old), nodeFactsOf(change.object));

export const queueController = controller(Queue)
  .when(() => false)
  .watches(Queue, all)
  .watches(Job, all, whenItCounts)
  .watches(Task, all, whenTaskCounts)
  .watches(Task, ifNamespaceHasQueue, whenUnqueuedChanges)
  .watches(Namespace, all)
  .watches(PriorityClass, all)
  .watches(Node, all, whenNodeCounts)
  .watches(NodePool, all, whenPoolCapacityChanges)
  .reads(PersistentVolumeClaim)
  .index(Task, queueIndex, byLabel(queueLabel))
  .index(Task, unqueuedIndex, (task) => (isUnqueued(task) ? [task.metadata.namespace ?? ''] : []))
  .options({ name: 'queue', concurrency: 1, gatherMs })
  .reconcileKey((_key, context) => reconcileQueues(context));

function factsOf(job: Job): unknown {
  const { metadata, spec, status } = job;
  const { admission, observedGeneration, succeeded, replicas, updatedReplicas } = status;
  const counts = [observedGeneration, succeeded, replicas, updatedReplicas, status.released?.versions];
  // Autoscaling changes the wanted number of tasks in the status, without a new generation.
  const wanted = concurrencyIgnoringQueue(job);
  return [
    metadata.generation,
    metadata.deletionTimestamp,
    spec.queue,
    admission,
    isFinished(job),
    counts,
    wanted,
  ];
}

type Context = Pick<ReconcileContext, 'cache' | 'client' | 'clock' | 'events'> & { podGroups?: PodGroups };
type Client = Context['client'];

/** A NodeCapacity caches its results, so it is reused while the nodes and pools stay the same. */
const capacities = new WeakMap<object, { facts: unknown; capacity: NodeCapacity }>();

function placementOf({ cache }: Context): Placement {
  const [nodes, pools] = [cache(Node).list(), cache(NodePool).list()];
  const facts = [nodes.map(nodeFactsOf), pools.map(capacityFactsOf)];
  let known = capacities.get(cache(Node));
  if (!known || !isDeepStrictEqual(known.facts, facts))
    capacities.set(cache(Node), (known = { facts, capacity: new NodeCapacity(nodes, pools) }));
  return {
    capacity: known.capacity,
    hasClaim: (namespace, name) => cache(PersistentVolumeClaim).get({ namespace, name }) !== undefined,
    runtimeClassOf: (name = '') => cache(Namespace).get({ name })?.metadata.labels?.[runtimeClassLabel],
  };
}

const departures = new WeakMap<object, DepartedJobs>();

function departedJobsOf({ cache }: Context): DepartedJobs {
  if (!departures.has(cache(Task))) departures.set(cache(Task), new DepartedJobs());
  return departures.get(cache(Task))!;
}

async function reconcileQueues(context: Context): Promise<Result | undefined> {
  const { cache, client, clock, events } = context;
  const cached = cache(Queue).list();
  if (cached.length === 0) return undefined;
  const priorityClasses = cache(PriorityClass).list();
  const tasksIn = (queues: readonly Queue[]): Task[] =>
    queues.flatMap(({ metadata }) => cache(Task).by(queueIndex, metadata.name));
  const preexisting = preexistingOf(cache(Namespace).list(), (name) => cache(Task).by(unqueuedIndex, name));
  const jobs = cache(Job)
    .list()
    .filter(({ spec }) => spec.queue !== undefined);
  const facts = {
    priorityClasses,
    preexisting,
    nowMs: clock.now(),
    placement: placementOf(context),
    podGroups: context.podGroups,
  };
  const queuedTasks = tasksIn(cached);
  const expected = decideQueues({ ...facts, queues: cached, jobs, tasks: queuedTasks });
  const departed = departedJobsOf(context);
  departed.remember(expected);
  reportUnschedulable(expected, events);
  const waitsForNode =
    jobs.some(({ status }) => status.pending || status.admission?.unschedulable) ||
    queuedTasks.some(({ spec, status }) => spec.nodeName === undefined && !isTerminal(status.phase));
  const result = waitsForNode ? { requeueAfterMs: placementPollMs } : undefined;
  if (!expected.some(needsWrite)) return result;
  // List the queues before the jobs and tasks. If another writer allocates capacity in a queue in the
  // meantime, the listed queue is out of date. This controller's status update then fails with a conflict,
  // instead of overwriting that allocation.
  const { items: queues } = await client.list(Queue);
  const { items } = await client.list(Job, { fieldSelector: 'spec.queue!=' });
  const uncached = await departed.uncachedTasks(items, context);
  const known = new Map([...uncached, ...tasksIn(queues)].map((task) => [task.metadata.uid, task]));
  const tasks = [
    ...[...known.values()].filter((task) => !isOfFramework(task) && !isStandalone(task)),
    ...(await launchedTasks(client)),
    // Bypass the cache for standalone tasks (those that belong to no job). The cache may not yet show that a
    // queue has admitted some of them.
    ...(await client.list(Task, { labelSelector: `${queueLabel},${standaloneLabel}` })).items,
  ];
  const everyQueue = decideQueues({ ...facts, queues, jobs: items, tasks });
  departed.remember(everyQueue);
  const decisions = everyQueue.filter(needsWrite);
  // When one queue preempts tasks in another, both queues are written. Write the victim's queue first, and
  // then the queue that is promised the freed capacity. If a write fails in between, the capacity is then not
  // assigned to both.
  decisions.sort((left, right) => newlyReserved(left.admissions) - newlyReserved(right.admissions));
  const tree = new QueueTree(queues);
  const records = new Map(everyQueue.map(({ queue, status }) => [queue, { ...queue, status }]));
  for (const decision of decisions) {
    await write(decision, {
      client,
      records,
      lineage: tree.lineageOf(decision.queue).slice(0, maxQueueDepth),
    });
    recordProblems(decision, events);
    const message = `Task deleted to free capacity: queue ${decision.queue.metadata.name} is over its spec.limit, must return capacity that it borrowed beyond spec.guaranteed, or needs the capacity for higher-priority jobs`;
    const problems = new Map(decision.unschedulable.map(({ task, problem }) => [task, problem]));
    for (const task of decision.preempted) {
      const problem = problems.get(task);
      const cause = problem && `Task deleted because other work needs its capacity, and ${problem}`;
      events.record(task, { type: 'Warning', reason: 'Preempted', message: cause ?? message });
    }
  }
  return result;
}

/** The cached versions of standalone tasks for which a NoNodeFits event has already been recorded. */
const reported = new WeakSet<Task>();

/** Records an event for each unschedulable standalone task. Unlike a job, it has no status field for the reason. */
function reportUnschedulable(decisions: readonly QueueDecision[], events: Context['events']): void {
  for (const { queue, unschedulable, released } of decisions)
    for (const { task, problem } of unschedulable) {
      if (!waitsForQueue(task) || released.includes(task) || reported.has(task)) continue;
      reported.add(task);
      const message = `Queue ${queue.metadata.name} gives the task only idle capacity, because ${problem}`;
      events.record(task, { type: 'Warning', reason: 'NoNodeFits', message });
    }
}

function recordProblems({ queue, status }: QueueDecision, events: Context['events']): void {
  for (const { type, status: state, reason = '', message = '' } of status.conditions ?? [])
    if (state === 'False' && conditionOf(queue.status.conditions, type)?.reason !== reason)
      events.record(queue, { type: 'Warning', reason, message });
}

/**
 * Lists the tasks that Mesos frameworks have launched. Reads from the API server, because the cache may be
 * missing recent tasks that already count against a queue.
 */
async function launchedTasks(client: Client): Promise<Task[]> {
  const frameworks = await client.list(Framework, { limit: 1 });
  if (frameworks.items.length === 0) return [];
  return (await client.list(Task, { labelSelector: `${queueLabel},${frameworkLabel}` })).items.filter(
    isOfFramework,
  );
}

type Admission = QueueDecision['admissions'][number];

function needsWrite(decision: QueueDecision): boolean {
  const { queue, status, admissions, released, preempted } = decision;
  if (released.length + preempted.length > 0) return true;
  return admissions.some(isChange) || !isDeepStrictEqual(status, queue.status) || isOver(decision);
}

/**
 * Returns whether the job's `status.admission` has changed and has to be written.
 *
 * If the field is unset, it is written for any unfinished job that asks for at least one task, even if the
 * queue admits none. While the field is missing, the job's Admitted condition tells users to check that the
 * queue exists.
 */
function isChange({ job, admission }: Admission): boolean {
  const { admission: before } = job.status;
  return before
    ? !isDeepStrictEqual(admission, before)
    : !isFinished(job) && concurrencyIgnoringQueue(job) > 0;
}

/** Returns whether a queue that is being deleted has no tasks left, so that its finalizer can be removed. */
function isOver({ queue: { metadata }, status }: QueueDecision): boolean {
  const isHeld = metadata.finalizers?.includes(queueFinalizer) === true;
  const { used } = totalUsage(status);
  return metadata.deletionTimestamp !== undefined && isHeld && Object.keys(used).length === 0;
}

function newlyReserved(admissions: readonly Admission[]): number {
  return admissions.reduce(
    (sum, { job, admission }) => sum + (admission.reserved ?? 0) - (job.status.admission?.reserved ?? 0),
    0,
  );
}

interface WriteContext {
  client: Client;
  /** The queue and its ancestors. */
  lineage: readonly Queue[];
  /** Maps each queue as it was read to its new status and its latest resourceVersion. */
  records: Map<Queue, Queue>;
}

/**
 * Writes a queue's admission decisions. Each transaction also increments a counter in the status of the queue
 * and its ancestors, which changes their resourceVersions. This guards against two writers that decide from the
 * same version of a queue: the second write fails with a conflict.
 */
async function write(decision: QueueDecision, { client, lineage, records }: WriteContext): Promise<void> {
  const { queue, admissions, released, preempted } = decision;
  const ofJobs = admissions
    .filter(isChange)
    .sort((left, right) => newlyReserved([left]) - newlyReserved([right]));
  const changes = [...preempted.map(deletionOf), ...ofJobs.map(patchOf), ...released.map(releaseOf)];
  const perWrite = writesPerTransaction - lineage.length;
  for (let from = 0; from === 0 || from < changes.length; from += perWrite) {
    const turns = lineage.map((level) => nextTurnOf(records.get(level)!));
    const written = await client.transact([...turns, ...changes.slice(from, from + perWrite)]);
    for (const [at, level] of lineage.entries()) records.set(level, written[at] as Queue);
  }
  if (isOver(decision)) await client.update(Queue, withoutFinalizer(records.get(queue)!, queueFinalizer));
}

function nextTurnOf(queue: Queue): Write {
  return statusWrite(Queue, queue, { ...queue.status, turn: (queue.status.turn ?? 0) + 1 });
}

function patchOf({ job: { metadata, spec }, admission }: Admission): Write {
  return {
    verb: 'patch',
    resource: Job as Resource<KubeObject>,
    key: metadata,
    patch: {
      type: 'json',
      body: [
        // Fail the patch if the job was recreated under the same name or moved to another queue.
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

/** The deletion fails if the task has changed: it may have succeeded, and its job would then run it again. */
function deletionOf({ metadata }: Task): Write {
  const options = {
    preconditions: { resourceVersion: metadata.resourceVersion ?? '' },
    cause: 'Preempted',
  } as const;
  return { verb: 'delete', resource: Task as Resource<KubeObject>, key: metadata, options };
}
