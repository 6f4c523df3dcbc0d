/**
 * Host claims: which hosts an Ingress or a Gateway API route asks for, and since when. The API server records the times in an
 * annotation (server/admission/host-claims.ts), and the controllers give precedence to the oldest claim. Pure.
 *
 * A claim without a recorded time is as old as its object.
 */
import type { KubeObject } from '../../meta/object-meta.ts';
import type { Ingress } from './ingress.ts';

/** JSON: claim → RFC 3339 time. Only the API server writes it. */
export const hostClaimsAnnotation = 'gantry.dev/host-claims';
/** On an Ingress with a wildcard host: the namespaces that may claim hosts under it, separated by commas, or `*` for all. */
export const shareWildcardAnnotation = 'gantry.dev/share-wildcard-with';

/** The claim of rules without a host. */
export const anyHostClaim = '*';
/** The claim of the default backend for all hosts. */
export const defaultBackendClaim = 'defaultBackend';
/** Distinguishes a host in `spec.tls` from the same host in `spec.rules`. */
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

/** `infra/shared/https shop.example`: a hostname on a parent. An empty `hostname` stands for all hosts. */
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

/** Claim → milliseconds since the epoch. Entries that cannot be read are left out. */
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
