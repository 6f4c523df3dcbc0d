/**
 * Decides which addresses of a destination the ingress proxies may connect to on behalf of a namespace. It applies
 * NetworkPolicies itself, because a node does not enforce them between a proxy and a task on that node. Pure
 * functions.
 */
import { isolatedFromLabel } from '../../../../api/kinds/applications/preview-isolation.ts';
import { isolationOf } from '../../../../api/kinds/networking/policies/isolation.ts';
import { ownAddresses, type PeerGroup } from '../../../../api/kinds/networking/policies/peer-groups.ts';
import { allowedBy } from '../../../../api/kinds/networking/policies/rule-match.ts';
import { rangeOrNone } from '../../../../api/kinds/nodes/node-ranges.ts';
import { Namespace, NetworkPolicy, Node, Service, Task } from '../../../../api/kinds/resources.ts';
import { targetPortNumber } from '../../../../api/kinds/tasks/target-port.ts';
import { taskAddress } from '../../../../api/kinds/tasks/task-address.ts';
import { matchesLabels, requirementsOf } from '../../../../api/meta/label-selector.ts';
import type { Caches } from '../../../../client/controller.ts';
import { AddressGuard } from '../../../../lib/address-guard.ts';
import { type AddressRange, canonicalAddress, isInRange } from '../../../../lib/ip-address.ts';
import { isMember } from '../../endpoints/desired-endpoints.ts';
import { proxyPorts } from '../proxy-job.ts';
import type { Approval } from './destination.ts';

/**
 * Approves the tasks of another namespace's Service that accept connections from every pod of `namespace`.
 * An Ingress has no pod labels, so a rule that admits only some of those pods does not count.
 */
export function approveService(
  { service: key, port, namespace }: { service: string; port: number; namespace: string },
  { cache }: Caches,
): Approval {
  const service = cache(Service).get(key);
  const wanted = service?.spec.ports?.find((each) => each.port === port && each.protocol === 'TCP');
  if (!service || !wanted) return { problem: `Service ${key} does not exist or has no TCP port ${port}` };
  const labels = cache(Namespace).get(namespace)?.metadata.labels;
  if (labels?.[isolatedFromLabel] === service.metadata.namespace)
    return { problem: `an isolated preview cannot connect to Service ${key}` };
  const policies = ingressPolicies(service, { cache });
  if (policies.length === 0) return {};
  const isIn = ({ namespaceSelector, podSelector }: PeerGroup): boolean =>
    namespaceSelector !== undefined &&
    matchesLabels(requirementsOf(namespaceSelector), labels) &&
    requirementsOf(podSelector).length === 0;
  const members = cache(Task)
    .list(service.metadata.namespace)
    .filter((task) => isMember(service, task));
  const open = members.filter((task) => {
    const isolation = isolationOf(task, 'Ingress', policies);
    const number = targetPortNumber(task.spec, { targetPort: wanted.targetPort ?? port, protocol: 'TCP' });
    return !isolation || allowedBy(isolation, { address: '', protocol: 'TCP', port: number ?? 0, isIn });
  });
  if (open.length === 0 && members.length > 0)
    return {
      problem: `a NetworkPolicy protects Service ${key}; it must allow all pods of namespace ${namespace}`,
    };
  const addresses = open.flatMap((task) => [...ownAddresses(task), taskAddress(task) ?? []].flat());
  return { addresses: [...new Set(addresses)].sort() };
}

function ingressPolicies({ metadata }: Service, { cache }: Caches): NetworkPolicy[] {
  return cache(NetworkPolicy)
    .list(metadata.namespace)
    .filter(({ spec }) => spec?.policyTypes?.includes('Ingress') ?? true);
}

function publishedAddresses({ spec, status }: Service): string[] {
  return [...(spec.externalIPs ?? []), ...(status.loadBalancer?.ingress ?? []).flatMap(({ ip }) => ip ?? [])];
}

/** Returns the addresses of the load balancers that the namespace cannot reach, because it is an isolated preview. */
export function closedAddressesOf(namespace: string, { cache }: Caches): string[] {
  const parent = cache(Namespace).get(namespace)?.metadata.labels?.[isolatedFromLabel];
  return parent === undefined
    ? []
    : cache(Service).list(parent).flatMap(publishedAddresses).map(canonicalAddress);
}

const maxAddresses = 8;

/** Approves the addresses of hosts outside the cluster. */
export class HostApprover {
  readonly #nodes: ReadonlySet<string>;
  readonly #taskRanges: readonly AddressRange[];
  /** The addresses that lead to tasks. A connection to one of them could bypass a NetworkPolicy. */
  readonly #internal: ReadonlySet<string>;

  constructor({ cache }: Caches) {
    const nodes = cache(Node).list();
    this.#nodes = new Set(
      nodes.flatMap(({ status }) => (status.addresses ?? []).map(({ address }) => canonicalAddress(address))),
    );
    this.#taskRanges = nodes
      .flatMap(({ spec }) => spec.podCIDRs ?? [])
      .flatMap((cidr) => rangeOrNone(cidr) ?? []);
    const services = cache(Service).list();
    const published = services
      .filter((service) => service.spec.externalIPs?.length || service.status.loadBalancer?.ingress?.length)
      .filter((service) => ingressPolicies(service, { cache }).length > 0)
      .flatMap(publishedAddresses);
    const tasks = cache(Task).list().flatMap(ownAddresses);
    const clusterIps = services.flatMap(({ spec }) => spec.clusterIPs ?? []);
    this.#internal = new Set([...clusterIps, ...published, ...tasks].map(canonicalAddress));
  }

  /** Decides which addresses of the host the proxies may connect to. `resolved` is the result of its DNS lookup. */
  approve(
    { host, port }: { host: string; port: number },
    resolved: readonly string[],
    closed: readonly string[] = [],
  ): Approval {
    const all = resolved.map(canonicalAddress).sort();
    if (all.length === 0) return { problem: `${host} has no address in DNS` };
    const isProxyPort = port === proxyPorts.http || port === proxyPorts.https;
    if (isProxyPort && all.every((address) => this.#nodes.has(address))) return { isIngress: true };
    const problems = all.map((address) =>
      closed.includes(address)
        ? `an isolated preview cannot connect to ${address}`
        : this.#problemOf(address),
    );
    const addresses = all.filter((_, at) => problems[at] === undefined).slice(0, maxAddresses);
    return addresses.length > 0 ? { addresses } : { problem: `${host} is not allowed: ${problems[0]}` };
  }

  #problemOf(address: string): string | undefined {
    // These ranges embed an IPv4 address, which the checks below would not recognize.
    if (/^(?:::ffff:|64:ff9b:)/.test(address)) return `${address} is an IPv4 address in IPv6 form`;
    if (this.#nodes.has(address)) return `${address} is the address of a node`;
    if (this.#internal.has(address) || this.#taskRanges.some((range) => isInRange(range, address)))
      return `${address} is an address inside the cluster; use the name of a Service instead`;
    return new AddressGuard().problemOf(address);
  }
}
