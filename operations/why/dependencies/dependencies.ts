/**
 * Walks a program's dependencies, and decides whether a broken one explains its failure. Settings often hold
 * addresses that the program never uses, so only its log makes that certain. Pure functions.
 */
import { isKind } from '../../../api/kinds/health/related.ts';
import { ownAddresses } from '../../../api/kinds/networking/policies/peer-groups.ts';
import { type Job, Service, type Task } from '../../../api/kinds/resources.ts';
import { requestFailureOf } from '../../../api/kinds/services/request-failure.ts';
import { isProblem } from '../../../api/meta/health.ts';
import type { Finding } from '../causes/finding.ts';
import { examineTask, otherVersionServes, programFailures } from '../causes/tasks.ts';
import { errorsIn, isLookupError, isNetworkError, mentions, sharePhrase } from '../log-errors.ts';
import type { ObjectGraph } from '../object-graph.ts';
import { clientText, type Fault, faultOf } from './connection-checks.ts';
import { backendsOf, type Connection, connectionsOf, jobOf, serversOf, targetText } from './connections.ts';

export interface Dependency extends Connection {
  fault: Fault | undefined;
  /** The connections that lead from the program to `from`. Empty for a direct dependency. */
  via: Connection[];
}

/** Bounds the work for each failing job. */
const maxDependencies = 32;
const maxServerLogs = 4;
/** A client can notice an outage this long before the cluster does, as when a node is lost. */
const detectionMs = 120_000;

/** Returns the direct and indirect dependencies, the nearest first. The walk ends at those that have a fault. */
export function dependenciesOf(task: Task, errors: readonly string[], graph: ObjectGraph): Dependency[] {
  const found: Dependency[] = [];
  const visited = new Set([jobOf(task, graph)]);
  const add = (connections: Connection[], via: Connection[]): void => {
    for (const each of connections.slice(0, maxDependencies - found.length))
      found.push({ ...each, via, fault: faultOf(each, graph) });
  };
  add(connectionsOf(task, errors, graph), []);
  for (const dependency of found)
    for (const target of dependency.fault ? [] : serversOf(dependency, graph)) {
      if (visited.has(target) || visited.size > maxDependencies) continue;
      visited.add(target);
      const isNew = (next: Connection): boolean =>
        !serversOf(next, graph).some((job) => job === jobOf(task, graph)) &&
        !found.some(
          ({ host, target: known, via }) =>
            (known ?? host) === (next.target ?? next.host) &&
            (via.length === 0 || target.spec.type === 'Batch'),
        );
      const from = backendsOf({ target }, graph)[0] ?? target;
      add(connectionsOf(from, [], graph).filter(isNew), [...dependency.via, dependency]);
    }
  return found;
}

/** Returns whether an error has the name, the address or the distinctive port of the connection's other end. */
export function isNamedIn(error: string, connection: Connection, graph: ObjectGraph): boolean {
  const { host, port = 0, target, missing } = connection;
  const clusterIP = target && isKind(target, Service) ? target.spec.clusterIP : undefined;
  return [
    host,
    target?.metadata.name ?? missing?.name,
    clusterIP === 'None' ? undefined : clusterIP,
    port > 1024 && isNetworkError(error) ? `${port}` : undefined,
    ...backendsOf(connection, graph).slice(0, maxDependencies).flatMap(ownAddresses),
  ].some((term) => term && mentions(error, term));
}

/** Returns the task at the other end if it logs the same error as its client. */
function echoingServer(error: string, connection: Connection, graph: ObjectGraph): Task | undefined {
  const [server] = backendsOf(connection, graph);
  return server && errorsIn(graph.logOf(server)).some((own) => sharePhrase(error, own)) ? server : undefined;
}

/** Returns the dependency that the program's last error is about, and its task if that logs the same error. */
export function implicatedBy(
  [error]: readonly string[],
  dependencies: readonly Dependency[],
  graph: ObjectGraph,
): (Dependency & { echo?: Task | undefined }) | undefined {
  if (error === undefined) return undefined;
  return (
    dependencies
      .filter(({ target }) => target)
      .slice(0, maxServerLogs)
      .map((each) => ({ ...each, echo: echoingServer(error, each, graph) }))
      .find(({ echo }) => echo) ?? dependencies.find((each) => isNamedIn(error, each, graph))
  );
}

/** Returns a finding if the task is in a state that a dependency can cause, and one of them explains it. */
export function examineAsClient(task: Task, graph: ObjectGraph): Finding | undefined {
  const { state, reason = '' } = graph.health(task) ?? {};
  if (state === 'Healthy') return examineHealthyTask(task, graph);
  return [...programFailures, 'Starting'].includes(reason) ? examineDependencies(task, graph) : undefined;
}

/** Returns a finding if a broken dependency explains why the task's program fails. */
export function examineDependencies(task: Task, graph: ObjectGraph): Finding | undefined {
  const errors = errorsIn(graph.logOf(task));
  const all = dependenciesOf(task, errors, graph);
  // A server that still has ready tasks does not explain an error such as a wrong password.
  const broken = all.filter(
    ({ fault }) =>
      fault &&
      (fault.type !== 'Impaired' || isNetworkError(errors[0] ?? '') || requestFailureOf(fault.next!)),
  );
  if (broken.length === 0) return undefined;
  const implicated = implicatedBy(errors, all, graph);
  const isImplicated = ({ target, host }: Connection): boolean =>
    implicated !== undefined && (target ?? host) === (implicated.target ?? implicated.host);
  const named =
    broken.find(isImplicated) ?? broken.find((each) => errors.some((error) => isNamedIn(error, each, graph)));
  if (named) return findingFor(task, named, graph);
  const { cause, next } = examineTask(task, graph);
  if (cause?.fix || next || graph.health(task)?.state === 'Failed') return undefined;
  const likely = (['Down', 'Unreachable', 'Impaired'] as const)
    .flatMap((type) => broken.filter(({ fault }) => fault?.type === type))
    .filter(({ via }) => !implicated || via.some(isImplicated))
    .find((each) => isPlausible({ task, errors }, each, graph));
  return likely && { ...findingFor(task, likely, graph), isSuspected: true };
}

/** Returns a warning for a task that passes its checks, although its log complains of a broken dependency. */
function examineHealthyTask(task: Task, graph: ObjectGraph): Finding | undefined {
  const isLogged = (each: Dependency): boolean =>
    errorsIn(graph.logOf(task)).some((error) => isNamedIn(error, each, graph));
  const named = dependenciesOf(task, [], graph).find((each) => each.fault && isLogged(each));
  return named && findingFor(task, named, graph);
}

/** Judges a broken dependency that the log does not name. */
function isPlausible(
  { task, errors }: { task: Task; errors: readonly string[] },
  dependency: Dependency,
  graph: ObjectGraph,
): boolean {
  const { fault, basis, missing, target, via } = dependency;
  const job = jobOf(task, graph);
  const servers = serversOf(dependency, graph);
  const isDeclared = servers.some(({ metadata }) =>
    job?.spec.after?.some((entry) => entry.job === metadata.name),
  );
  // Jobs that share their settings seem to need each other, and a database must not blame its client.
  const isMutual = servers.some(
    (server) =>
      programFailures.includes(graph.health(server)?.reason ?? '') &&
      connectionsOf(server, [], graph).some((back) => job && serversOf(back, graph).includes(job)),
  );
  if (isMutual && !isDeclared) return false;
  const [error = ''] = errors;
  if (missing ? isLookupError(error) : isNetworkError(error)) return true;
  if (fault?.type === 'Down' && via.some((each) => isNamedIn(error, each, graph))) return true;
  const sinceMs = (object: Job | Service | Task | undefined): number =>
    Date.parse((object && graph.health(object)?.since) ?? '');
  if (otherVersionServes(task, graph) || sinceMs(job ?? task) + detectionMs < sinceMs(target)) return false;
  if (fault?.type === 'Down') return errors.length === 0 || isDeclared || basis === 'observed';
  const hasFailed = isProblem(graph.health(job ?? task));
  return (
    fault?.type === 'Unreachable' &&
    hasFailed &&
    errors.length === 0 &&
    (!missing || (basis === 'observed' && missing.namespace === task.metadata.namespace))
  );
}

function findingFor(task: Task, dependency: Dependency, graph: ObjectGraph): Finding {
  const { cause, next, summary } = dependency.fault!;
  const client = clientText({ from: task }, graph);
  const pathText = (path: readonly Connection[]): string =>
    `${client} depends on ${path.map(targetText).join(', which depends on ')}`;
  const { via } = dependency;
  return {
    program: task,
    cause: cause && via.length > 0 ? { ...cause, message: `${pathText(via)}: ${cause.message}` } : cause,
    next,
    context: `${pathText([...via, dependency])}, which ${summary}`,
  };
}
