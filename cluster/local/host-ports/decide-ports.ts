/**
 * Decides which ports of the machine a local cluster opens, and where they lead. Pure functions.
 *
 * Invariant: unless an administrator has named it in a Service's annotation, a port is only on localhost, is not one
 * of the machine's own services, and leads only to the cluster's nodes and load balancers.
 */
import { ingressProxy } from '../../../api/kinds/networking/ingress-names.ts';
import { substituteOffsets } from '../../../api/kinds/networking/localhost.ts';
import type { Ingress, Service } from '../../../api/kinds/resources.ts';
import { gatewayNamespaceOf, gatewayOf } from '../../../api/kinds/services/gateway-proxies.ts';
import {
  type HostPort,
  hasHostPorts,
  hostPortsAnnotation,
  isPublished,
  parseHostPorts,
} from '../../../api/kinds/services/host-ports.ts';
import { allocatedAddresses } from '../../../api/kinds/services/load-balancer.ts';
import { proxyPorts } from '../../../controllers/networking/ingress/proxy-job.ts';
import { isInPool, parsePool } from '../../../controllers/networking/load-balancer/address-pool.ts';
import { byAge } from '../../../controllers/toolkit/by-age.ts';
import { sha256Hex } from '../../../lib/sha256.ts';
import type { ClusterRecord } from '../cluster-home.ts';
import { balancerAddresses } from '../network.ts';
import { machinePorts } from '../port-reservations.ts';
import type { PortState } from './port-states.ts';

export interface PortRequest extends Omit<PortState, 'wanted' | 'port'> {
  /** These open together and with the same offset, so that a proxy can redirect from one to another. */
  ports: readonly HostPort[];
  /** What may be added to the host ports, in order of preference. */
  offsets: readonly number[];
  hosts: readonly string[];
}

export interface PortSources {
  services: readonly Service[];
  /** The Ingresses that Gantry serves. */
  ingresses: readonly Ingress[];
}

/** The dynamic ports of RFC 6335. */
const dynamicPorts = { first: 49_152, count: 16_384 };
const maxDynamicAttempts = 20;
const maxPortsOfNamespace = 100;
const firstUnprivilegedPort = 1024;
const webPorts = [proxyPorts.http, proxyPorts.https];
/** Multicast DNS and LLMNR. */
const resolverPorts = [5353, 5355];

/** Returns the requests in order of precedence. */
export function decidePorts({ services, ingresses }: PortSources, record: ClusterRecord): PortRequest[] {
  const published = services.filter(isPublished).sort(byAge);
  const balancers = published.filter((service) => !hasHostPorts(service));
  return [
    ...published.flatMap((service) => annotatedRequests(service, record)),
    ...(ingresses.length > 0 ? [ingressRequest(ingresses, record)] : []),
    ...balancerRequests(balancers, record),
  ];
}

function annotatedRequests(
  { metadata, spec: { clusterIP } }: Service,
  { rootless }: ClusterRecord,
): PortRequest[] {
  const { namespace = '', name: service, annotations } = metadata;
  if (!clusterIP || clusterIP === 'None') return [];
  return (parseHostPorts(annotations?.[hostPortsAnnotation]) ?? []).map((port) => ({
    namespace,
    service,
    ports: [port],
    offsets:
      port.hostPort === 0
        ? dynamicCandidates(`${namespace}/${service}:${port.servicePort}`)
        : [0, ...(rootless && port.hostPort < firstUnprivilegedPort ? substituteOffsets : [])],
    hosts: [clusterIP],
  }));
}

/** The candidates depend only on the Service, so that its port normally survives a restart. */
function dynamicCandidates(seed: string): number[] {
  const start = Number.parseInt(sha256Hex(seed, 8), 16);
  const { first, count } = dynamicPorts;
  return Array.from({ length: maxDynamicAttempts }, (_, step) => first + ((start + step) % count));
}

function ingressRequest(ingresses: readonly Ingress[], record: ClusterRecord): PortRequest {
  const ready = new Set(
    ingresses.flatMap(({ status }) => status.loadBalancer?.ingress ?? []).map(({ ip }) => ip),
  );
  const ports = webPorts.map((port) => onLocalhost(port, 'tcp'));
  return {
    namespace: ingressProxy.namespace,
    service: ingressProxy.name,
    automatic: 'Ingress',
    ports,
    offsets: offsetsOf(ports, record),
    hosts: record.nodes.map(({ address }) => address).filter((address) => ready.has(address)),
  };
}

function balancerRequests(services: readonly Service[], record: ClusterRecord): PortRequest[] {
  if (!record.bridge) return [];
  const pool = parsePool(balancerAddresses(record.bridge));
  const counts = new Map<string, number>();
  return services.flatMap((service) => {
    const { namespace = '', name } = service.metadata;
    const hosts = allocatedAddresses(service).filter((address) => isInPool(pool, address));
    const request = { namespace, service: name, automatic: 'LoadBalancer', hosts } as const;
    const all = (service.spec.ports ?? []).flatMap(({ port, protocol }) =>
      protocol === 'SCTP' ? [] : onLocalhost(port, protocol === 'UDP' ? 'udp' : 'tcp'),
    );
    const tenant = gatewayNamespaceOf(service) ?? namespace;
    const count = (counts.get(tenant) ?? 0) + all.length;
    if (count > maxPortsOfNamespace) {
      const problem = `the load balancers of namespace ${tenant} may have at most ${maxPortsOfNamespace} ports on localhost`;
      return { ...request, ports: all.slice(0, 1), offsets: [], problem };
    }
    counts.set(tenant, count);
    const groups = gatewayOf(service) ? [all] : all.map((port) => [port]);
    return groups.map((ports): PortRequest => ({ ...request, ports, offsets: offsetsOf(ports, record) }));
  });
}

function onLocalhost(port: number, protocol: HostPort['protocol']): HostPort {
  return { ip: undefined, hostPort: port, servicePort: port, protocol };
}

/** Ports that are too high for a substitute above them get one below. */
function offsetsOf(ports: readonly HostPort[], record: ClusterRecord): number[] {
  const reserved = [...resolverPorts, ...machinePorts(record)];
  const isAllowed = (port: number): boolean =>
    (webPorts.includes(port) || (port >= firstUnprivilegedPort && port <= 65_535)) &&
    !reserved.includes(port);
  return [0, ...substituteOffsets, ...substituteOffsets.map((offset) => -offset)].filter((offset) =>
    ports.every(({ hostPort }) => isAllowed(hostPort + offset)),
  );
}
