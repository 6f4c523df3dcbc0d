/** Plans the probes for each link of the path: a client, and the name, Service and endpoints that it uses. Pure functions. */
import { ingressBackends, routeBackends } from '../../../api/kinds/health/backends.ts';
import { isKind } from '../../../api/kinds/health/related.ts';
import { interpretIngress } from '../../../api/kinds/networking/ingress-settings.ts';
import { ownAddresses } from '../../../api/kinds/networking/policies/peer-groups.ts';
import { EndpointSlice, HTTPRoute, Ingress, Job, Service, Task } from '../../../api/kinds/resources.ts';
import { serviceNameLabel, wokenJobs } from '../../../api/kinds/services/service-labels.ts';
import { clusterNamesOf } from '../../../api/kinds/tasks/setting-addresses.ts';
import { taskAddress, taskAddresses } from '../../../api/kinds/tasks/task-address.ts';
import { isServing } from '../../../api/kinds/tasks/task-phase.ts';
import type { KubeObject } from '../../../api/meta/object-meta.ts';
import { type NetworkProbe, probeLimits } from '../../../api/meta/streams/network-probes.ts';
import { familyOf } from '../../../lib/ip-address.ts';
import { newestFirst } from '../causes/finding.ts';
import { workloadOf } from '../causes/remedies.ts';
import { isDirect, portsAt } from '../dependencies/connection-checks.ts';
import { backendsOf, type Connection, connectionsOf, jobOf } from '../dependencies/connections.ts';
import { isNamedIn } from '../dependencies/dependencies.ts';
import { errorsIn } from '../log-errors.ts';
import type { Subject } from '../methods/method.ts';
import { maxCandidates, type ObjectGraph } from '../object-graph.ts';
import type { Check } from './prober.ts';
import { healthCheckOf, type Speech, speechOf } from './protocols.ts';

export interface Endpoint {
  address: string;
  port: number;
  /** Unset for an address that someone has written into an EndpointSlice. */
  task?: Task | undefined;
}

export interface EndpointChecks extends Endpoint {
  /** From the link's client. Unset if the link has none. */
  remote?: Check | undefined;
  /** From the endpoint's own task, which tells a broken server from a broken network. */
  local?: Check | undefined;
  /** From there too, for the path that the route serves, if that is not the path of the health check. */
  page?: Check | undefined;
  checks: Check[];
}

export interface Link {
  /** Unset if a Service is tested without a client. */
  client: Task | undefined;
  /** Unset if the client is a proxy, or if there is none. */
  connection?: Connection | undefined;
  target: Service | Job | undefined;
  /** The Ingress or route for which a proxy connects. */
  route?: KubeObject | undefined;
  speech: Speech;
  /** Connects as the client does: to the name, or to the Service's address. */
  named?: Check | undefined;
  endpoints: EndpointChecks[];
  /** Set if the client is not on the path, but shares a server with it, as the consumer of a queue does. */
  isNeighbor?: boolean;
}

const maxEndpoints = 4;
const maxConnections = 8;
const maxBackends = 3;
const maxCallers = 2;

export function linksOf(subject: Subject, proxies: readonly Task[], graph: ObjectGraph): Link[] {
  const { object, tasks, servers } = subject;
  // The log of each job's first task has been read already. Another's might be on a node that does not respond.
  const errorsOf = (task: Task): string[] => {
    const first = tasks.find((each) => (jobOf(each, graph) ?? each) === (jobOf(task, graph) ?? task));
    return first ? errorsIn(graph.logOf(first)) : [];
  };
  const outgoing = (client: Task, isWanted = (_: Connection): boolean => true): Link[] =>
    connectionsOf(client, errorsOf(client), graph)
      .filter(isWanted)
      .slice(0, maxConnections)
      .flatMap((connection) => clientLink(client, connection, { errors: errorsOf(client), graph }) ?? []);
  const incoming = isKind(object, Service)
    ? callersOf(object, graph)
        .slice(0, maxCallers)
        .flatMap((client) => outgoing(client, ({ target }) => target?.metadata.uid === object.metadata.uid))
    : [];
  const own = [...tasks, ...servers];
  const jobs = new Set(own.map((task) => jobOf(task, graph)));
  const neighbors = subject.dependencies
    .flatMap(({ target }) =>
      target && isKind(target, Service) && target.metadata.namespace === object.metadata.namespace
        ? callersOf(target, graph)
        : [],
    )
    .filter((task) => !jobs.has(jobOf(task, graph)) && jobs.add(jobOf(task, graph)))
    .slice(0, maxCallers);
  return [
    ...backendLinks(object, proxies, graph),
    ...(isKind(object, Service) && incoming.length === 0 ? serviceLinks(object, graph) : incoming),
    ...own.flatMap((client) => outgoing(client)),
    ...neighbors.flatMap((client) => outgoing(client).map((link) => ({ ...link, isNeighbor: true }))),
  ];
}

function callersOf(service: Service, graph: ObjectGraph): Task[] {
  const { namespace, name } = service.metadata;
  return graph
    .list(Task, service)
    .filter(
      ({ status }) =>
        status.phase === 'Running' &&
        status.connectedServices?.some((each) => each.name === name && each.namespace === namespace),
    );
}

/** A connection to such a Service would start its job, or keep it from stopping. */
export const wakesJobs = (target: Service | Job | undefined): boolean =>
  target !== undefined && isKind(target, Service) && wokenJobs(target.metadata).length > 0;

function clientLink(
  client: Task,
  given: Connection,
  { errors, graph }: { errors: readonly string[]; graph: ObjectGraph },
): Link | undefined {
  const { host, target, basis } = given;
  if (host === undefined || (target && isKind(target, Job) && target.spec.type === 'Batch')) return undefined;
  const service = target && isKind(target, Service) ? target : undefined;
  const ports = service?.spec.ports ?? [];
  const connection = { ...given, port: given.port ?? (ports.length === 1 ? ports[0]?.port : undefined) };
  const isTcp =
    !ports.some(({ port }) => port === connection.port) || tcpPorts(service).includes(connection.port!);
  const port = isTcp ? connection.port : undefined;
  const endpoints = port === undefined ? [] : endpointsOf(connection, client, graph);
  const speech = speechOf(connection, endpoints[0], graph);
  const request = requestFor(speech, endpoints);
  // A Service that the user cannot read may wake a job. That is harmless only if the client is calling it anyway.
  const isUnread =
    !target && isClusterName(host, client) && !errors.some((each) => isNamedIn(each, connection, graph));
  const connects = port !== undefined && !wakesJobs(target) && !isUnread;
  // How a program has found the address of an observed connection is not known.
  const named = basis === 'observed' && service && !isDirect(service) ? service.spec.clusterIP! : host;
  const attempts = endpoints.length > 0 ? Math.min(2, attemptsFor(speech)) : attemptsFor(speech);
  const serverName = familyOf(host) ? undefined : host;
  return {
    client,
    connection,
    target,
    speech,
    named: { from: client, probe: connects ? { host: named, port, ...request, attempts } : { host: named } },
    endpoints: endpoints.map((each) =>
      checksOf(each, client, { request: { ...request, serverName }, speech }),
    ),
  };
}

const tcpPorts = (service: Service | undefined): number[] =>
  (service?.spec.ports ?? []).filter(({ protocol }) => protocol === 'TCP').map(({ port }) => port);

function isClusterName(host: string, { metadata: { namespace = '' } }: Task): boolean {
  return /\.svc(\.|$)/.test(host) && clusterNamesOf(host, namespace)[0]?.namespace !== namespace;
}

/** A server logs each MySQL login that fails, and may log a connection that says nothing, so those get only one. */
function attemptsFor({ protocol }: Speech): number {
  return protocol === 'tcp' || protocol === 'mysql' ? 1 : probeLimits.attempts;
}

type Request = Omit<NetworkProbe, 'host' | 'port'>;

/** All endpoints get the same request, so that their responses can be compared. The oldest sets the standard. */
function requestFor({ protocol, user, database }: Speech, [oldest]: readonly Endpoint[]): Request {
  const isHttp = protocol === 'http' || protocol === 'https';
  const path = isHttp ? (oldest?.task && healthCheckOf(oldest.task, oldest.port)?.path) || '/' : undefined;
  return { protocol, path, user, database };
}

function checksOf(
  endpoint: Endpoint,
  client: Task | undefined,
  { request, speech, page }: { request: Request; speech: Speech; page?: string | undefined },
): EndpointChecks {
  const { address: host, port, task } = endpoint;
  const remote = client && { from: client, probe: { host, port, ...request, attempts: attemptsFor(speech) } };
  // A client of another namespace must not choose what is sent from inside the server's task, past its policies.
  const isForeign = client !== undefined && !page && client.metadata.namespace !== task?.metadata.namespace;
  const local = task && !isForeign ? { from: task, probe: { host, port, ...request } } : undefined;
  const other =
    local && page && page !== request.path ? { ...local, probe: { ...local.probe, path: page } } : undefined;
  return { ...endpoint, remote, local, page: other, checks: [remote, local, other].filter((each) => !!each) };
}

/** Returns a few ready endpoints, with at least one of each workload, and the oldest workload's first. */
function endpointsOf(
  connection: Pick<Connection, 'target' | 'port' | 'host'>,
  client: Task | undefined,
  graph: ObjectGraph,
): Endpoint[] {
  const { target, port, host = '' } = connection;
  if (!target) return [];
  const family = familyOf((client && taskAddress(client)) ?? '');
  const backends = backendsOf(connection, graph).slice(0, maxCandidates);
  // An address, or a name such as db-0.db, stands for one task of a headless Service.
  const single = backends.filter(
    (task) =>
      taskAddresses(task).includes(host) || (isDirect(target) && host.startsWith(`${task.spec.hostname}.`)),
  );
  const ofTasks = (single.length > 0 ? single : backends).filter(isServing).flatMap((task): Endpoint[] => {
    const [address, own] = [taskAddress(task, family) ?? taskAddress(task), portsAt(connection, task)[0]];
    return address && own ? [{ address, port: own, task }] : [];
  });
  const workloads = [...Map.groupBy(ofTasks, ({ task }) => workloadOf(task!, graph))]
    .sort(([left], [right]) => newestFirst(right, left))
    .flatMap(([, own]) => own.map((endpoint, rank) => ({ endpoint, rank })))
    .sort((left, right) => left.rank - right.rank)
    .map(({ endpoint }) => endpoint);
  const written = isKind(target, Service) ? writtenEndpoints(target, port, graph) : [];
  return [...workloads.slice(0, maxEndpoints - Math.min(1, written.length)), ...written].slice(
    0,
    maxEndpoints,
  );
}

function writtenEndpoints(service: Service, port: number | undefined, graph: ObjectGraph): Endpoint[] {
  const { name = '' } = service.spec.ports?.find((each) => each.port === port) ?? {};
  return graph
    .list(EndpointSlice, service)
    .filter(({ metadata }) => metadata.labels?.[serviceNameLabel] === service.metadata.name)
    .flatMap(({ ports, endpoints }) => {
      const own = ports.find((each) => (each.name ?? '') === name)?.port;
      return endpoints
        .filter(({ targetRef, conditions }) => !targetRef && conditions?.ready !== false)
        .flatMap(({ addresses: [address = ''] }) =>
          own && familyOf(address) ? [{ address, port: own }] : [],
        );
    });
}

function serviceLinks(target: Service, graph: ObjectGraph): Link[] {
  return tcpPorts(target)
    .slice(0, maxBackends)
    .flatMap((port) => {
      const endpoints = endpointsOf({ target, port }, undefined, graph);
      const from = endpoints[0]?.task;
      if (!from) return [];
      const speech = speechOf({ from, target, port, basis: 'observed' }, endpoints[0], graph);
      const request = { ...requestFor(speech, endpoints), user: undefined };
      return {
        client: undefined,
        target,
        speech,
        endpoints: endpoints.map((each) => checksOf(each, undefined, { request, speech })),
      };
    });
}

/** Returns the host and the path with which an Ingress reaches a backend. `pointer` is that of the backend. */
export function placeOf(
  route: KubeObject,
  pointer: string,
): { host: string | undefined; path: string; isPrefix: boolean } {
  const [, rule, at] = /^\/spec\/rules\/(\d+)\/http\/paths\/(\d+)/.exec(pointer) ?? [];
  const { host, http } = (isKind(route, Ingress) && route.spec?.rules?.[Number(rule)]) || {};
  const { path = '/', pathType } = http?.paths[Number(at)] ?? {};
  // This cuts a regular expression down to the text with which it begins.
  const plain = /^\/[\w./~-]{0,200}/.exec(path)?.[0] ?? '/';
  return { host: host?.replace('*', 'gantry-probe'), path: plain, isPrefix: pathType !== 'Exact' };
}

function backendLinks(route: KubeObject, proxies: readonly Task[], graph: ObjectGraph): Link[] {
  const all = isKind(route, Ingress)
    ? ingressBackends(route)
    : isKind(route, HTTPRoute)
      ? routeBackends(route)
      : [];
  const backends = [...Map.groupBy(all, ({ name, port }) => `${name} ${port}`).values()].slice(
    0,
    maxBackends,
  );
  return backends.flatMap(([backend]) => {
    const target = graph.get(Service, route, backend!.name);
    const own = target?.spec.ports?.find(
      ({ port, name }) => port === backend!.port || name === backend!.port,
    );
    if (!target || !own) return [];
    const endpoints = endpointsOf({ target, port: own.port }, undefined, graph).filter(({ task }) => task);
    const { backendProtocol, upstreamHost } = isKind(route, Ingress) ? interpretIngress(route).settings : {};
    const wanted = (backendProtocol ?? own.appProtocol ?? 'http').toLowerCase();
    const protocol = /https$/.test(wanted) ? 'https' : /grpc|h2c/.test(wanted) ? 'tcp' : 'http';
    const speech: Speech = { protocol, isGuessed: false };
    const { host, path: page } = placeOf(route, backend!.path);
    const request = {
      ...requestFor(speech, endpoints),
      serverName: upstreamHost?.replace(/:\d+$/, '') ?? host,
    };
    // The proxy has the node's network, so a tenant's spec must not direct it to anything but the tenant's own port.
    const isOwnPort = ({ task, port }: Endpoint): boolean =>
      ownAddresses(task!).length > 0 ||
      Boolean(task!.status.listeningPorts?.some((each) => each.port === port));
    return [undefined, ...proxies].map((client) => ({
      client,
      target,
      route,
      speech,
      endpoints: endpoints
        .filter((each) => !client || isOwnPort(each))
        .map((each) => checksOf(each, client, { request, speech, page })),
    }));
  });
}
