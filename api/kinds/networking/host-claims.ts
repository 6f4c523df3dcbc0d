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
 * The annotation that records since when an Ingress or route has requested each host name. The value is a
 * JSON object that maps each of these host claims to an RFC 3339 time. Only the API server writes the
 * annotation.
 */
export const hostClaimsAnnotation = 'gantry.dev/host-claims';
/**
 * Annotation on an Ingress that has a wildcard host. It lists the namespaces that may use hosts matching the
 * wildcard. The value is a comma-separated list, or `*` for all namespaces.
 */
export const shareWildcardAnnotation = 'gantry.dev/share-wildcard-with';

/**
 * An Ingress claims each host name that it uses. This is the key of the claim for a rule that specifies no
 * host. Such a rule matches every host.
 */
export const anyHostClaim = '*';
/**
 * An Ingress claims each host name that it uses, and each claim has a key. A default backend that applies to
 * all hosts has no host name, so its claim uses this special key.
 */
export const defaultBackendClaim = 'defaultBackend';
/**
 * An Ingress claims each host that it uses, and each claim has a key. The key for a host in `spec.tls` starts
 * with this prefix, so that it differs from the key for the same host in `spec.rules`.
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
 * Returns the key that identifies a route's request for a hostname on one parent, such as a Gateway listener.
 * An example is `infra/shared/https shop.example`. An empty `hostname` means all hosts.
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
