/**
 * Records when an Ingress or a Gateway API route first listed ("claimed") each host name. The times are
 * stored in an annotation. A host belongs to the namespace that claimed it first. Another namespace cannot
 * take the host by adding it to an older Ingress or route.
 *
 * Invariant: the annotation is derived only from the stored objects and the clock. Any value that a client
 * writes is discarded.
 */

import { names } from '../../kinds/names.ts';
import {
  type ClaimingRoute,
  creationMs,
  hostClaimsAnnotation,
  ingressClaims,
  recordedClaims,
  routeClaims,
} from '../../kinds/networking/host-claims.ts';
import type { Ingress } from '../../kinds/resources.ts';
import type { AnyObject } from '../../meta/object-meta.ts';
import { isOwnIngress } from '../access/ingress-references.ts';
import type { Call } from '../call.ts';

/** Sets or removes the annotation that records when an Ingress claimed each of its hosts. */
export function recordIngressHosts(call: Call, ingress: AnyObject, old?: AnyObject): void {
  record(ingress, ingressTimes(call, ingress, old));
}

/** Sets or removes the annotation that records when a route claimed each of its hosts. */
export function recordRouteHosts(call: Call, route: AnyObject, old?: AnyObject): void {
  record(route, old ? routeTimes(call, route, old) : new Map());
}

/**
 * Returns the time at which the Ingress first claimed each of its host names. If the Ingress adds a host that
 * another Ingress in the same namespace already lists, it inherits the other Ingress's earlier time. A team
 * can thus move a host between its Ingresses without losing the host to another namespace.
 */
function ingressTimes({ backend: { cache, clock } }: Call, object: AnyObject, old?: AnyObject): Times {
  // Only an Ingress with a Gantry-managed IngressClass claims host names. An Ingress that switches from
  // another controller's class therefore claims its hosts at the time of the switch.
  const claimsOf = (ingress?: AnyObject): string[] =>
    ingress && isOwnIngress(cache, ingress) ? ingressClaims(ingress as Ingress) : [];
  const { times, added } = compare(claimsOf(object), claimsOf(old), old);
  if (added.length === 0) return times;
  const { namespace = '', name } = object.metadata;
  const nowMs = clock.now();
  const inherited = new Map(added.map((claim) => [claim, nowMs]));
  for (const other of cache.kind(names.Ingress).list({ namespace })) {
    if (other.key === `${namespace}/${name}`) continue;
    const older = [...other.fact(allTimes)].filter(
      ([claim, sinceMs]) => sinceMs < (inherited.get(claim) ?? 0),
    );
    if (older.length === 0 || !isOwnIngress(cache, other.parse())) continue;
    for (const [claim, sinceMs] of older) inherited.set(claim, sinceMs);
  }
  return new Map([...times, ...inherited]);
}

/** Returns the time at which an Ingress claimed each host. Callers memoize it, as Ingresses can number thousands. */
function allTimes(ingress: AnyObject): Times {
  const recorded = recordedClaims(ingress);
  const claims = ingressClaims(ingress as Ingress);
  return new Map(claims.map((claim) => [claim, recorded.get(claim) ?? creationMs(ingress)]));
}

/**
 * Returns the time at which each host name was added to a Gateway API route. Hosts that the route has had
 * since its creation get no entry, because the route's creation time applies to them.
 */
function routeTimes({ backend: { clock } }: Call, object: AnyObject, old: AnyObject): Times {
  const claimsOf = (route: AnyObject): string[] => routeClaims(route as ClaimingRoute);
  const { times, added } = compare(claimsOf(object), claimsOf(old), old);
  for (const claim of added) times.set(claim, clock.now());
  return times;
}

type Times = Map<string, number>;

/**
 * If several Ingresses or routes list the same host name, the one that listed it first takes precedence. An
 * update must therefore preserve the time at which the object first listed each host.
 *
 * Compares the object's hosts after the update (`claims`) with its hosts `before`. Returns the recorded
 * `times` of the hosts that remain, and the hosts that were `added`, which have no time yet.
 */
function compare(claims: string[], before: string[], old?: AnyObject): { times: Times; added: string[] } {
  const [wanted, had] = [new Set(claims), new Set(before)];
  const recorded = old ? [...recordedClaims(old)] : [];
  return {
    times: new Map(recorded.filter(([claim]) => wanted.has(claim) && had.has(claim))),
    added: claims.filter((claim) => !had.has(claim)),
  };
}

function record(object: AnyObject, times: Times): void {
  const entries = [...times].map(([claim, sinceMs]) => [claim, new Date(sinceMs).toISOString()]);
  const text = entries.length > 0 ? JSON.stringify(Object.fromEntries(entries)) : undefined;
  const { annotations: { [hostClaimsAnnotation]: written, ...others } = {}, ...metadata } = object.metadata;
  if (written === text) return;
  const annotations = text === undefined ? others : { ...others, [hostClaimsAnnotation]: text };
  object.metadata = Object.keys(annotations).length > 0 ? { ...metadata, annotations } : metadata;
}
