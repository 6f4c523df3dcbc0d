/** Finds what the methods measure: the tasks that do an object's work, and those that they depend on. Pure functions. */
import { memberHealths } from '../../../api/kinds/health/applications.ts';
import { ingressBackends, routeBackends } from '../../../api/kinds/health/backends.ts';
import { relatedKindsOf } from '../../../api/kinds/health/health.ts';
import { isKind } from '../../../api/kinds/health/related.ts';
import { traitsOf } from '../../../api/kinds/names.ts';
import {
  Application,
  type HTTPRoute,
  Ingress,
  Job,
  PersistentVolumeClaim,
  Service,
  Task,
} from '../../../api/kinds/resources.ts';
import { runKindOf } from '../../../api/kinds/resources-by-trait.ts';
import { isTerminal } from '../../../api/kinds/tasks/task-phase.ts';
import { isRoute } from '../../../api/kinds/traits.ts';
import { isProblem } from '../../../api/meta/health.ts';
import type { KubeObject } from '../../../api/meta/object-meta.ts';
import type { Trace } from '../causes/trace.ts';
import { backendsOf, jobOf } from '../dependencies/connections.ts';
import { dependenciesOf } from '../dependencies/dependencies.ts';
import { errorsIn } from '../log-errors.ts';
import type { ObjectGraph } from '../object-graph.ts';
import type { Subject } from './method.ts';

/** These bound the number of requests, so that the answer for a large workload is as fast as for a small one. */
const maxJobs = 6;
const maxReplicas = 4;

export function subjectOf({ chain, cause, clients }: Trace, graph: ObjectGraph): Subject {
  const object = chain[0]!;
  const traced = [...clients, ...chain.filter((each) => isKind(each, Task))];
  const own = tasksBehind(object, graph);
  const ownUids = new Set(own.map(({ metadata }) => metadata.uid));
  const isOwn = (task: Task): boolean => ownUids.has(task.metadata.uid);
  const jobs = sample(own.length > 0 ? [...traced.filter(isOwn), ...own] : traced, graph);
  const tasks = jobs.flat();
  // Wait for no further log, because the methods have not started yet.
  const errorsOf = (task: Task): string[] => (clients.includes(task) ? errorsIn(graph.logOf(task)) : []);
  const dependencies = jobs
    .flatMap(([task]) => dependenciesOf(task!, errorsOf(task!), graph))
    .sort((left, right) => left.via.length - right.via.length);
  const others = [...traced, ...dependencies.flatMap((each) => backendsOf(each, graph))];
  const servers = sample(own.length > 0 ? others.filter((task) => !isOwn(task)) : others, graph)
    .flat()
    .filter((task) => !tasks.includes(task));
  return { object, chain, cause, tasks, dependencies, servers };
}

/** Returns the Services to which an Ingress or a route sends requests. */
export function servicesBehind(object: KubeObject, graph: ObjectGraph): Service[] {
  const backends = isKind(object, Ingress)
    ? ingressBackends(object)
    : isRoute(traitsOf(object))
      ? routeBackends(object as HTTPRoute)
      : [];
  return [...new Set(backends.flatMap(({ name }) => graph.get(Service, object, name) ?? []))];
}

/** Returns what a request is addressed to on its way: the object, the Services behind it, and its dependencies. */
export function targetsOnPath({ object, dependencies }: Subject, graph: ObjectGraph): KubeObject[] {
  return [object, ...servicesBehind(object, graph), ...dependencies.flatMap(({ target }) => target ?? [])];
}

function tasksBehind(object: KubeObject, graph: ObjectGraph): readonly Task[] {
  if (object.metadata.namespace === undefined) return [];
  if (isKind(object, Task)) return [object];
  if (isKind(object, Job)) return graph.tasksOf(object);
  if (isKind(object, Service)) return backendsOf({ target: object }, graph);
  if (isKind(object, PersistentVolumeClaim)) return graph.related(Task).tasksThatMount(object);
  return partsOf(object, graph).flatMap((each) => tasksBehind(each, graph));
}

function partsOf(object: KubeObject, graph: ObjectGraph): readonly KubeObject[] {
  if (isKind(object, Application)) {
    graph.hasRead(...relatedKindsOf(object));
    return memberHealths(object, graph.healthInputs, (each) => graph.health(each))
      .flatMap((member) => member.object ?? [])
      .filter((member) => !isKind(member, Application));
  }
  if (traitsOf(object).workload) return graph.ownedBy(Job, object);
  const runKind = runKindOf(object);
  return runKind ? graph.ownedBy(runKind, object) : servicesBehind(object, graph);
}

/** Groups the tasks by job, and keeps a few of each. */
function sample(tasks: readonly Task[], graph: ObjectGraph): Task[][] {
  const byUid = Map.groupBy(tasks, ({ metadata }) => metadata.uid);
  const live = [...byUid.values()].map(([first]) => first!).filter(({ status }) => !isTerminal(status.phase));
  const isFailing = (task: Task): boolean => isProblem(graph.health(task));
  const failingFirst = [...live.filter(isFailing), ...live.filter((task) => !isFailing(task))];
  return [...Map.groupBy(failingFirst, (task) => jobOf(task, graph) ?? task).values()]
    .slice(0, maxJobs)
    .map((replicas) => replicas.slice(0, maxReplicas));
}
