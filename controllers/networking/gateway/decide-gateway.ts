/**
 * Computes the routing tables for a Gateway's proxies, and the status of the Gateway and its routes. This
 * same code runs in every proxy and in the gateway controller, which writes the statuses. Pure functions.
 *
 * Invariant: every value in `routes` was validated or generated here. The values are therefore safe to write
 * to HAProxy's files and control socket.
 */

import type { BackendReference, ParentReference } from '../../../api/kinds/gateways/reference-shapes.ts';
import { creationMs, recordedClaims, routeClaim } from '../../../api/kinds/networking/host-claims.ts';
import { trustedProxiesOf } from '../../../api/kinds/networking/nginx/trusted-proxies.ts';
import type { Gateway } from '../../../api/kinds/resources.ts';
import { keyOf } from '../../../api/meta/object-meta.ts';
import { byAge } from '../../toolkit/by-age.ts';
import { type Plan, planName, type WeightedBackend } from '../ingress/plans.ts';
import {
  type Certificate,
  type PortProtocol,
  type Problem,
  type Retry,
  type Routes,
  refused,
  type Server,
  unavailable,
} from '../ingress/routes.ts';
import { emptySummary, type Summary } from '../ingress/summary.ts';
import { type Attachment, attachmentsOf, entryLimiter } from './attachments.ts';
import { type ResolvedBackendRef, resolveBackendRef, resolveMirror } from './backends.ts';
import { type GatewayClusterState, type Route, routesIn } from './cluster-state.ts';
import { commonHosts, mostSpecific, patternsOver } from './hostnames.ts';
import { isServed, type ValidatedListener, validateListeners } from './listeners.ts';
import { addPathEntries, type MatchCandidate } from './path-precedence.ts';
import { retryOf } from './retry.ts';
import { denyingRuleOf, type Rule, ruleOf } from './rules.ts';

export interface RouteParentResult {
  route: Route;
  parent: ParentReference;
  /** The reason why the route as a whole was rejected. Unset if the route was not rejected. */
  refusal?: Problem;
  /**
   * Describes the rules that were dropped from the route. Set only if the route's other rules are still
   * served.
   */
  partly?: Problem;
  /**
   * Describes the unsupported settings in the route's rules that were ignored. Those rules are still served,
   * without these settings.
   */
  ignoredSettings?: Problem;
  /**
   * The reason and message for the route's ResolvedRefs=False condition. Set if the route references an
   * object that does not exist, or one that it is not allowed to reference.
   */
  unresolved?: Problem;
}

export interface GatewayDecision {
  gateway: Gateway;
  listeners: readonly (ValidatedListener & { attachedRoutes: number })[];
  verdicts: readonly RouteParentResult[];
  routes: Routes;
  summary: Summary;
}

/** `routes` may leave out those that do not name the Gateway. */
export function decideGateway(
  gateway: Gateway,
  world: GatewayClusterState,
  routes: readonly Route[] = routesIn(world),
): GatewayDecision {
  const listeners = validateListeners(gateway, world);
  const builder = new GatewayRoutesBuilder(listeners, world);
  const withinLimit = entryLimiter();
  const attachments = routes
    .toSorted((left, right) => byAge(left.object, right.object))
    .flatMap((route) => withinLimit(attachmentsOf(route, { gateway, listeners, labels: world.labels })));
  builder.findKindConflicts(attachments);
  for (const attachment of attachments) builder.add(attachment);
  builder.finish();
  const attached = (name: string): number =>
    new Set(
      builder.verdicts.flatMap(({ route, refusal }, index) =>
        !refusal && attachments[index]?.listeners.some(({ listener }) => listener.name === name)
          ? [route.object]
          : [],
      ),
    ).size;
  return {
    gateway,
    verdicts: builder.verdicts,
    routes: { ...builder.routes, trustedProxies: trustedProxiesOf(gateway).trusted },
    summary: builder.summary,
    listeners: listeners.map((listener) => ({ ...listener, attachedRoutes: attached(listener.name) })),
  };
}

/** A virtual host on a listener, with the route matches that apply to it. */
interface VirtualHost {
  listener: ValidatedListener;
  host: string;
  candidates: MatchCandidate[];
  /**
   * Where the proxy sends connections for this host. Set only by TLSRoutes and TCPRoutes. The value names
   * either one backend, or a routing plan that splits the connections among several backends (see
   * ../ingress/plans.ts).
   */
  target?: string;
  /**
   * The time at which the TLSRoute or TCPRoute that serves this host name first listed the name. If several
   * routes list the same name, the route with the earliest time gets the traffic.
   */
  claimedMs?: number;
}

/**
 * Records that a route wants to serve one host name on a Gateway listener. If routes compete for a host name,
 * the one that listed the name first wins. `claimedMs` is the time at which this route first listed it.
 */
interface VirtualHostClaim {
  site: VirtualHost;
  attachment: Attachment;
  claimedMs: number;
}

interface ParsedRules {
  rules: (Rule | Problem)[];
  /**
   * The rules that the proxy applies: one entry for each of the route's rules, in the same order. A supported
   * rule appears unchanged. An unsupported rule is either replaced by a rule that denies the matching
   * requests, or dropped. The entry for a dropped rule is undefined.
   */
  served: (Rule | undefined)[];
  unresolved: Problem | undefined;
  ignoredSettings: string[];
}

class GatewayRoutesBuilder {
  readonly verdicts: RouteParentResult[] = [];
  readonly summary = emptySummary();
  readonly routes = {
    hosts: new Map<string, string>(),
    exact: new Map<string, string>(),
    prefixes: new Map<string, string>(),
    rules: new Map<string, string>(),
    plans: new Map<string, Plan>(),
    backends: new Map<string, ReadonlyMap<string, Server>>(),
    retries: new Map<string, Retry>(),
    certificates: new Map<string, Certificate>(),
    challenges: new Map<string, string>(),
    ports: new Map<number, PortProtocol>(),
  } satisfies Routes;
  readonly #cluster: GatewayClusterState;
  readonly #listeners: readonly ValidatedListener[];
  readonly #sites = new Map<string, VirtualHost>();
  readonly #rules = new Map<object, ParsedRules>();
  /**
   * An HTTPRoute and a GRPCRoute cannot share a host name. The route that listed the name first wins, and the
   * other is rejected. This map supplies the winner for the rejection message. It has one entry for each
   * rejected parentRef of a losing route.
   */
  readonly #conflicts = new Map<Attachment, Route>();
  /** The backends that each route references, keyed by route object. */
  readonly #named = new Map<object, ResolvedBackendRef[]>();

  constructor(listeners: readonly ValidatedListener[], world: GatewayClusterState) {
    this.#cluster = world;
    this.#listeners = listeners.filter(isServed);
    for (const listener of this.#listeners) {
      // Register the listener's hostname even if it has no routes, so that requests for that hostname do not
      // fall through to another listener.
      this.#siteOf(listener, listener.hostname);
      this.#addPort(listener);
      this.#addCertificates(listener);
    }
  }

  /**
   * Records conflicts between route kinds. An HTTPRoute and a GRPCRoute cannot share a host. If both list the
   * same host, the route that listed it later is rejected.
   */
  findKindConflicts(attachments: readonly Attachment[]): void {
    if (!attachments.some(({ route }) => route.kind === 'GRPCRoute')) return;
    const claims = attachments
      .filter(({ route }) => hasRules(route) && this.#read(route).served.some(Boolean))
      .flatMap((attachment) => this.#claimsOf(attachment))
      .sort((left, right) => left.claimedMs - right.claimedMs);
    // Two hosts overlap if one covers the other. So index each claim by its host (`at`), and by each wildcard that
    // covers the host (`under`). Each list is sorted oldest first.
    const held = new Map<string, VirtualHostClaim[]>();
    const firstIn = (key: string): VirtualHostClaim[] => {
      const list = held.get(key) ?? [];
      while (list[0] && this.#conflicts.has(list[0].attachment)) list.shift();
      return list.slice(0, 1);
    };
    const order = new Map(claims.map((claim, index) => [claim, index]));
    for (const claim of claims) {
      const { site, attachment } = claim;
      const { kind } = attachment.route;
      const keysOf = (of: string, own: string, above: string): string[] => [
        `${of} ${site.listener.name} ${own} ${site.host}`,
        ...patternsOver(site.host).map((pattern) => `${of} ${site.listener.name} ${above} ${pattern}`),
      ];
      const [first] = keysOf(kind === 'GRPCRoute' ? 'HTTPRoute' : 'GRPCRoute', 'under', 'at')
        .flatMap(firstIn)
        .sort((left, right) => order.get(left)! - order.get(right)!);
      if (first) this.#conflicts.set(attachment, first.attachment.route);
      else
        for (const key of keysOf(kind, 'at', 'under'))
          if (!held.get(key)?.push(claim)) held.set(key, [claim]);
    }
  }

  add(attachment: Attachment): void {
    const { route, parent, problem } = attachment;
    const result: RouteParentResult = { route, parent, ...(problem ? { refusal: problem } : {}) };
    this.verdicts.push(result);
    const { unresolved, ...found } = hasRules(route)
      ? this.#addRules(route, attachment)
      : this.#addConnections(route, attachment);
    if (unresolved) result.unresolved = unresolved;
    if (!problem) Object.assign(result, found);
    if (result.refusal) return;
    for (const { service, isReady } of this.#named.get(route.object) ?? [])
      this.summary.backends.set(service, isReady);
  }

  finish(): void {
    for (const [name, { listener, host, candidates, target }] of this.#sites) {
      const { port, protocol, isPassthrough } = listener;
      // Skip a host that has no usable rules, because every route for it is rejected or empty. Requests for
      // the host then go to routes with a less specific hostname, such as a wildcard.
      if (host !== listener.hostname && candidates.length === 0 && target === undefined) continue;
      if (protocol === 'TCP') {
        this.routes.exact.set(`${port}/`, target ?? refused);
        continue;
      }
      this.routes.hosts.set(`${port}/${host.replace(/^\*/, '')}`, name);
      if (host.startsWith('*')) this.routes.hosts.set(`${port}/*`, name);
      addPathEntries(name, candidates, this.routes);
      if (this.routes.ports.get(port) !== 'tls') continue;
      // Map the SNI name to the connection's next hop. With TLS passthrough, that is the backend. Otherwise
      // it is an HAProxy frontend that terminates TLS.
      if (protocol === 'HTTPS') this.routes.exact.set(name, `https-${port}`);
      else if (isPassthrough) this.routes.exact.set(name, target ?? refused);
      else {
        this.routes.exact.set(name, `open-${port}`);
        this.routes.exact.set(`${name}/`, target ?? refused);
      }
    }
  }

  #siteOf(listener: ValidatedListener, host: string): VirtualHost {
    const name = `${listener.port}/${host || '*'}`;
    const site = this.#sites.get(name) ?? { listener, host, candidates: [] };
    this.#sites.set(name, site);
    return site;
  }

  /**
   * Returns the virtual hosts that a route claims. A virtual host is a hostname on one of the Gateway's
   * listeners. Only the listeners to which the route is attached are considered. A hostname is omitted if
   * another listener on the same port matches it more specifically.
   */
  #claimsOf(attachment: Attachment): VirtualHostClaim[] {
    const { listeners, parent } = attachment;
    const { object } = attachment.route;
    if (listeners.length === 0) return [];
    const recorded = recordedClaims(object);
    const written =
      'hostnames' in object.spec && object.spec.hostnames?.length ? object.spec.hostnames : [''];
    const times = written.map((hostname) => ({
      hostname,
      sinceMs: recorded.get(routeClaim(object, parent, hostname)) ?? creationMs(object),
    }));
    return listeners.flatMap(({ listener, hosts }) => {
      const claimedMs = new Map<string, number>();
      for (const { hostname, sinceMs } of times)
        for (const host of commonHosts(listener.hostname, [hostname]))
          claimedMs.set(host, Math.min(sinceMs, claimedMs.get(host) ?? sinceMs));
      const samePort = this.#listeners.filter(({ port }) => port === listener.port);
      return hosts
        .filter((host) => mostSpecific(samePort, ({ hostname }) => hostname, host) === listener)
        .map((host) => ({
          site: this.#siteOf(listener, host),
          attachment,
          claimedMs: claimedMs.get(host)!,
        }));
    });
  }

  #addPort({ port, protocol }: ValidatedListener): void {
    const known = this.routes.ports.get(port);
    const own =
      protocol === 'TLS' ? 'tls' : protocol === 'HTTPS' ? 'https' : protocol === 'HTTP' ? 'http' : 'tcp';
    this.routes.ports.set(port, known === 'tls' ? known : own);
  }

  /**
   * Decides which host names are served with this listener's certificates. The choice must depend only on the
   * host name, because the TLS handshake reveals nothing else (SNI). A host name goes to the listener whose
   * hostname matches it most specifically. If several of that listener's certificates are valid for the name,
   * the first one is used.
   */
  #addCertificates({ certificates, hostname }: ValidatedListener): void {
    const taken = new Set([...this.routes.certificates.values()].flatMap(({ hosts }) => hosts));
    const showing = this.#listeners.filter((each) => each.certificates.length > 0);
    const isNext = (host: string): boolean =>
      !taken.has(host) && mostSpecific(showing, (each) => each.hostname, host)?.hostname === hostname;
    for (const { key, pem, hosts, firstToExpire } of certificates) {
      this.summary.certificates.push(firstToExpire);
      const known = this.routes.certificates.get(key);
      const free = hosts.filter(isNext);
      for (const host of free) taken.add(host);
      const isDefault = known?.isDefault || hostname === '';
      this.routes.certificates.set(key, {
        pem,
        hosts: [...(known?.hosts ?? []), ...free],
        ...(isDefault ? { isDefault } : {}),
      });
    }
  }

  #addRules(
    route: Extract<Route, { kind: 'HTTPRoute' | 'GRPCRoute' }>,
    attachment: Attachment,
  ): Omit<RouteParentResult, 'route' | 'parent'> {
    const { rules, served, unresolved, ignoredSettings } = this.#read(route);
    const about = unresolved ? { unresolved } : {};
    const unsupported = rules.flatMap((rule, index) =>
      'reason' in rule ? [`rule ${index} ${rule.message}`] : [],
    );
    const reason = 'UnsupportedValue';
    const other = this.#conflicts.get(attachment);
    if (other) {
      const message = `${other.kind} ${keyOf(other.object)} claimed one of this route's hostnames first; an HTTPRoute and a GRPCRoute cannot share a hostname`;
      return { ...about, refusal: { reason: 'HostnameConflict', message } };
    }
    for (const { site, claimedMs } of this.#claimsOf(attachment)) {
      const listenerPort = { port: site.listener.port, isTls: site.listener.protocol === 'HTTPS' };
      for (const [index, rule] of served.entries()) {
        if (!rule) continue;
        for (const [at, match] of rule.matches.entries())
          site.candidates.push({ route, rule, match, at: [index, at], listenerPort, claimedMs });
      }
    }
    if (unsupported.length > 0 && unsupported.length === rules.length)
      return { ...about, refusal: { reason, message: unsupported.join('; ') } };
    return {
      ...about,
      ...(unsupported.length > 0
        ? { partly: { reason, message: `Dropped Rule: ${unsupported.join('; ')}` } }
        : {}),
      ...(ignoredSettings.length > 0
        ? { ignoredSettings: { reason, message: ignoredSettings.join('; ') } }
        : {}),
    };
  }

  /** Parses a route's rules. The result is cached, so a route with several parentRefs is parsed once. */
  #read(route: Extract<Route, { kind: 'HTTPRoute' | 'GRPCRoute' }>): ParsedRules {
    const known = this.#rules.get(route.object);
    if (known) return known;
    let unresolved: Problem | undefined;
    const ignoredSettings: string[] = [];
    const rules = (route.object.spec.rules ?? []).map((rule, index) => {
      const { retry, ignoredSettings: ignored } = retryOf(rule);
      ignoredSettings.push(...ignored.map((each) => `rule ${index} ${each}`));
      const shares = (rule.backendRefs ?? []).map((reference) => {
        const found = this.#shareOf(route, reference, retry);
        unresolved ??= found.problem;
        return found.share;
      });
      const copies = (rule.filters ?? []).flatMap(({ requestMirror }) => {
        if (!requestMirror) return [];
        const found = resolveMirror(route, requestMirror, this.#cluster);
        unresolved ??= found.problem;
        return found.copies ?? [];
      });
      const hasNoBackend = shares.every(({ weight }) => weight === 0);
      const isGrpc = route.kind === 'GRPCRoute';
      return ruleOf(route, rule, { shares: isGrpc && hasNoBackend ? [unavailableBackend] : shares, copies });
    });
    const served = (route.object.spec.rules ?? []).map((rule, index) => {
      const found = rules[index];
      return found && 'reason' in found ? denyingRuleOf(route, rule) : found;
    });
    const read = { rules, served, unresolved, ignoredSettings };
    this.#rules.set(route.object, read);
    return read;
  }

  #shareOf(route: Route, reference: BackendReference, retry?: Retry): ResolvedBackendRef {
    const { backends, retries } = this.routes;
    const found = resolveBackendRef(route, reference, { cluster: this.#cluster, backends, retry });
    if (retry && !found.problem) retries.set(found.share.backend, retry);
    this.#named.set(route.object, [...(this.#named.get(route.object) ?? []), found]);
    return found;
  }

  /**
   * Adds a TLSRoute or TCPRoute to the Gateway's routing tables. If several routes request the same port and
   * host, the earliest request wins.
   */
  #addConnections(
    route: Extract<Route, { kind: 'TLSRoute' | 'TCPRoute' }>,
    attachment: Attachment,
  ): Omit<RouteParentResult, 'route' | 'parent'> {
    let unresolved: Problem | undefined;
    const shares = (route.object.spec.rules[0]?.backendRefs ?? []).map((reference): WeightedBackend => {
      const found = this.#shareOf(route, reference);
      unresolved ??= found.problem;
      return found.problem ? { ...found.share, backend: refused } : found.share;
    });
    const [only, ...others] = shares;
    const isPlain = only !== undefined && others.length === 0 && only.weight > 0;
    for (const { site, claimedMs } of this.#claimsOf(attachment)) {
      if (site.claimedMs !== undefined && site.claimedMs <= claimedMs) continue;
      site.claimedMs = claimedMs;
      const id = planName(`${site.listener.port}/${site.host || '*'}`);
      site.target = isPlain ? only.backend : id;
      if (isPlain) this.routes.plans.delete(id);
      else this.routes.plans.set(id, { shares });
    }
    return unresolved ? { unresolved } : {};
  }
}

function hasRules(route: Route): route is Extract<Route, { kind: 'HTTPRoute' | 'GRPCRoute' }> {
  return route.kind === 'HTTPRoute' || route.kind === 'GRPCRoute';
}

/**
 * The fallback backend for a gRPC rule that has no usable backends. gRPC clients get the status UNAVAILABLE.
 */
const unavailableBackend: WeightedBackend = { backend: unavailable, weight: 1 };
