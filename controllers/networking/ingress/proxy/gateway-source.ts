/** Provides the routes of a single Gateway to its proxy. */
import { certificatesNamedBy } from '../../../../api/kinds/gateways/reference-checks.ts';
import {
  Gateway,
  GatewayClass,
  GRPCRoute,
  HTTPRoute,
  Namespace,
  ReferenceGrant,
  TCPRoute,
  TLSRoute,
} from '../../../../api/kinds/resources.ts';
import { Informer } from '../../../../client/informer.ts';
import { servedGateways } from '../../gateway/cluster-state.ts';
import { decideGateway } from '../../gateway/decide-gateway.ts';
import type { InformerDependencies, RouteSource } from './route-syncer.ts';

/**
 * Returns an object that supplies the proxy with the routes of one Gateway. `key` is the Gateway's
 * `namespace/name`. It supplies no routes while the Gateway does not exist, or while the Gateway's
 * GatewayClass belongs to another controller.
 */
export function gatewaySource(key: string, dependencies: InformerDependencies): RouteSource {
  const classes = new Informer({ ...dependencies, resource: GatewayClass });
  const gateways = new Informer({ ...dependencies, resource: Gateway });
  const httpRoutes = new Informer({ ...dependencies, resource: HTTPRoute });
  const grpcRoutes = new Informer({ ...dependencies, resource: GRPCRoute });
  const tlsRoutes = new Informer({ ...dependencies, resource: TLSRoute });
  const tcpRoutes = new Informer({ ...dependencies, resource: TCPRoute });
  const grants = new Informer({ ...dependencies, resource: ReferenceGrant });
  const namespaces = new Informer({ ...dependencies, resource: Namespace });
  const own = (): Gateway | undefined => {
    const gateway = gateways.cache.get(key);
    return gateway && servedGateways({ gateways: [gateway], classes: classes.cache.list() })[0];
  };
  return {
    informers: [classes, gateways, httpRoutes, grpcRoutes, tlsRoutes, tcpRoutes, grants, namespaces],
    secrets() {
      const gateway = own();
      return gateway ? certificatesNamedBy(gateway, grants.cache.list()) : [];
    },
    routes(backends) {
      const gateway = own() ?? emptyGateway;
      return decideGateway(gateway, {
        ...backends,
        classes: classes.cache.list(),
        gateways: [gateway],
        httpRoutes: httpRoutes.cache.list(),
        grpcRoutes: grpcRoutes.cache.list(),
        tlsRoutes: tlsRoutes.cache.list(),
        tcpRoutes: tcpRoutes.cache.list(),
        grants: grants.cache.list(),
        labels: (namespace) => namespaces.cache.get(namespace)?.metadata.labels ?? {},
      }).routes;
    },
  };
}

const emptyGateway = {
  metadata: { name: '' },
  spec: { gatewayClassName: '', listeners: [] },
} as unknown as Gateway;
