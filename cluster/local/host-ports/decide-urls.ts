/** Derives the URLs under which objects answer on the machine from the ports that are open. Pure functions. */

import { names } from '../../../api/kinds/names.ts';
import { isLocalhostName } from '../../../api/kinds/networking/localhost.ts';
import type { Gateway, HTTPRoute, Ingress, Service } from '../../../api/kinds/resources.ts';
import { gatewayOf } from '../../../api/kinds/services/gateway-proxies.ts';
import { isPublished, machineAddress } from '../../../api/kinds/services/host-ports.ts';
import { takenHostsAnnotation } from '../../../api/kinds/services/ingress-columns.ts';
import { schemeOf } from '../../../api/kinds/services/port-scheme.ts';
import { isConditionTrue } from '../../../api/meta/conditions.ts';
import { type KubeObject, keyOf } from '../../../api/meta/object-meta.ts';
import { commonHosts } from '../../../controllers/networking/gateway/hostnames.ts';
import type { PortSources } from './decide-ports.ts';
import type { LocalUrls } from './local-urls.ts';
import type { PortState } from './port-states.ts';

export interface UrlSources extends PortSources {
  /** The Ingresses of other controllers. They are listed without URLs, so that no command waits for them. */
  unserved: readonly Ingress[];
  gateways: readonly Gateway[];
  routes: readonly HTTPRoute[];
}

/** A Gateway's listener, with its port on the machine. */
type OpenListener = Gateway['spec']['listeners'][number] & { localPort: number | undefined };

const maxUrlsOfObject = 100;

export function decideUrls(sources: UrlSources, states: readonly PortState[]): LocalUrls[] {
  const owned = Map.groupBy(states, ({ automatic, namespace, service }) =>
    automatic === 'Ingress' ? automatic : `${namespace}/${service}`,
  );
  const statesOf = (service: Service): PortState[] => owned.get(keyOf(service)) ?? [];
  const services = Map.groupBy(sources.services.filter(isPublished), (service) => gatewayOf(service) ?? '');
  const listenersOf = (gateway: Gateway): OpenListener[] => {
    const own = services.get(keyOf(gateway))?.flatMap(statesOf) ?? [];
    return gateway.spec.listeners.map((listener) => ({
      ...listener,
      localPort: portFor(listener.port, own),
    }));
  };
  const listeners = new Map(sources.gateways.map((gateway) => [keyOf(gateway), listenersOf(gateway)]));
  const isClosed = (gateway: string): boolean => !listeners.get(gateway)?.some(({ localPort }) => localPort);
  const isUnattached = ({ metadata, status }: HTTPRoute): boolean =>
    (status?.parents ?? []).every(({ parentRef: { namespace = metadata.namespace, name } }) =>
      isClosed(`${namespace}/${name}`),
    );
  return [
    ...sources.ingresses.map((ingress) =>
      entryOf(names.Ingress, ingress, ingressUrls(ingress, owned.get('Ingress') ?? [])),
    ),
    ...sources.unserved.map((ingress) => entryOf(names.Ingress, ingress, [])),
    ...sources.gateways.map((gateway) => ({
      ...entryOf(
        names.Gateway,
        gateway,
        listenersOf(gateway).flatMap((each) => listenerUrls(each)),
      ),
      isPending: isClosed(keyOf(gateway)),
    })),
    ...sources.routes.map((route) => ({
      ...entryOf(names.HTTPRoute, route, routeUrls(route, listeners)),
      isPending: isUnattached(route),
    })),
    ...[...services.values()]
      .flat()
      .map((service) =>
        entryOf(names.Service, service, gatewayOf(service) ? [] : serviceUrls(service, statesOf(service))),
      ),
  ];
}

function entryOf({ kind }: { kind: string }, { metadata }: KubeObject, urls: readonly string[]): LocalUrls {
  const { namespace = '', name, resourceVersion = '' } = metadata;
  return { kind, namespace, name, resourceVersion, urls: [...new Set(urls)].slice(0, maxUrlsOfObject) };
}

function ingressUrls(ingress: Ingress, states: readonly PortState[]): string[] {
  const { rules = [], tls = [] } = ingress.spec ?? {};
  const secured = new Set(tls.flatMap(({ hosts = [] }) => (hosts.length > 0 ? hosts : '')));
  const hosts = rules.length > 0 ? rules.map(({ host = '' }) => host) : [''];
  const taken = new Set(ingress.metadata.annotations?.[takenHostsAnnotation]?.split(','));
  return hosts
    .filter((host) => !taken.has(host || '*'))
    .flatMap((host) =>
      ['', host, host.replace(/^[^.]+/, '*')].some((pattern) => secured.has(pattern))
        ? hostUrls('https', host, portFor(443, states))
        : hostUrls('http', host, portFor(80, states)),
    );
}

function routeUrls(
  { metadata, spec, status }: HTTPRoute,
  listeners: ReadonlyMap<string, OpenListener[]>,
): string[] {
  const attached = (status?.parents ?? [])
    .filter(({ conditions }) => isConditionTrue(conditions, 'Accepted'))
    .flatMap(({ parentRef: { namespace = metadata.namespace, name, sectionName, port } }) =>
      (listeners.get(`${namespace}/${name}`) ?? []).filter(
        (each) =>
          each.protocol.startsWith('HTTP') &&
          (sectionName ?? each.name) === each.name &&
          (port ?? each.port) === each.port,
      ),
    );
  return attached.slice(0, maxUrlsOfObject).flatMap((listener) => listenerUrls(listener, spec.hostnames));
}

function listenerUrls(
  { protocol, hostname = '', localPort }: OpenListener,
  routeHosts?: readonly string[],
): string[] {
  return commonHosts(hostname, routeHosts).flatMap((host) =>
    hostUrls(protocol.toLowerCase(), host, localPort),
  );
}

function serviceUrls({ spec: { ports = [] } }: Service, states: readonly PortState[]): string[] {
  return states.flatMap(({ wanted, port }) => {
    const entry = ports.find(
      (each) => each.port === wanted.servicePort && each.protocol.toLowerCase() === wanted.protocol,
    );
    return entry && port ? `${schemeOf(entry)}://${machineAddress(wanted, port)}` : [];
  });
}

function portFor(servicePort: number, states: readonly PortState[]): number | undefined {
  return states.find(({ wanted }) => wanted.servicePort === servicePort)?.port;
}

/** Returns the URL of a host, if its name leads to the machine. The empty host stands for any name. */
function hostUrls(scheme: string, host: string, port: number | undefined): string[] {
  const name = host || 'localhost';
  if (port === undefined || name.startsWith('*') || !isLocalhostName(name)) return [];
  const isDefault = ['http:80', 'https:443'].includes(`${scheme}:${port}`);
  return [`${scheme}://${name}${isDefault ? '' : `:${port}`}`];
}
