/** Provides the routes of all Ingresses in Gantry's IngressClasses to the proxy. */
import { Ingress, IngressClass } from '../../../api/kinds/resources.ts';
import { Informer } from '../../../client/informer.ts';
import { decideRoutes, secretsOf, servedIngresses } from '../decide-routes.ts';
import type { InformerDependencies, RouteSource } from './route-syncer.ts';

export function ingressSource(dependencies: InformerDependencies): RouteSource {
  const ingresses = new Informer({ ...dependencies, resource: Ingress });
  const classes = new Informer({ ...dependencies, resource: IngressClass });
  const served = () => ({ ingresses: ingresses.cache.list(), classes: classes.cache.list() });
  return {
    informers: [ingresses, classes],
    secrets: () => servedIngresses(served()).flatMap(secretsOf),
    routes: (backends) => decideRoutes({ ...backends, ...served() }).routes,
  };
}
