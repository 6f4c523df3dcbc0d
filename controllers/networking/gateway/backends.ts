/** Resolves a route rule's backendRefs and request mirrors to weighted proxy backends. Pure functions. */
import { isIPv6 } from 'node:net';
import { isReferenceAllowed } from '../../../api/kinds/gateways/reference-checks.ts';
import type { BackendReference } from '../../../api/kinds/gateways/reference-shapes.ts';
import type { HttpFilter } from '../../../api/kinds/gateways/route-filters.ts';
import { resolveBackend } from '../ingress/backend.ts';
import type { RequestMirror, WeightedBackend } from '../ingress/plans.ts';
import { broken, type Problem, type Retry, type Server, unavailable } from '../ingress/routes.ts';
import type { GatewayClusterState, Route } from './cluster-state.ts';
import { retryName } from './retry.ts';

type Mirror = NonNullable<HttpFilter['requestMirror']>;

export interface ResolvedBackendRef {
  share: WeightedBackend;
  /** The Service port that the route's backendRef points to, as `namespace/name:port`. */
  service: string;
  isReady: boolean;
  problem?: Problem;
}

/** The default backend protocol for each route kind, used if the Service port sets no appProtocol. */
const defaultProtocol: Readonly<Record<Route['kind'], 'http' | 'h2c' | 'tcp'>> = {
  HTTPRoute: 'http',
  GRPCRoute: 'h2c',
  TLSRoute: 'tcp',
  TCPRoute: 'tcp',
};

interface ResolveContext {
  cluster: GatewayClusterState;
  backends: Map<string, ReadonlyMap<string, Server>>;
  retry?: Retry | undefined;
}

/**
 * Resolves a backendRef and adds its backend to `backends`. HAProxy configures retries per backend, so a
 * Service gets a separate backend for each retry policy.
 */
export function resolveBackendRef(
  route: Route,
  { group, kind, name, port, weight, ...reference }: BackendReference,
  { cluster, backends, retry }: ResolveContext,
): ResolvedBackendRef {
  // Choose the response for a missing backend. A GRPCRoute gets HTTP 503 instead of 500. gRPC clients map 503
  // to UNAVAILABLE, but have no specific status for 500.
  const missing = route.kind === 'GRPCRoute' ? unavailable : broken;
  const without = (reason: string, message: string): ResolvedBackendRef => ({
    share: { backend: missing, weight },
    service: `${key}:${port}`,
    isReady: false,
    problem: { reason, message },
  });
  const from = { kind: route.kind, namespace: route.object.metadata.namespace ?? '' };
  const namespace = reference.namespace ?? from.namespace;
  const key = `${namespace}/${name}`;
  if (group !== '' || kind !== 'Service')
    return without(
      'InvalidKind',
      `backendRef ${kind}${group && `.${group}`} ${name} has an unsupported kind; only Services are supported`,
    );
  if (!isReferenceAllowed(cluster.grants, from, { group, kind, namespace, name }))
    return without(
      'RefNotPermitted',
      `no ReferenceGrant in namespace ${namespace} allows this route to reference Service ${key}`,
    );
  if (port === undefined)
    return without('BackendNotFound', `the backendRef to Service ${key} must specify a port`);
  const wanted = { name: key, port: { number: port } };
  const found = resolveBackend(cluster.service(key), wanted, () => cluster.slices(key));
  if (found.port === undefined)
    return without('BackendNotFound', found.problem?.message ?? `Service ${key} cannot be reached`);
  const usual = defaultProtocol[route.kind];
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
  const isReady = servers.length > 0 && !cluster.closedPort?.(namespace, found.servers);
  return { share: { backend, weight }, service: `${key}:${port}`, isReady };
}

/** Resolves a RequestMirror filter to the endpoints that receive the mirrored requests. */
export function resolveMirror(
  route: Route,
  { backendRef, percent, fraction }: Mirror,
  cluster: GatewayClusterState,
): { copies?: RequestMirror; problem?: Problem } {
  const found = new Map<string, ReadonlyMap<string, Server>>();
  const { problem } = resolveBackendRef(route, { ...backendRef, weight: 1 }, { cluster, backends: found });
  if (problem) return { problem };
  const servers = [...found.values()].flatMap((each) => [...each.values()]);
  if (servers.some(({ protocol }) => protocol !== 'http'))
    return {
      problem: {
        reason: 'UnsupportedProtocol',
        message: `cannot mirror requests to Service ${backendRef.name}: mirroring supports only plain HTTP/1.1 backends`,
      },
    };
  const { numerator, denominator } = fraction ?? { numerator: percent ?? 100, denominator: 100 };
  return {
    copies: {
      servers: servers
        // Do not mirror to the new tasks of a staged release, because the proxy cannot limit their share.
        .filter(({ share }) => share === undefined)
        .slice(0, maxMirrorEndpoints)
        .map(({ address, port }) => `${isIPv6(address) ? `[${address}]` : address}:${port}`),
      share: Math.round((numerator / denominator) * 1_000_000),
    },
  };
}

/**
 * The maximum number of endpoints to which a proxy mirrors requests. The endpoints are listed in a single
 * HAProxy map entry, and the limit keeps that entry short. The limit is still high enough to spread the load
 * from one proxy.
 */
const maxMirrorEndpoints = 16;
