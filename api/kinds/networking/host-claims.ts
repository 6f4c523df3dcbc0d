/**
 * A host claim records that an Ingress or a Gateway API route requests a host name, and since when. The API
 * server stores the times in an annotation (server/admission/host-claims.ts). If several objects request the
 * same host, controllers give precedence to the oldest claim. Pure functions.
 *
 * If a claim has no recorded time, the creation time of its object is used.
 */
import type { KubeObject } from '../../meta/object-meta.ts';
import type { Ingress } from './ingress.ts';

/**
 * Annotation on Ingress and routes, set by the API server. A JSON object with the RFC 3339 time at which the object
 * first requested each of its host names.
 */
export const hostClaimsAnnotation = 'gantry.dev/host-claims';
/**
 * Annotation on Ingress, set by users. The namespaces that may use hosts which match the Ingress's wildcard host,
 * separated by commas, or `*` for all.
 */
export const shareWildcardAnnotation = 'gantry.dev/share-wildcard-with';

/**
 * An Ingress claims each host name that its rules use. A rule without a host name matches every host, and
 * claims this special value instead.
 */
export const anyHostClaim = '*';
/**
 * Gantry records which host names each Ingress requests (its host claims). A default backend that applies to
 * all hosts has no host name, so it is recorded under this key instead.
 */
export const defaultBackendClaim = 'defaultBackend';
/**
 * If several Ingresses list the same host name, the one that listed it first owns the host. The API server
 * therefore records in an annotation when an Ingress first listed each host. This prefix marks the entries
 * for hosts in `spec.tls` (`tls:example.com`), as opposed to hosts in `spec.rules` (`example.com`). The two
 * are kept apart because only a rule can reserve all hosts that match a wildcard.
 */
export const tlsClaimPrefix = 'tls:';

export function ingressClaims({ spec }: Pick<Ingress, 'spec'>): string[] {
  const { rules = [], tls = [], defaultBackend } = spec ?? {};
  return [
    ...new Set([
      ...rules.map(({ host }) => host?.toLowerCase() || anyHostClaim),
      ...tls.flatMap(({ hosts = [] }) => hosts.map((host) => `${tlsClaimPrefix}${host.toLowerCase()}`)),
      ...(defaultBackend && !rules.some(({ host }) => host) ? [defaultBackendClaim] : []),
    ]),
  ];
}

interface ParentReference {
  group: string;
  kind: string;
  name: string;
  namespace?: string;
  sectionName?: string;
  port?: number;
}

export interface ClaimingRoute extends KubeObject {
  spec: { parentRefs?: readonly ParentReference[]; hostnames?: readonly string[] };
}

/**
 * Returns a key for one hostname of a route on one of the route's parents. For example, `infra/shared/https
 * shop.example` is the host `shop.example` on listener `https` of the Gateway `infra/shared`. An empty
 * `hostname` means all hosts.
 */
export function routeClaim({ metadata }: KubeObject, parent: ParentReference, hostname: string): string {
  const { namespace = metadata.namespace, name, sectionName, port, group, kind } = parent;
  const isGateway = kind === 'Gateway' && group === 'gateway.networking.k8s.io';
  const place = [namespace, name, sectionName].filter(Boolean).join('/') + (port ? `:${port}` : '');
  return `${isGateway ? '' : `${kind}.${group}/`}${place} ${hostname || anyHostClaim}`;
}

export function routeClaims(route: ClaimingRoute): string[] {
  const { parentRefs = [], hostnames = [] } = route.spec;
  return parentRefs.flatMap((parent) =>
    (hostnames.length > 0 ? hostnames : ['']).map((hostname) => routeClaim(route, parent, hostname)),
  );
}

/**
 * Returns the time since which an Ingress or route has claimed each of its host names, in Unix milliseconds.
 * The times are read from an annotation on the object. Skips entries that cannot be parsed.
 */
export function recordedClaims({ metadata }: KubeObject): Map<string, number> {
  const text = metadata.annotations?.[hostClaimsAnnotation];
  if (text === undefined) return new Map();
  try {
    const times = Object.entries(JSON.parse(text) as Record<string, string>);
    return new Map(times.flatMap(([claim, time]) => (Date.parse(time) ? [[claim, Date.parse(time)]] : [])));
  } catch {
    return new Map();
  }
}

export function creationMs({ metadata }: KubeObject): number {
  return Date.parse(metadata.creationTimestamp ?? '') || 0;
}
