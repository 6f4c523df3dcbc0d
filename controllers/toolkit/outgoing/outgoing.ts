/**
 * Resolves and authorizes outgoing connections to user-supplied addresses, such as the targets of webhooks
 * and probes. The control plane makes these connections. Users must not be able to use them to reach
 * addresses that only the control plane may reach (SSRF).
 */
import type { IncomingMessage } from 'node:http';
import { isIP, type LookupFunction } from 'node:net';
import { promisify } from 'node:util';
import { isolatedFromLabel } from '../../../api/kinds/applications/preview-isolation.ts';
import { selects } from '../../../api/kinds/networking/policies/isolation.ts';
import { ownAddresses } from '../../../api/kinds/networking/policies/peer-groups.ts';
import {
  EndpointSlice,
  Namespace,
  NetworkPolicy,
  Node,
  type Resource,
  Service,
  Task,
} from '../../../api/kinds/resources.ts';
import { serviceNameLabel } from '../../../api/kinds/services/service-labels.ts';
import { isServing } from '../../../api/kinds/tasks/task-phase.ts';
import { ApiError } from '../../../api/meta/api-error.ts';
import type { KubeObject } from '../../../api/meta/object-meta.ts';
import type { Caches } from '../../../client/controller.ts';
import { AddressGuard, type AddressGuardOptions } from '../../../lib/address-guard.ts';
import { messageOf } from '../../../lib/errors.ts';
import { unlessAborted } from '../../../lib/linked-abort.ts';
import { type OutboundRequest, sendOutbound } from '../../../lib/outbound/request.ts';
import { type Endpoint, endpointOf } from '../../../lib/outbound/route.ts';
import { type AddressAndPort, forwardingOf } from './service-endpoints.ts';
import { clusterIpOf, listensAt, serviceTarget, type Target } from './service-target.ts';

export interface Outgoing {
  /**
   * Resolves the destination of an outgoing connection. If the host is the name of a Service, returns one of
   * that Service's ready tasks. Returns undefined if the host should be used as is. Throws ApiError if the
   * destination is not allowed.
   */
  targetOf: (host: string, port: number) => Target | undefined;
  /**
   * Returns a DNS lookup function that prevents SSRF. It fails if a name resolves to a protected address,
   * such as a loopback, cloud metadata or node address. Use it for any destination other than a Service in
   * the cluster.
   *
   * `port` is the port that the caller will connect to. It matters because a node's address is allowed on
   * ports that the node's host-network tasks declare.
   */
  lookupFor: (port: number) => LookupFunction;
  /** Returns whether an address belongs to a node, an API server or a task. */
  isInCluster: (address: string) => boolean;
}

export interface OutgoingOptions extends Pick<AddressGuardOptions, 'allowed' | 'lookup'> {
  namespace: string;
  /** Whether this machine has a route to cluster IPs, but no route to tasks that have their own address. */
  useClusterIps?: boolean | undefined;
  /** The tasks of `namespace` to try first when resolving the name of a Service. */
  preferredTasks?: readonly Task[];
}

/** The kinds that a controller must cache to use `outgoing`. */
export const outgoingCachedKinds: readonly Resource<KubeObject>[] = [
  Node,
  EndpointSlice,
  Service,
  Task,
  NetworkPolicy,
  Namespace,
];

export function outgoing(
  { namespace, useClusterIps, preferredTasks = [], ...options }: OutgoingOptions,
  { cache }: Caches,
): Outgoing {
  const parent = cache(Namespace).get(namespace)?.metadata.labels?.[isolatedFromLabel];
  const closed = () => [
    ...policyProtectedAddresses(namespace, { cache }),
    ...(parent === undefined ? [] : cache(Task).list(parent).flatMap(ownAddresses)),
  ];
  const guardOf = (port: number): AddressGuard =>
    new AddressGuard({
      ...options,
      own: () => [...machineAddresses({ cache }), ...closed()],
      isOffered: (address) => isOffered({ address, port }, { cache, parent }),
      problemBehind: (address) => problemBehind({ address, port }),
    });
  /** Returns why a Service's address is refused. It forwards to any of its endpoints, so all must be allowed. */
  const problemBehind = (destination: AddressAndPort): string | undefined => {
    const nodeAddresses = machineAddresses({ cache });
    const { endpoints, isScaledToZero } = forwardingOf(destination, { cache, nodeAddresses });
    const subject = `${destination.address} leads to a Service`;
    if (isScaledToZero) return `${subject} that is scaled to zero, so its endpoints cannot be checked`;
    const own = endpoints.length === 0 ? [] : [...nodeAddresses, ...closed()];
    for (const { address, port } of endpoints) {
      const guard = new AddressGuard({
        ...options,
        own: () => own,
        isOffered: (plain) => isOffered({ address: plain, port }, { cache, parent }),
      });
      const problem = guard.problemOf(address);
      if (problem) return `${subject} whose endpoint ${problem}`;
    }
    return undefined;
  };
  const targetOf: Outgoing['targetOf'] = (host, port) => {
    const target = serviceTarget({ host, port }, { namespace, cache, preferredTasks });
    if (target && target.service.metadata.namespace === parent)
      throw new ApiError('Forbidden', `an isolated preview cannot connect to namespace ${parent}`);
    const guard = target?.isDeclared
      ? new AddressGuard({
          ...options,
          own: closed,
          problemBehind: (address) => problemBehind({ address, port: target.port }),
        })
      : guardOf(target?.port ?? port);
    const clusterIp = useClusterIps && target ? clusterIpOf(target) : undefined;
    try {
      guard.check(target?.address ?? host);
      if (clusterIp) guardOf(port).check(clusterIp);
    } catch (error) {
      throw new ApiError('Forbidden', messageOf(error));
    }
    return target && clusterIp ? { ...target, address: clusterIp, port } : target;
  };
  const isInCluster = (address: string): boolean =>
    machineAddresses({ cache }).includes(address) ||
    cache(Task)
      .list()
      .some((task) => ownAddresses(task).includes(address));
  return { targetOf, lookupFor: (port) => guardOf(port).lookup, isInCluster };
}

/**
 * Sends an HTTP request to a user-supplied URL, if its destination is allowed. Requests to nodes and tasks do
 * not use the machine's proxy.
 */
export async function sendGuarded(
  { targetOf, lookupFor, isInCluster }: Outgoing,
  url: URL,
  request: Omit<OutboundRequest, 'guard' | 'endpoint' | 'pool'>,
): Promise<IncomingMessage> {
  const { port } = endpointOf(url);
  const target = targetOf(url.hostname, port);
  return sendOutbound(url, {
    ...request,
    guard: { lookup: lookupFor(port), isInCluster },
    endpoint: target && { host: target.address, port: target.port },
  });
}

/** Returns an allowed IP address and its port, for a client that would otherwise resolve the name without the guard. */
export async function guardedEndpoint(
  { targetOf, lookupFor }: Outgoing,
  { host, port }: Endpoint,
  signal: AbortSignal,
): Promise<Endpoint> {
  const target = targetOf(host, port);
  if (target) return { host: target.address, port: target.port };
  if (isIP(host)) return { host, port };
  return { host: (await unlessAborted(promisify(lookupFor(port))(host, {}), signal)) as string, port };
}

/**
 * Returns the addresses of the tasks outside `namespace` that a NetworkPolicy of type Ingress protects. The
 * control plane refuses to connect to these addresses on behalf of `namespace`. Such a connection could
 * bypass the policy, because nodes may not enforce it on traffic from the control plane.
 */
function policyProtectedAddresses(namespace: string, { cache }: Caches): string[] {
  return cache(NetworkPolicy)
    .list()
    .filter(
      ({ metadata, spec }) => metadata.namespace !== namespace && spec?.policyTypes?.includes('Ingress'),
    )
    .flatMap((policy) =>
      cache(Task)
        .list(policy.metadata.namespace)
        .flatMap((task) => (selects(policy, task) ? ownAddresses(task) : [])),
    );
}

/** Returns the addresses of the nodes and the API servers. */
function machineAddresses({ cache }: Caches): string[] {
  const nodes = cache(Node).list();
  const servers = cache(EndpointSlice)
    .list('default')
    .filter(({ metadata }) => metadata.labels?.[serviceNameLabel] === 'kubernetes');
  return [
    ...nodes.flatMap(({ status }) => (status.addresses ?? []).map(({ address }) => address)),
    ...servers.flatMap(({ endpoints }) => (endpoints ?? []).flatMap(({ addresses }) => addresses)),
  ];
}

/**
 * Returns whether webhooks and probes may connect to this port of a node. Node addresses are normally blocked
 * for them, to prevent SSRF. The exception is a port that a host-network task on the node declares, such as a
 * port of the ingress proxy. The tasks of `parent`, from which the caller is isolated, offer none.
 */
function isOffered(
  { address, port }: { address: string; port: number },
  { cache, parent }: Caches & { parent: string | undefined },
): boolean {
  const nodes = cache(Node)
    .list()
    .filter(({ status }) => (status.addresses ?? []).some((each) => each.address === address))
    .map(({ metadata }) => metadata.name);
  const isThere = ({ metadata, spec: { nodeName = '', hostNetwork = true } }: Task): boolean =>
    hostNetwork && metadata.namespace !== parent && nodes.includes(nodeName);
  return (
    nodes.length > 0 &&
    cache(Task)
      .list()
      .some((task) => isThere(task) && isServing(task) && listensAt(task, port))
  );
}
