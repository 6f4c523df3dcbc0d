/**
 * Allocates node ports for Services. Ports are preserved across updates.
 * Each port is reserved by a unique store key (writes/claims.ts), so two Services never
 * share one.
 */
import { names } from '../../kinds/names.ts';
import {
  firstNodePort,
  hasHealthPort,
  hasNodePorts,
  isExternal,
  lastNodePort,
} from '../../kinds/services/node-ports.ts';
import type { Service, ServicePort } from '../../kinds/services/service.ts';
import { ApiError } from '../../meta/api-error.ts';
import type { Call } from '../call.ts';
import { indexBy } from '../watch/cache-index.ts';

type Backend = Call['backend'];
type Spec = Service['spec'];

/**
 * Returns whether the API server must allocate a node port for the Service, because the spec needs one but
 * does not specify its number.
 */
export function needsNodePortAllocation(spec: Partial<Spec>): boolean {
  const { type = 'ClusterIP', ports = [], healthCheckNodePort } = spec;
  return (
    (hasNodePorts({ ...spec, type }) && ports.some(({ nodePort }) => !nodePort)) ||
    (hasHealthPort(spec) && !healthCheckNodePort)
  );
}

/** Returns the spec with its node ports allocated. Throws ApiError InsufficientStorage if no port is free. */
export function withNodePorts(backend: Backend, spec: Spec, before: Spec | undefined): Spec {
  if (!isExternal(spec)) return spec;
  const wanted = withPortsBefore(spec.ports ?? [], before?.ports ?? []);
  const { healthCheckNodePort: health = 0, ...rest } = spec;
  const kept = health || before?.healthCheckNodePort || 0;
  const free = freePorts(backend, new Set(nodePortsOf({ ports: wanted, healthCheckNodePort: kept })));
  const nextFree = (): number | undefined => free.next().value;
  return {
    ...rest,
    ...(hasHealthPort(spec) ? { healthCheckNodePort: kept || nextFree() } : {}),
    ports: wanted.map(({ nodePort, ...port }) => {
      const number = nodePort || (hasNodePorts(spec) ? nextFree() : undefined);
      return { ...port, ...(number === undefined ? {} : { nodePort: number }) };
    }),
  };
}

/**
 * Preserves node ports across an update of a Service. A Service port that omits `nodePort` gets its previous
 * node port back, unless another port of the same Service now uses that number.
 */
function withPortsBefore(ports: readonly ServicePort[], before: readonly ServicePort[]): ServicePort[] {
  const keyOf = ({ protocol }: ServicePort, nodePort?: number): string => `${nodePort}/${protocol}`;
  const taken = new Set(ports.map((port) => keyOf(port, port.nodePort)));
  return ports.map((port) => {
    const nodePort = port.nodePort ? undefined : portBefore(port, before);
    if (!nodePort || taken.has(keyOf(port, nodePort))) return port;
    taken.add(keyOf(port, nodePort));
    return { ...port, nodePort };
  });
}

/**
 * Returns the node port that was assigned to a Service port before the Service was updated. The old port is
 * found by name or, failing that, by port number and protocol.
 */
function portBefore(
  { name, port, protocol }: ServicePort,
  before: readonly ServicePort[],
): number | undefined {
  const same =
    before.find((each) => each.name === name) ??
    before.find((each) => each.port === port && each.protocol === protocol);
  return same?.nodePort;
}

const nodePortsOf = ({ ports = [], healthCheckNodePort }: Partial<Spec>): string[] =>
  [healthCheckNodePort, ...ports.map(({ nodePort }) => nodePort)].filter(Boolean).map(String);

const servicesByNodePort = indexBy((service) => nodePortsOf(service.parse<Service>().spec));

/**
 * Yields the node ports that no cached Service uses. Starts at a random port, so that concurrent API servers
 * rarely choose the same one.
 */
function* freePorts({ cache, random }: Backend, own: ReadonlySet<string>): Generator<number, undefined> {
  const services = cache.kind(names.Service);
  const count = lastNodePort - firstNodePort + 1;
  const start = Math.floor(random.next() * count);
  for (let step = 0; step < count; step++) {
    const port = firstNodePort + ((start + step) % count);
    if (!own.has(`${port}`) && servicesByNodePort(services, `${port}`).length === 0) yield port;
  }
  throw new ApiError(
    'InsufficientStorage',
    'cannot allocate a node port: all ports in the node port range are in use',
  );
}
