/** Who gets what a rule has: its references to Services as shares of backends. Pure. */
import { isIPv6 } from 'node:net';
import { mayName } from '../../api/kinds/gateways/granted.ts';
import type { BackendReference } from '../../api/kinds/gateways/reference-shapes.ts';
import type { HttpFilter } from '../../api/kinds/gateways/route-filters.ts';
import { backendOf } from '../ingress/backend.ts';
import type { Copies, Share } from '../ingress/plans.ts';
import { broken, type Problem, type Retry, type Server, unavailable } from '../ingress/routes.ts';
import { retryName } from './retry.ts';
import type { GatewayWorld, Route } from './world.ts';

type Mirror = NonNullable<HttpFilter['requestMirror']>;

export interface FoundShare {
  share: Share;
  /** `namespace/name:port`, and whether it has a server. */
  service: string;
  isReady: boolean;
  problem?: Problem;
}

/** How what comes is to reach the tasks, where the Service says nothing of it. */
const usualProtocol: Readonly<Record<Route['kind'], 'http' | 'h2c' | 'tcp'>> = {
  HTTPRoute: 'http',
  GRPCRoute: 'h2c',
  TLSRoute: 'tcp',
  TCPRoute: 'tcp',
};

interface Gathered {
  world: GatewayWorld;
  backends: Map<string, ReadonlyMap<string, Server>>;
  retry?: Retry | undefined;
}

/** Adds the backend to `backends`. HAProxy tries again by backend, so a Service has one for each way to do that. */
export function shareOf(
  route: Route,
  { group, kind, name, port, weight, ...reference }: BackendReference,
  { world, backends, retry }: Gathered,
): FoundShare {
  // Programs that speak gRPC know 503 as UNAVAILABLE, and 500 as nothing in particular.
  const missing = route.kind === 'GRPCRoute' ? unavailable : broken;
  const without = (reason: string, message: string): FoundShare => ({
    share: { backend: missing, weight },
    service: `${key}:${port}`,
    isReady: false,
    problem: { reason, message },
  });
  const from = { kind: route.kind, namespace: route.object.metadata.namespace ?? '' };
  const namespace = reference.namespace ?? from.namespace;
  const key = `${namespace}/${name}`;
  if (group !== '' || kind !== 'Service')
    return without('InvalidKind', `${kind}${group && `.${group}`} ${name}: only Services are served`);
  if (!mayName(world.grants, from, { group, kind, namespace, name }))
    return without('RefNotPermitted', `no ReferenceGrant in ${namespace} allows Service ${key}`);
  if (port === undefined) return without('BackendNotFound', `Service ${key}: no port is named`);
  const wanted = { name: key, port: { number: port } };
  const found = backendOf(world.service(key), wanted, () => world.slices(key));
  if (found.port === undefined)
    return without('BackendNotFound', found.problem?.message ?? `Service ${key} cannot be reached`);
  const usual = usualProtocol[route.kind];
  const isOther =
    usual === 'tcp' ||
    (usual === 'h2c' && [...found.servers.values()].some(({ protocol }) => protocol === 'http'));
  const backend = [
    namespace,
    name,
    found.port,
    ...(isOther ? [usual] : []),
    ...(retry ? [retryName(retry)] : []),
  ].join(':');
  const protocol = usual === 'tcp' ? 'http' : usual;
  const servers = [...found.servers].map(([server, at]): [string, Server] => [
    server,
    isOther ? { ...at, protocol } : at,
  ]);
  backends.set(backend, new Map(servers));
  return { share: { backend, weight }, service: `${key}:${port}`, isReady: servers.length > 0 };
}

/** Who gets copies of requests, by a filter RequestMirror. */
export function copiesFor(
  route: Route,
  { backendRef, percent, fraction }: Mirror,
  world: GatewayWorld,
): { copies?: Copies; problem?: Problem } {
  const found = new Map<string, ReadonlyMap<string, Server>>();
  const { problem } = shareOf(route, { ...backendRef, weight: 1 }, { world, backends: found });
  if (problem) return { problem };
  const servers = [...found.values()].flatMap((each) => [...each.values()]);
  if (servers.some(({ protocol }) => protocol !== 'http'))
    return {
      problem: {
        reason: 'UnsupportedProtocol',
        message: `Service ${backendRef.name}: copies are sent by HTTP/1.1`,
      },
    };
  const { numerator, denominator } = fraction ?? { numerator: percent ?? 100, denominator: 100 };
  return {
    copies: {
      servers: servers
        .slice(0, maxCopied)
        .map(({ address, port }) => `${isIPv6(address) ? `[${address}]` : address}:${port}`),
      share: Math.round((numerator / denominator) * 1_000_000),
    },
  };
}

/** Enough to share the copies of one proxy; more would be a long text. */
const maxCopied = 16;
