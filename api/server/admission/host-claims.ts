/**
 * Records when an Ingress or a Gateway API route first asked for each of its hosts, so that editing an old object cannot take
 * a host that another namespace claimed in the meantime.
 *
 * Invariant: the annotation follows from the stored objects and the clock alone; whatever a client writes into it is discarded.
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
import { kindId } from '../objects/keys.ts';

const ingressKind = kindId(names.Ingress);
const routeKinds = [names.HTTPRoute, names.GRPCRoute, names.TLSRoute, names.TCPRoute].map(kindId);

/** Sets or removes the annotation of `object`. */
export function admitHostClaims(call: Call, object: AnyObject, old?: AnyObject): void {
  const kind = kindId(call.served.kind);
  if (kind === ingressKind) record(object, ingressTimes(call, object, old));
  else if (routeKinds.includes(kind)) record(object, old ? routeTimes(call, object, old) : new Map());
}

/** A new claim is as old as the same claim of another Ingress in the namespace: a team can move a host between Ingresses. */
function ingressTimes({ backend: { cache, clock } }: Call, object: AnyObject, old?: AnyObject): Times {
  // An Ingress of another controller claims nothing here, so changing its class starts new claims.
  const claimsOf = (ingress?: AnyObject): string[] =>
    ingress && isOwnIngress(cache, ingress) ? ingressClaims(ingress as unknown as Ingress) : [];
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

/** Computed once for each cached Ingress: a namespace may have thousands. */
function allTimes(ingress: AnyObject): Times {
  const recorded = recordedClaims(ingress);
  const claims = ingressClaims(ingress as unknown as Ingress);
  return new Map(claims.map((claim) => [claim, recorded.get(claim) ?? creationMs(ingress)]));
}

/** The Gateway API orders routes by creation time, so only claims that an edit adds are recorded. */
function routeTimes({ backend: { clock } }: Call, object: AnyObject, old: AnyObject): Times {
  const claimsOf = (route: AnyObject): string[] => routeClaims(route as unknown as ClaimingRoute);
  const { times, added } = compare(claimsOf(object), claimsOf(old), old);
  for (const claim of added) times.set(claim, clock.now());
  return times;
}

type Times = Map<string, number>;

/** The recorded times of the claims that remain, and the claims that are new. */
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
