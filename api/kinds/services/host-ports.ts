/** The ports of a local cluster's machine that lead to a Service (docs/design/0079). Pure functions. */

import { familyOf, hostAndPort } from '../../../lib/ip-address.ts';
import type { KubeObject } from '../../meta/object-meta.ts';
import { builtInLoadBalancerClass } from './load-balancer.ts';
import type { Service } from './service-schema.ts';

/**
 * Annotation on Service, set by administrators. The ports that the machine of a local cluster forwards to the Service,
 * as `[IP:]HOST_PORT:SERVICE_PORT/PROTOCOL`, separated by commas. The default IP is localhost, and the host port 0
 * means any free port.
 */
export const hostPortsAnnotation = 'gantry.dev/host-ports';

export interface HostPort {
  /** Unset for localhost, in both IP families. */
  ip: string | undefined;
  /** 0 if any free port will do. */
  hostPort: number;
  servicePort: number;
  protocol: 'tcp' | 'udp';
}

export function formatHostPort({ ip, hostPort, servicePort, protocol }: HostPort): string {
  return `${ip === undefined ? hostPort : hostAndPort(ip, hostPort)}:${servicePort}/${protocol}`;
}

/** Parses the annotation's value. Returns undefined if an entry is invalid. */
export function parseHostPorts(text: string | undefined): HostPort[] | undefined {
  const ports = (text?.split(',') ?? []).map(parseHostPort);
  return ports.every((port) => port !== undefined) ? ports : undefined;
}

function parseHostPort(entry: string): HostPort | undefined {
  const [, ipv6, ip = ipv6, host, service, protocol] =
    /^(?:\[([\da-fA-F:.]+)\]:|([\d.]+):)?(\d{1,5}):(\d{1,5})\/(tcp|udp)$/.exec(entry) ?? [];
  const [hostPort, servicePort] = [Number(host), Number(service)];
  const isAddress = ip === undefined || familyOf(ip) !== undefined;
  if (!isAddress || !(hostPort <= 65_535 && servicePort >= 1 && servicePort <= 65_535)) return undefined;
  return { ip, hostPort, servicePort, protocol: protocol as HostPort['protocol'] };
}

/** Returns the address at which a client on the machine reaches an entry that is open on `port`. */
export function machineAddress({ ip = '::' }: HostPort, port: number): string {
  return hostAndPort(['::', '0.0.0.0'].includes(ip) ? 'localhost' : ip, port);
}

export const hasHostPorts = ({ metadata }: KubeObject): boolean =>
  metadata.annotations?.[hostPortsAnnotation] !== undefined;

/** Returns whether a local cluster opens ports of its machine for the Service. */
export function isPublished(service: Service): boolean {
  const { type, loadBalancerClass = builtInLoadBalancerClass } = service.spec;
  const isBalanced = type === 'LoadBalancer' && loadBalancerClass === builtInLoadBalancerClass;
  return !service.metadata.deletionTimestamp && (isBalanced || hasHostPorts(service));
}
