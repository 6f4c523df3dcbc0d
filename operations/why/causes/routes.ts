/** Finds why an Ingress or a Gateway API route does not serve requests. Pure functions. */

import { ingressBackends, type RouteBackend, routeBackends } from '../../../api/kinds/health/backends.ts';
import { builtInIngressClass, ingressProxy } from '../../../api/kinds/networking/ingress-names.ts';
import {
  Gateway,
  GatewayClass,
  type HTTPRoute,
  type Ingress,
  Service,
  Task,
} from '../../../api/kinds/resources.ts';
import { problemsOf } from '../../../api/kinds/services/ingress-columns.ts';
import { isProblem } from '../../../api/meta/health.ts';
import type { KubeObject } from '../../../api/meta/object-meta.ts';
import { idOf, referenceTo } from '../diagnosis.ts';
import type { ObjectGraph } from '../object-graph.ts';
import { type Cause, type Finding, leastHealthy } from './finding.ts';
import { missingObject } from './references.ts';
import { Remedies } from './remedies.ts';
import { examineRequests, failsRequests } from './requests.ts';

export function examineIngress(ingress: Ingress, graph: ObjectGraph): Finding {
  const { ingressClassName } = ingress.spec ?? {};
  const problems = problemsOf(ingress).map((line): Cause => {
    const [reason = '', ...rest] = line.split(': ');
    return { reason, message: rest.join(': ') };
  });
  const ofClass = problems.find(({ reason }) => reason === 'ClassNotFound');
  if (ofClass)
    return {
      cause: {
        ...ofClass,
        fix: new Remedies(ingress, graph).patch("Use Gantry's ingress controller", {
          ingressClassName: builtInIngressClass,
        }),
      },
    };
  const finding = examineBackends(ingress, ingressBackends(ingress), graph);
  const own = problems.find(({ reason }) => reason !== 'NoEndpoints');
  if (finding.cause || finding.program || (finding.next && isProblem(graph.health(finding.next))))
    return finding;
  if (own) return { cause: own };
  const { reason, message } = graph.health(ingress) ?? {};
  if (reason === 'CertificateExpired') {
    const certificates = (ingress.spec?.tls ?? []).map(
      ({ secretName, hosts }) => `Secret ${secretName} for ${hosts?.join(', ') ?? 'all hosts'}`,
    );
    return {
      cause: {
        reason,
        message: `${referenceTo(idOf(ingress))}: ${message}; it uses ${certificates.join(' and ')}`,
      },
    };
  }
  if (ingress.status.loadBalancer?.ingress?.length || ingressClassName !== builtInIngressClass)
    return finding;
  const inspect = {
    description: 'Check the ingress proxy, as an administrator',
    command: `gantry why job/${ingressProxy.name} -n ${ingressProxy.namespace}`,
  };
  return { ...finding, cause: { reason: 'NoAddress', message: 'no ingress proxy is ready yet', inspect } };
}

/** Examines an HTTP, gRPC, TLS or TCP route. Skips references to other namespaces, which its conditions cover. */
export function examineRoute(route: HTTPRoute, graph: ObjectGraph): Finding {
  const { namespace: own } = route.metadata;
  const parents = (route.spec.parentRefs ?? []).filter(
    ({ kind = Gateway.kind, namespace = own }) => kind === Gateway.kind && namespace === own,
  );
  for (const { name } of parents) {
    const cause = missingObject(route, { kind: Gateway, name, field: /\/parentRefs\/\d+\/name$/ }, graph);
    if (cause) return { cause };
    const gateway = graph.get(Gateway, route, name);
    if (gateway && (graph.health(gateway)?.state === 'Unavailable' || examineGateway(gateway, graph).cause))
      return { next: gateway };
  }
  // If no Gateway accepts the route, no request reaches the backends, so their state explains nothing.
  if (graph.health(route)?.reason === 'NotAccepted') return {};
  return examineBackends(route, routeBackends(route), graph);
}

export function examineGateway(gateway: Gateway, graph: ObjectGraph): Finding {
  if (graph.health(gateway)?.state === 'Healthy') return {};
  const reference = { kind: GatewayClass, name: gateway.spec.gatewayClassName, field: /\/gatewayClassName$/ };
  return { cause: missingObject(gateway, reference, graph) };
}

function examineBackends(route: KubeObject, backends: readonly RouteBackend[], graph: ObjectGraph): Finding {
  for (const backend of backends) {
    const reference = { kind: Service, name: backend.name, field: /\/(service|backendRefs\/\d+)\/name$/ };
    const cause = missingObject(route, reference, graph) ?? missingPort(route, backend, graph);
    if (cause) return { cause };
  }
  const services = backends.flatMap(({ name }) => graph.get(Service, route, name) ?? []);
  const next = leastHealthy(services, graph);
  if (next && graph.health(next)?.state === 'Healthy' && failsRequests(route, graph))
    return examineRequests(
      route,
      services.flatMap((each) => graph.related(Task).selectedBy(Task, each)),
      graph,
    );
  // Do not follow the chain from a failing route to a healthy Service, which cannot be the cause.
  return next && graph.health(next)?.state === 'Healthy' && isProblem(graph.health(route)) ? {} : { next };
}

function missingPort(
  route: KubeObject,
  { name, port, path }: RouteBackend,
  graph: ObjectGraph,
): Cause | undefined {
  const { ports = [], type } = graph.get(Service, route, name)?.spec ?? {};
  if (
    type === 'ExternalName' ||
    ports.length === 0 ||
    ports.some((each) => each.port === port || each.name === port)
  )
    return undefined;
  const meant = ports.length === 1 ? ports[0] : ports.find(({ targetPort }) => targetPort === port);
  return {
    reason: 'PortNotFound',
    message: `${referenceTo(idOf(route))} refers to port ${port} of Service ${name}, which has only ${ports.map((each) => each.port).join(', ')}`,
    fix: new Remedies(route, graph).replace(
      new RegExp(`^${path}/.*port`),
      port,
      typeof port === 'number' ? meant?.port : meant?.name,
    ),
  };
}
