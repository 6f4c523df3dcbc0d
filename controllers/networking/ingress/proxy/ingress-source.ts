/** Provides the routes of all Ingresses in Gantry's IngressClasses to the proxy. */
import { ingressDestinations } from '../../../../api/kinds/networking/ingress-names.ts';
import { ConfigMap, Ingress, IngressClass } from '../../../../api/kinds/resources.ts';
import { Informer } from '../../../../client/informer.ts';
import { decideRoutes } from '../decide-routes.ts';
import { destinationsKey } from '../destinations/destination.ts';
import { authSecretsOf, secretsOf, servedIngresses } from '../served-ingresses.ts';
import type { InformerDependencies, RouteSource } from './route-syncer.ts';

export function ingressSource(dependencies: InformerDependencies): RouteSource {
  const ingresses = new Informer({ ...dependencies, resource: Ingress });
  const classes = new Informer({ ...dependencies, resource: IngressClass });
  const { namespace, name } = ingressDestinations;
  const scope = { namespace, fieldSelector: `metadata.name=${name}` };
  const destinations = new Informer({ ...dependencies, resource: ConfigMap, scope });
  const approvals = () => destinations.cache.get(destinationsKey)?.data;
  const served = () => ({ ingresses: ingresses.cache.list(), classes: classes.cache.list() });
  return {
    informers: [ingresses, classes, destinations],
    secrets: () =>
      servedIngresses(served()).flatMap((ingress) => [...secretsOf(ingress), ...authSecretsOf(ingress)]),
    routes: (backends) => decideRoutes({ ...backends, ...served(), approvals }).routes,
  };
}
