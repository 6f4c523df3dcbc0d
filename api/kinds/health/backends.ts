/** Lists the Services to which an Ingress or a Gateway API route sends requests. Pure functions. */
import { type HTTPRoute, type Ingress, Service } from '../resources.ts';

export interface RouteBackend {
  name: string;
  port: number | string | undefined;
  /** The JSON pointer of the backend in its route. */
  path: string;
}

export function ingressBackends(ingress: Ingress): RouteBackend[] {
  const { defaultBackend, rules = [] } = ingress.spec ?? {};
  return [
    { service: defaultBackend?.service, path: '/spec/defaultBackend' },
    ...rules.flatMap(({ http }, rule) =>
      (http?.paths ?? []).map(({ backend }, at) => ({
        service: backend.service,
        path: `/spec/rules/${rule}/http/paths/${at}`,
      })),
    ),
  ].flatMap(({ service, path }) =>
    service ? [{ name: service.name, port: service.port?.name ?? service.port?.number, path }] : [],
  );
}

/** Lists a route's backend Services, except for those in other namespaces and those with a weight of 0. */
export function routeBackends(route: HTTPRoute): RouteBackend[] {
  const { namespace: own } = route.metadata;
  return (route.spec.rules ?? []).flatMap(({ backendRefs = [] }, rule) =>
    backendRefs.flatMap(({ kind = Service.kind, namespace = own, name, port, weight }, at) =>
      kind === Service.kind && namespace === own && weight !== 0
        ? [{ name, port, path: `/spec/rules/${rule}/backendRefs/${at}` }]
        : [],
    ),
  );
}
