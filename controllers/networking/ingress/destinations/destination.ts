/**
 * Resolves the hosts that `ExternalName` Services and authentication URLs name. The proxies run on the node's
 * network, so they can reach more than the author of an Ingress can. They therefore connect to a destination
 * outside the author's namespace only at the addresses that reconcile.ts has approved. Pure functions.
 */

import type { IngressBackend } from '../../../../api/kinds/networking/ingress.ts';
import { ingressDestinations } from '../../../../api/kinds/networking/ingress-names.ts';
import { interpretIngress } from '../../../../api/kinds/networking/ingress-settings.ts';
import type { EndpointSlice, Ingress, Service } from '../../../../api/kinds/resources.ts';
import { familyOf } from '../../../../lib/ip-address.ts';
import { tryParseJson } from '../../../../lib/json.ts';
import { protocolOf, type ResolvedBackend, resolveBackend } from '../backend.ts';
import type { Server } from '../routes.ts';

/** A Service, by its `namespace/name`, or a host outside the cluster. */
export type Destination = { service: string; port: number } | { host: string; port: number };

export interface Approval {
  /** The addresses that the namespace may reach. Unset if it may reach every endpoint of a Service. */
  addresses?: readonly string[];
  /** Set if the host resolves to the ingress proxies themselves. */
  isIngress?: true;
  /** Why the destination has no approved address. */
  problem?: string;
}

/** The approvals of one namespace, keyed by `destinationKey`. The ConfigMap has one JSON entry per namespace. */
export type Approvals = Readonly<Record<string, Approval>>;

/** The `namespace/name` of the ConfigMap that holds the approvals. */
export const destinationsKey = `${ingressDestinations.namespace}/${ingressDestinations.name}`;

export interface DestinationLookup {
  service(key: string): Service | undefined;
  slices(key: string): readonly EndpointSlice[];
  /** Returns the data of the ConfigMap that holds the approvals. */
  approvals?(): Readonly<Record<string, string>> | undefined;
}

type Services = Pick<DestinationLookup, 'service'>;

export const destinationKey = (destination: Destination): string =>
  `${'service' in destination ? destination.service : destination.host}:${destination.port}`;

/** The key of the fallback approval, which applies to every destination that has no entry of its own. */
export const anyOther = '*';

const maxAliases = 3;

/** Resolves a host as the cluster's DNS does for a pod in `namespace`, and follows `ExternalName` Services. */
export function destinationOf(
  { host, port, namespace }: { host: string; port: number; namespace: string },
  cluster: Services,
): Destination {
  for (let aliases = 0; ; aliases++) {
    const service = serviceNamed(host, namespace, cluster);
    if (service === undefined) return { host, port };
    const { type, externalName = '' } = cluster.service(service)?.spec ?? {};
    if (type !== 'ExternalName' || aliases === maxAliases) return { service, port };
    host = externalName.replace(/\.$/, '');
  }
}

function serviceNamed(host: string, namespace: string, cluster: Services): string | undefined {
  const [, name, other, suffix] =
    /^([a-z0-9-]+)(?:\.([a-z0-9-]+)(\.svc(?:\.cluster\.local|\.[a-z0-9-]+)?)?)?$/.exec(host) ?? [];
  if (name === undefined) return undefined;
  const key = `${other ?? namespace}/${name}`;
  // Names such as `web.shop` may also be public DNS names, so they count as a Service only if that Service exists.
  const isCertain = other === undefined || suffix === '.svc' || suffix === '.svc.cluster.local';
  return isCertain || cluster.service(key) ? key : undefined;
}

/** Returns the destination of a backend whose Service has type `ExternalName` and the requested port. */
export function aliasDestination(
  namespace: string,
  { service: wanted }: IngressBackend,
  cluster: Services,
): (Destination & { appProtocol?: string | undefined }) | undefined {
  const spec = wanted && cluster.service(`${namespace}/${wanted.name}`)?.spec;
  if (spec?.type !== 'ExternalName') return undefined;
  const { name, number } = wanted?.port ?? {};
  const listed = spec.ports?.find((each) => (name ? each.name === name : each.port === number));
  const port = typeof listed?.targetPort === 'number' ? listed.targetPort : (listed?.port ?? number);
  if (port === undefined || port < 1 || port > 65_535) return undefined;
  const host = (spec.externalName ?? '').replace(/\.$/, '');
  return { ...destinationOf({ host, port, namespace }, cluster), appProtocol: listed?.appProtocol };
}

/** Returns the destinations of an Ingress that need approval. */
export function foreignDestinations(ingress: Ingress, cluster: Services): Destination[] {
  const { namespace = '' } = ingress.metadata;
  const { defaultBackend, rules = [] } = ingress.spec ?? {};
  const backends = rules.flatMap(({ http }) => http?.paths ?? []).map(({ backend }) => backend);
  const { host, port = 0 } = interpretIngress(ingress).settings.externalAuth?.url ?? {};
  return [
    ...(host === undefined ? [] : [destinationOf({ host, port, namespace }, cluster)]),
    ...[...backends, defaultBackend ?? {}].flatMap(
      (each) => aliasDestination(namespace, each, cluster) ?? [],
    ),
  ].filter((destination) => !isLocal(destination, namespace));
}

const isLocal = (destination: Destination, namespace: string): boolean =>
  'service' in destination && destination.service.startsWith(`${namespace}/`);

export interface ResolvedDestination extends ResolvedBackend {
  isIngress?: true | undefined;
  /** Whether the servers are only those endpoints of a Service that this namespace may reach. */
  isPartial?: boolean;
}

/** Returns the servers of a destination that `namespace` may reach. */
export function resolveDestination(
  destination: Destination & { appProtocol?: string | undefined },
  namespace: string,
  cluster: DestinationLookup,
): ResolvedDestination {
  const { port } = destination;
  const key = destinationKey(destination);
  const approvals = approvalsIn(cluster.approvals?.(), namespace);
  const approval: Approval | undefined = isLocal(destination, namespace)
    ? {}
    : (approvals[key] ?? approvals[anyOther]);
  if (!approval || approval.problem !== undefined) {
    const message = approval?.problem ?? `the controller ingress-destinations has not checked ${key} yet`;
    return { servers: new Map(), problem: { reason: 'BadBackend', message } };
  }
  const { addresses, isIngress } = approval;
  if ('service' in destination) {
    const { service: name } = destination;
    const found = resolveBackend(cluster.service(name), { name, port: { number: port } }, () =>
      cluster.slices(name),
    );
    if (!addresses) return found;
    const servers = new Map([...found.servers].filter(([, { address }]) => addresses.includes(address)));
    return { ...found, servers, isPartial: true };
  }
  const protocol = protocolOf(destination.appProtocol);
  const name = familyOf(destination.host) === undefined ? { serverName: destination.host } : {};
  const servers = (addresses ?? []).flatMap((address): [string, Server][] =>
    familyOf(address) ? [[`${address}:${port}`, { address, port, protocol, ...name }]] : [],
  );
  return { port, servers: new Map(servers), isIngress };
}

const parsed = new WeakMap<object, Map<string, Approvals>>();

/** Returns the approvals of a namespace from the data of the ConfigMap. */
export function approvalsIn(
  data: Readonly<Record<string, string>> | undefined,
  namespace: string,
): Approvals {
  if (!data) return {};
  const all = parsed.get(data) ?? new Map(Object.entries(data).map(([key, text]) => [key, parse(text)]));
  parsed.set(data, all);
  return all.get(namespace) ?? {};
}

function parse(text: string): Approvals {
  // An invalid entry counts as empty. The controller restores an entry that someone has edited.
  return tryParseJson<Approvals>(text) ?? {};
}
