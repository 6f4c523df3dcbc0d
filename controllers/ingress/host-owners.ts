/**
 * Which namespace owns each host of the Ingresses: the one with the oldest claim (api/kinds/networking/host-claims.ts). A wildcard
 * rule also reserves the hosts under it, except those that were claimed before it. Pure.
 */
import {
  creationMs,
  defaultBackendClaim,
  ingressClaims,
  recordedClaims,
  shareWildcardAnnotation,
  tlsClaimPrefix,
} from '../../api/kinds/networking/host-claims.ts';
import type { Ingress } from '../../api/kinds/resources.ts';
import { byAge } from '../by-age.ts';

export interface HostClaim {
  ingress: Ingress;
  /** A host name, a wildcard, `anyHostClaim` or `defaultBackendClaim`. */
  host: string;
  sinceMs: number;
  /** It comes from `spec.rules`, not from `spec.tls`. */
  isRule: boolean;
  /** It was made before the API server recorded claims, and keeps the precedence that it had then. */
  isLegacy: boolean;
}

export class HostOwners {
  readonly #owners = new Map<string, HostClaim>();
  /** By wildcard: the rules of its owner. A wildcard in `spec.tls` reserves nothing, as teams often share such a certificate. */
  readonly #wildcardRules = new Map<string, HostClaim[]>();

  /** `ingresses`: all that Gantry serves. */
  constructor(ingresses: readonly Ingress[]) {
    const claims = ingresses.flatMap(claimsOf).sort(byPrecedence);
    for (const claim of claims) this.#add(claim);
  }

  /** The claim of another namespace that keeps the Ingress from this host. */
  rivalOf({ metadata: { namespace = '' } }: Ingress, host: string): HostClaim | undefined {
    const owner = this.#owners.get(host);
    if (owner) return owner.ingress.metadata.namespace === namespace ? undefined : owner;
    if (!host.includes('.')) return undefined;
    const rules = this.#wildcardRules.get(wildcardOver(host)) ?? [];
    return rules.some(({ ingress }) => isOpenTo(ingress, namespace)) ? undefined : rules[0];
  }

  /** The Ingress with the oldest claim. */
  ownerOf(host: string): Ingress | undefined {
    return this.#owners.get(host)?.ingress;
  }

  /** A host under the wildcard that another namespace claimed before the wildcard's owner did. */
  olderHostUnder(wildcard: string): HostClaim | undefined {
    const owner = this.#owners.get(wildcard);
    if (!owner || owner.isLegacy) return undefined;
    return [...this.#owners.values()].find(
      ({ host, ingress, sinceMs }) =>
        wildcardOver(host) === wildcard &&
        sinceMs < owner.sinceMs &&
        ingress.metadata.namespace !== owner.ingress.metadata.namespace,
    );
  }

  #add(claim: HostClaim): void {
    const { ingress, host, isRule, isLegacy } = claim;
    const keepsHost = isLegacy && isRule && !this.#owners.has(host);
    if (!keepsHost && this.rivalOf(ingress, host)) return;
    if (!this.#owners.has(host)) this.#owners.set(host, claim);
    if (isRule && host.startsWith('*.'))
      this.#wildcardRules.set(host, [...(this.#wildcardRules.get(host) ?? []), claim]);
  }
}

function claimsOf(ingress: Ingress): HostClaim[] {
  const recorded = recordedClaims(ingress);
  return ingressClaims(ingress).map((claim) => {
    const isTls = claim.startsWith(tlsClaimPrefix);
    return {
      ingress,
      host: isTls ? claim.slice(tlsClaimPrefix.length) : claim,
      sinceMs: recorded.get(claim) ?? creationMs(ingress),
      isRule: !isTls && claim !== defaultBackendClaim,
      isLegacy: !recorded.has(claim),
    };
  });
}

/** Earlier versions never let a host in `spec.tls` take a host from a rule; an upgrade must not change that. */
function byPrecedence(left: HostClaim, right: HostClaim): number {
  const rankOf = ({ isLegacy, isRule }: HostClaim): number => (isLegacy && !isRule ? 1 : 0);
  const difference = rankOf(left) - rankOf(right) || left.sinceMs - right.sinceMs;
  return difference || (left.ingress === right.ingress ? 0 : byAge(left.ingress, right.ingress));
}

/** In an Ingress, `*` stands for exactly one label. */
export const wildcardOver = (host: string): string => host.replace(/^[^.]*/, '*');

function isOpenTo({ metadata }: Ingress, namespace: string): boolean {
  const shared = metadata.annotations?.[shareWildcardAnnotation]?.split(',') ?? [];
  return metadata.namespace === namespace || shared.some((name) => [namespace, '*'].includes(name.trim()));
}
