/**
 * The endpoints controllers maintain the EndpointSlices of Services and jobs, as computed by
 * `decideEndpoints`. Service slices work as in Kubernetes. Job slices provide the DNS names of individual
 * tasks.
 */
import { isMarkedLeaving } from '../../../api/kinds/disruptions/surge-replacement.ts';
import { jobNameLabel } from '../../../api/kinds/jobs/job-labels.ts';
import { isFinished } from '../../../api/kinds/jobs/job-state.ts';
import { EndpointSlice, Endpoints, Job, Service, Task } from '../../../api/kinds/resources.ts';
import type { EndpointPort } from '../../../api/kinds/services/endpoint-slice.ts';
import {
  endpointsManager,
  isUserManaged,
  managedByLabel,
  serviceNameLabel,
} from '../../../api/kinds/services/service-labels.ts';
import { taskAddresses } from '../../../api/kinds/tasks/task-address.ts';
import { taskHostPorts } from '../../../api/kinds/tasks/task-request.ts';
import { isConditionTrue } from '../../../api/meta/conditions.ts';
import { controllerOf, keyOf } from '../../../api/meta/object-meta.ts';
import {
  type Caches,
  controller,
  generationChanged,
  type Predicate,
  type ReconcileContext,
} from '../../../client/controller.ts';
import { sameJson } from '../../../lib/json.ts';
import {
  labelIndex,
  labelKeysOf,
  possiblySelected,
  possiblySelecting,
  selectorIndex,
  selectorKeysOf,
} from '../../toolkit/label-index.ts';
import { decideEndpoints } from './decide.ts';
import {
  desiredEndpointGroups,
  desiredJobEndpointGroups,
  isMember,
  manualEndpointGroups,
  memberEndpointGroups,
} from './desired-endpoints.ts';
import { isForeignPort, sharedNodeOf } from './foreign-ports.ts';
import { writeSlices } from './slice-writes.ts';
import { whenTrafficLimitChanges, withTrafficShares } from './traffic-shares.ts';

const whenEndpointFieldsChange: Predicate<Task> = (change) =>
  change.type !== 'updated' || !sameJson(endpointFields(change.old), endpointFields(change.object));

/** How long to batch changes. A reconcile reads all tasks of the Service or job, and many may change at once. */
const gatherMs = 50;
const bySharedNode = 'node whose network it uses';
const byPrefix = 'name prefix';
const concurrency = 16;

export const endpointsController = controller(Service)
  .owns(EndpointSlice)
  .watches(Task, affectedServices, whenEndpointFieldsChange)
  .watches(Job, servicesOfJob, whenTrafficLimitChanges)
  .index(Task, bySharedNode, sharedNodeOf)
  .index(Task, labelIndex, labelKeysOf)
  .index(Service, selectorIndex, (service) => selectorKeysOf(service, service.spec.selector))
  .index(EndpointSlice, byPrefix, prefixesOf)
  .watches(
    Endpoints,
    (endpoints) => [keyOf(endpoints)],
    ({ object }) => isUserManaged(object.metadata),
  )
  .options({ name: 'endpoints', gatherMs, concurrency })
  .reconcile(reconcileService);

export const jobEndpointsController = controller(Job)
  .when(
    (change) =>
      generationChanged(change) ||
      change.object.spec.distributed !== undefined ||
      whenTrafficLimitChanges(change),
  )
  .owns(EndpointSlice)
  .watches(Task, jobWithTaskNames, whenEndpointFieldsChange)
  .index(EndpointSlice, byPrefix, prefixesOf)
  .options({ name: 'job-endpoints', gatherMs, concurrency })
  .reconcile(reconcileJob);

/** Indexes a slice by the prefix of its name, and by the name prefix of the Service or job in its labels. */
function prefixesOf({ metadata: { namespace, name, labels = {} } }: EndpointSlice): string[] {
  const job = labels[jobNameLabel];
  return [/^(.+)-[\da-f]{8}-\d+$/.exec(name)?.[1], labels[serviceNameLabel], job && `${job}.tasks`]
    .filter((prefix) => prefix !== undefined)
    .map((prefix) => `${namespace}/${prefix}`);
}

function jobWithTaskNames(task: Task, { cache }: Caches): string[] {
  const job = cache(Job).get(`${task.metadata.namespace}/${controllerOf(task)?.name}`);
  return job && hasTaskNames(job) ? [keyOf(job)] : [];
}

/**
 * Returns the Services whose endpoints may change when this task changes. The result includes the Services
 * that select the task.
 *
 * If the task has host ports, the result also includes Services in other namespaces that select a task on the
 * same node. Such a Service could target this task's host ports, because host ports belong to the node.
 */
function affectedServices(task: Task, caches: Caches): string[] {
  const neighbours = taskHostPorts(task.spec).length > 0 ? neighboursOf(task, caches) : [];
  const others = neighbours.filter(({ metadata }) => metadata.namespace !== task.metadata.namespace);
  return [task, ...others].flatMap((one) => servicesOf(one, caches));
}

function neighboursOf({ spec }: Task, caches: Caches): readonly Task[] {
  return caches.cache(Task).by(bySharedNode, spec.nodeName ?? '');
}

function servicesOf(task: Task, caches: Caches): string[] {
  const services = possiblySelecting(caches.cache(Service), task);
  return services.filter((service) => isMember(service, task)).map(keyOf);
}

function servicesOfJob(job: Job, caches: Caches): string[] {
  return [
    ...new Set(
      caches
        .cache(Task)
        .ownedBy(job)
        .flatMap((task) => servicesOf(task, caches)),
    ),
  ];
}

/** Returns the task fields that affect endpoints. Changes to other fields do not trigger a reconcile. */
function endpointFields(task: Task): unknown {
  const { metadata, spec, status } = task;
  const isReady = isConditionTrue(status.conditions, 'Ready');
  return [
    metadata.labels,
    metadata.deletionTimestamp,
    spec.nodeName,
    status.phase,
    taskAddresses(task),
    isReady,
    isMarkedLeaving(task),
  ];
}

type Context = Pick<ReconcileContext, 'cache' | 'client' | 'events'>;

async function reconcileService(service: Service, { cache, client, events }: Context): Promise<undefined> {
  const { name, namespace, uid = '', deletionTimestamp } = service.metadata;
  if (deletionTimestamp !== undefined) return;
  const labels = { [serviceNameLabel]: name, [managedByLabel]: endpointsManager };
  const written = cache(Endpoints).get(keyOf(service));
  const { selector = {} } = service.spec;
  const hasSelector = Object.keys(selector).length > 0;
  const tasks = hasSelector ? possiblySelected(cache(Task), namespace, selector) : [];
  const isLeft = !hasSelector && written && isUserManaged(written.metadata);
  let problem: string | undefined;
  const mayPublish = (task: Task, port: EndpointPort): boolean => {
    if (!isForeignPort(task, port, () => neighboursOf(task, { cache }))) return true;
    problem ??= `port ${port.port}/${port.protocol} of task ${task.metadata.name} is left out of the Service's endpoints: the task uses the host network of node ${task.spec.nodeName}, where that port belongs to a task in another namespace. Declare the port in the container, so that the task is scheduled to a node where the port is free, or set hostNetwork: false`;
    return false;
  };
  const desired = isLeft ? manualEndpointGroups(written) : desiredEndpointGroups(service, tasks, mayPublish);
  // Peers, such as database replicas, use such a Service to find each other, so a staged release must list them all.
  const listsPeers = service.spec.clusterIP === 'None' && service.spec.publishNotReadyAddresses;
  const groups = listsPeers ? desired : withTrafficShares(desired, tasks, { cache, service });
  if (problem !== undefined)
    events.record(service, { type: 'Warning', reason: 'ForeignPort', message: problem });
  const slices = cache(EndpointSlice).by(byPrefix, `${namespace}/${name}`);
  const actions = decideEndpoints({ uid, prefix: name, labels }, groups, slices);
  await writeSlices({ client, owner: service, labels }, actions);
}

/**
 * Returns whether the job's tasks get DNS names. Every node receives every change to a slice, and batch tasks
 * can start by the thousand. They therefore get names only if others may connect to them: if they form a gang,
 * declare a port or are members of a distributed job.
 */
function hasTaskNames(job: Job): boolean {
  const { type, gang, distributed, template } = job.spec;
  if (distributed) return !isFinished(job) || (job.status.terminating ?? 0) + (job.status.replicas ?? 0) > 0;
  const { containers, initContainers = [] } = template.spec;
  const hasPorts = [...containers, ...initContainers].some(({ ports = [] }) => ports.length > 0);
  return type !== 'Batch' || gang !== undefined || hasPorts;
}

async function reconcileJob(job: Job, { cache, client }: Context): Promise<undefined> {
  const { name, namespace, uid = '', deletionTimestamp } = job.metadata;
  if (deletionTimestamp !== undefined) return;
  const labels = { [jobNameLabel]: name, [managedByLabel]: endpointsManager };
  const tasks = hasTaskNames(job) ? cache(Task).ownedBy(job) : [];
  const own = tasks.filter((task) => controllerOf(task)?.uid === uid);
  const groups = job.spec.distributed
    ? memberEndpointGroups(own)
    : withTrafficShares(desiredJobEndpointGroups(own), own, { cache });
  const slices = cache(EndpointSlice).by(byPrefix, `${namespace}/${name}.tasks`);
  const actions = decideEndpoints({ uid, prefix: `${name}.tasks`, labels }, groups, slices);
  await writeSlices({ client, owner: job, labels }, actions);
}
