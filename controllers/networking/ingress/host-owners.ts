/**
 * Determines which namespace owns each Ingress host. An Ingress claims a host by listing it, and the
 * namespace with the oldest claim owns the host (see api/kinds/networking/host-claims.ts). A rule with a
 * wildcard host also reserves all hosts that match the wildcard. Hosts that were claimed before the wildcard
 * keep their owner. Pure functions.
 */
import {
  creationMs,
  defaultBackendClaim,
  ingressClaims,
  recordedClaims,
  shareWildcardAnnotation,
  tlsClaimPrefix,
} from '../../../api/kinds/networking/host-claims.ts';
import type { Ingress } from '../../../api/kinds/resources.ts';
import { byAge } from '../../toolkit/by-age.ts';

export interface HostClaim {
  ingress: Ingress;
  /**
   * The claimed host name or wildcard, or a special value: `anyHostClaim` for rules without a host, or
   * `defaultBackendClaim` for the default backend.
   */
  host: string;
  sinceMs: number;
  /** Whether the Ingress names this host in `spec.rules` rather than in `spec.tls`. */
  isRule: boolean;
  /**
   * True if there is no record of when the Ingress first listed this host, because an older Gantry version
   * wrote the Ingress. The Ingress's creation time is used instead. As in that version, a host in
   * `spec.rules` then wins over the same host in another Ingress's `spec.tls`.
   */
  isLegacy: boolean;
}

export class HostOwners {
  readonly #owners = new Map<string, HostClaim>();
  /**
   * Keeps other namespaces from taking `a.example.com` once one namespace routes `*.example.com`. For each
   * wildcard host in `spec.rules`, this holds the first claim, the namespace that owns the wildcard (`openTo`),
   * and the namespaces that each of the owner's Ingresses shares it with.
   *
   * A wildcard that appears only in `spec.tls` reserves no hosts, because teams often share a wildcard
   * certificate.
   */
  readonly #wildcardRules = new Map<
    string,
    { first: HostClaim; openTo: Set<string>; shared: ReadonlySet<string>[] }
  >();

  /** Determines which namespace owns each host. `ingresses` must contain all Ingresses that Gantry serves. */
  constructor(ingresses: readonly Ingress[]) {
    const claims = ingresses.flatMap(claimsOf).sort(byPrecedence);
    for (const claim of claims) this.#add(claim);
  }

  /**
   * Checks whether the Ingress may use `host`. Returns undefined if it may. If another namespace listed the
   * host first, directly or through a wildcard, returns the record of that namespace's Ingress.
   */
  conflictingOwner({ metadata: { namespace = '' } }: Ingress, host: string): HostClaim | undefined {
    const owner = this.#owners.get(host);
    if (owner) return owner.ingress.metadata.namespace === namespace ? undefined : owner;
    if (!host.includes('.')) return undefined;
    const wildcard = this.#wildcardRules.get(wildcardOver(host));
    if (!wildcard || wildcard.openTo.has(namespace)) return undefined;
    return wildcard.shared.some((names) => names.has(namespace) || names.has('*'))
      ? undefined
      : wildcard.first;
  }

  /** Returns the Ingress that owns this host name, which is the Ingress that listed the host first. */
  ownerOf(host: string): Ingress | undefined {
    return this.#owners.get(host)?.ingress;
  }

  /**
   * Finds an Ingress in another namespace that claimed a matching host name before the wildcard was claimed.
   * For example, an older claim on `shop.example.com` conflicts with `*.example.com`. Returns the older
   * claim, or undefined if there is none.
   */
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
    if (!keepsHost && this.conflictingOwner(ingress, host)) return;
    if (!this.#owners.has(host)) this.#owners.set(host, claim);
    if (!isRule || !host.startsWith('*.')) return;
    const wildcard = this.#wildcardRules.get(host) ?? { first: claim, openTo: new Set<string>(), shared: [] };
    this.#wildcardRules.set(host, wildcard);
    wildcard.openTo.add(ingress.metadata.namespace ?? '');
    const shared = sharedWith(ingress);
    if (shared.size > 0) wildcard.shared.push(shared);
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

/**
 * A sort comparator that decides who gets a host name that several Ingresses list. Each argument is one
 * Ingress's use of a host, and the winner sorts first. Normally the earliest use wins.
 *
 * The exception is a use in `spec.tls` that dates from an older Gantry version. It loses to all other kinds
 * of use. In those versions `spec.rules` always won over `spec.tls`, and an upgrade must not change a host's
 * owner.
 */
function byPrecedence(left: HostClaim, right: HostClaim): number {
  const rankOf = ({ isLegacy, isRule }: HostClaim): number => (isLegacy && !isRule ? 1 : 0);
  const difference = rankOf(left) - rankOf(right) || left.sinceMs - right.sinceMs;
  return difference || (left.ingress === right.ingress ? 0 : byAge(left.ingress, right.ingress));
}

/**
 * Returns the wildcard host that matches `host`, such as `*.example.com` for `www.example.com`. In an
 * Ingress, `*` matches exactly one DNS label.
 */
export const wildcardOver = (host: string): string => host.replace(/^[^.]*/, '*');

const sharedNames = new WeakMap<Ingress, ReadonlySet<string>>();

function sharedWith(ingress: Ingress): ReadonlySet<string> {
  const written = ingress.metadata.annotations?.[shareWildcardAnnotation];
  const names = sharedNames.get(ingress) ?? new Set(written?.split(',').map((name) => name.trim()));
  sharedNames.set(ingress, names);
  return names;
}
