/**
 * The cluster objects that Gateway routing depends on. The controller and each proxy provide them from their
 * own caches.
 */
import { gatewayController } from '../../../api/kinds/gateways/gateway-names.ts';
import type {
  EndpointSlice,
  Gateway,
  GatewayClass,
  GRPCRoute,
  HTTPRoute,
  ReferenceGrant,
  Secret,
  Service,
  TCPRoute,
  TLSRoute,
} from '../../../api/kinds/resources.ts';
import type { Labels } from '../../../api/meta/label-selector.ts';
import type { Problem, Server } from '../ingress/routes.ts';

export interface GatewayClusterState {
  classes: readonly GatewayClass[];
  gateways: readonly Gateway[];
  httpRoutes: readonly HTTPRoute[];
  grpcRoutes: readonly GRPCRoute[];
  tlsRoutes: readonly TLSRoute[];
  tcpRoutes: readonly TCPRoute[];
  grants: readonly ReferenceGrant[];
  /** Returns the labels of a namespace. */
  labels(namespace: string): Labels;
  /** Returns the Service with this `namespace/name` key. */
  service(key: string): Service | undefined;
  secret(key: string): Secret | undefined;
  /** Returns the EndpointSlices of the Service with this key. */
  slices(key: string): readonly EndpointSlice[];
  /** Reports if none of these servers accepts connections. Set in the Gateway controller, but not in the proxies. */
  closedPort?(namespace: string, servers: ReadonlyMap<string, Server>): Problem | undefined;
}

/** An HTTPRoute, GRPCRoute, TLSRoute or TCPRoute, tagged with its kind. */
export type Route =
  | { kind: 'HTTPRoute'; object: HTTPRoute }
  | { kind: 'GRPCRoute'; object: GRPCRoute }
  | { kind: 'TLSRoute'; object: TLSRoute }
  | { kind: 'TCPRoute'; object: TCPRoute };

export function routesIn({ httpRoutes, grpcRoutes, tlsRoutes, tcpRoutes }: GatewayClusterState): Route[] {
  return [
    ...httpRoutes.map((object): Route => ({ kind: 'HTTPRoute', object })),
    ...grpcRoutes.map((object): Route => ({ kind: 'GRPCRoute', object })),
    ...tlsRoutes.map((object): Route => ({ kind: 'TLSRoute', object })),
    ...tcpRoutes.map((object): Route => ({ kind: 'TCPRoute', object })),
  ].filter(({ object }) => object.metadata.deletionTimestamp === undefined);
}

/** Returns the Gateways whose GatewayClass specifies Gantry's controller. */
export function servedGateways({
  gateways,
  classes,
}: Pick<GatewayClusterState, 'gateways' | 'classes'>): Gateway[] {
  const own = new Set(
    classes
      .filter(({ spec }) => spec.controllerName === gatewayController)
      .map(({ metadata }) => metadata.name),
  );
  return gateways.filter(
    ({ metadata, spec }) => own.has(spec.gatewayClassName) && metadata.deletionTimestamp === undefined,
  );
}
