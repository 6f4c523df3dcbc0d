/** Resolves a Service port to HAProxy servers: the endpoints that can accept requests. Pure functions. */
import { isIP } from 'node:net';
import type { EndpointSlice, Service } from '../../../api/kinds/resources.ts';
import type { Endpoint } from '../../../api/kinds/services/endpoint-slice.ts';
import { slicesOfFirstFamily } from '../../../api/kinds/services/ip-families.ts';
import { scaleFromZeroJobsAnnotation } from '../../../api/kinds/services/service-labels.ts';
import { dnsSubdomainError } from '../../../api/meta/names.ts';
import { isInRange, parseRange } from '../../../lib/ip-address.ts';
import type { Problem, Protocol, Server } from './routes.ts';
import { type NamedServer, serversWithShares } from './server-shares.ts';

interface ServiceReference {
  name: string;
  port?: { name?: string; number?: number };
}

export interface ResolvedBackend {
  /** The Service's port number. Unset if the Service or the port was not found. */
  port?: number;
  servers: ReadonlyMap<string, Server>;
  problem?: Problem;
}

const none: ReadonlyMap<string, Server> = new Map();

export function resolveBackend(
  service: Service | undefined,
  { name, port: wanted = {} }: ServiceReference,
  slices: () => readonly EndpointSlice[],
): ResolvedBackend {
  const lacking = (reason: string, message: string): ResolvedBackend => ({
    servers: none,
    problem: { reason, message },
  });
  if (!service) return lacking('ServiceNotFound', `Service ${name} not found`);
  const { type, ports = [], clusterIP = '' } = service.spec;
  if (type === 'ExternalName')
    return lacking(
      'BadBackend',
      `Service ${name} has type ExternalName, which is not supported as a backend`,
    );
  const port = ports.find((each) => (wanted.name ? each.name === wanted.name : each.port === wanted.number));
  if (port?.protocol !== 'TCP') {
    const there = ports.map((each) => [each.port, each.name].filter(Boolean).join(' ')).join(', ');
    return lacking(
      'PortNotFound',
      `Service ${name} has no TCP port ${wanted.name ?? wanted.number} (available ports: ${there})`,
    );
  }
  const backendProtocol = backendProtocolOf(port.appProtocol, service);
  const servers = serversOf(slicesOfFirstFamily(service.spec, slices()), port.name ?? '', backendProtocol);
  // Route to the cluster IP if the job behind the Service is scaled to zero. A connection to that IP scales
  // the job up again, and the connection is held until a task is ready.
  if (
    servers.size === 0 &&
    service.metadata.annotations?.[scaleFromZeroJobsAnnotation] &&
    isReachable(clusterIP)
  )
    return {
      port: port.port,
      servers: new Map([
        ['asleep', { address: clusterIP, port: port.port, wakes: true, ...backendProtocol }],
      ]),
    };
  const empty = { reason: 'NoEndpoints', message: `Service ${name} has no ready endpoints` };
  return { port: port.port, servers, ...(servers.size === 0 ? { problem: empty } : {}) };
}

/**
 * The appProtocol value for a Service port whose tasks serve TLS with certificates that the cluster issued.
 * The proxy verifies these certificates.
 */
const verifiedProtocol = 'gantry.dev/https';

type BackendProtocol = Pick<Server, 'protocol' | 'verified'>;

function backendProtocolOf(appProtocol: string | undefined, { metadata }: Service): BackendProtocol {
  return appProtocol === verifiedProtocol
    ? { protocol: 'https', verified: `${metadata.name}.${metadata.namespace}.svc` }
    : { protocol: protocolOf(appProtocol) };
}

/**
 * Maps appProtocol to a backend protocol. Accepts the Kubernetes values (KEP-3726) and those commonly used
 * for gRPC.
 */
export function protocolOf(appProtocol = ''): Protocol {
  if (['kubernetes.io/h2c', 'h2c', 'grpc'].includes(appProtocol.toLowerCase())) return 'h2c';
  return appProtocol.toLowerCase() === 'https' ? 'https' : 'http';
}

/** Returns the ready endpoints or, if there are none, the terminating endpoints that are still serving. */
function serversOf(
  slices: readonly EndpointSlice[],
  portName: string,
  backendProtocol: BackendProtocol,
): ReadonlyMap<string, Server> {
  const [ready, ending] = [new Map<string, NamedServer>(), new Map<string, NamedServer>()];
  for (const { ports, endpoints } of slices) {
    const port = ports.find(({ name }) => name === portName)?.port;
    if (port === undefined) continue;
    for (const endpoint of endpoints) {
      const { ready: isReady = true, serving, terminating } = endpoint.conditions;
      const {
        addresses: [address = ''],
        hints,
      } = endpoint;
      if (!isReachable(address)) continue;
      const servers = isReady ? ready : serving && terminating ? ending : undefined;
      const name = serverName(endpoint, port);
      if (!servers?.has(name))
        servers?.set(name, {
          name,
          server: { address, port, ...backendProtocol },
          ...(hints ? { hints } : {}),
        });
    }
  }
  const servers = serversWithShares([...ready.values()]);
  return servers.size > 0 ? servers : serversWithShares([...ending.values()]);
}

/**
 * IP ranges that a backend's address must not be in. The proxy uses the host network, so forwarding to these
 * addresses would expose node-local services.
 */
const notPublic = ['0.0.0.0/8', '127.0.0.0/8', '169.254.0.0/16', '224.0.0.0/3'].map(parseRange);

function isReachable(address: string): boolean {
  if (isIP(address) === 4) return !notPublic.some((range) => isInRange(range, address));
  return isIP(address) === 6 && /^(?!f[ef])[1-9a-f][0-9a-f]{3}:/i.test(address);
}

/**
 * Returns the name that identifies a backend server in logs and metrics. This is the task's name if that is a
 * valid DNS subdomain, and otherwise `address:port`.
 */
function serverName({ targetRef, addresses: [address = ''] }: Endpoint, port: number): string {
  const name = targetRef?.name ?? '';
  return name !== '' && dnsSubdomainError(name) === undefined ? name : `${address}:${port}`;
}
