/**
 * Computes the ingress proxies' routing tables from Ingresses and the objects that they reference. Every
 * proxy runs this code to configure itself. The ingress controller runs the same code to report problems.
 * Pure functions.
 *
 * Each host belongs to one namespace (see host-owners.ts). If two Ingresses in that namespace list the same
 * host and path, the older Ingress wins. An invalid rule does not affect other rules.
 *
 * Invariant: every value in the result was validated or generated here, so it is safe to write to HAProxy's
 * files and control socket.
 */
import {
  automatic,
  certificateAnnotation,
  challengeAnnotation,
  isThumbprint,
} from '../../api/kinds/certificates/certificate-names.ts';
import { defaultBackendClaim, shareWildcardAnnotation } from '../../api/kinds/networking/host-claims.ts';
import { notServedMessage, unsupportedAnnotations } from '../../api/kinds/networking/ingress-annotations.ts';
import { classNameOf, ingressController } from '../../api/kinds/networking/ingress-names.ts';
import { deniedMessage, interpretIngress } from '../../api/kinds/networking/ingress-settings.ts';
import { nginxPrefix, quoted } from '../../api/kinds/networking/nginx/annotation-reader.ts';
import { looksLikePattern, pathPatternsOf } from '../../api/kinds/networking/nginx/path-pattern.ts';
import type { EndpointSlice, Ingress, IngressClass, Secret, Service } from '../../api/kinds/resources.ts';
import { dnsSubdomainError } from '../../api/meta/names.ts';
import { keyOf } from '../../api/meta/object-meta.ts';
import { byAge } from '../by-age.ts';
import { AnnotatedIngresses, type RulePlace } from './annotations/annotated-ingresses.ts';
import { backendVariant } from './annotations/backend-variant.ts';
import { addPatternRoutes, type PatternRule, planNameFor } from './annotations/pattern-routes.ts';
import { certificateIn, namesOf } from './certificate.ts';
import { type HostClaim, HostOwners, wildcardOver } from './host-owners.ts';
import { type ResolvedIngressBackend, resolveIngressBackend } from './ingress-backend.ts';
import type { Plan } from './plans.ts';
import type { Authentication, RequestPolicy } from './policies.ts';
import { asPrefix, canonicalPath, patternPrefixes } from './request-path.ts';
import {
  anySite,
  type BackendOptions,
  type Certificate,
  defaultRule,
  fallback,
  forbidden,
  type Problem,
  type Routes,
  ruleName,
  type Server,
  unavailable,
} from './routes.ts';
import { emptySummary, type Summary } from './summary.ts';

export interface IngressClusterState {
  ingresses: readonly Ingress[];
  classes: readonly IngressClass[];
  /** Returns the Service with this `namespace/name` key. */
  service(key: string): Service | undefined;
  secret(key: string): Secret | undefined;
  /** Returns the EndpointSlices of the Service with this `namespace/name` key. */
  slices(key: string): readonly EndpointSlice[];
  /** Returns the data of the ConfigMap that lists the approved destinations (see destinations/). */
  approvals?(): Readonly<Record<string, string>> | undefined;
  /**
   * Returns the NetworkPolicies that block the ingress proxies from reaching these backend servers. This
   * method is optional. Only the ingress controller provides it, in order to warn users about such policies.
   */
  blockingPolicies?(namespace: string, servers: ReadonlyMap<string, Server>): readonly string[] | undefined;
}

export interface IngressDecision {
  routes: Routes;
  /** The problems of each Ingress that Gantry serves, keyed by `namespace/name`. */
  problems: ReadonlyMap<string, readonly Problem[]>;
  summaries: ReadonlyMap<string, Summary>;
}

type Path = NonNullable<NonNullable<NonNullable<Ingress['spec']>['rules']>[number]['http']>['paths'][number];
type Target = Path['backend'];

export function decideRoutes(world: IngressClusterState): IngressDecision {
  const ingresses = servedIngresses(world).sort(byAge);
  const builder = new IngressRoutesBuilder(world, ingresses);
  for (const ingress of ingresses) builder.addRules(ingress);
  for (const ingress of ingresses) builder.denyProtectedPaths(ingress);
  for (const ingress of ingresses) builder.addDefault(ingress);
  for (const ingress of ingresses) builder.addAppRoot(ingress);
  builder.addPatterns();
  for (const ingress of ingresses) builder.addCertificates(ingress);
  for (const ingress of ingresses) builder.addChallenges(ingress);
  return builder;
}

/** Returns the Ingresses whose IngressClass specifies Gantry's controller. */
export function servedIngresses({
  ingresses,
  classes,
}: Pick<IngressClusterState, 'ingresses' | 'classes'>): Ingress[] {
  const own = new Set(
    classes.filter(({ spec }) => spec?.controller === ingressController).map(({ metadata }) => metadata.name),
  );
  return ingresses.filter(
    (each) => own.has(classNameOf(each)) && each.metadata.deletionTimestamp === undefined,
  );
}

export function usesAutomaticCertificate({ metadata }: Ingress): boolean {
  return metadata.annotations?.[certificateAnnotation] === automatic;
}

/** Returns the `namespace/name` of each TLS Secret that the Ingress references. */
export function secretsOf({ metadata: { namespace }, spec }: Ingress): string[] {
  return (spec?.tls ?? []).flatMap(({ secretName }) => (secretName ? [`${namespace}/${secretName}`] : []));
}

/** Returns the `namespace/name` of the Secret with the Ingress's users and passwords, if it has one. */
export function authSecretsOf(ingress: Ingress): string[] {
  const { basicAuth } = interpretIngress(ingress).settings;
  return basicAuth ? [`${ingress.metadata.namespace}/${basicAuth.secret}`] : [];
}

/**
 * The maximum length of a path in an Ingress rule. Each path is written as one line of an HAProxy map file,
 * and HAProxy splits lines after 16 KiB. It would parse the rest of an overlong path as a separate rule.
 */
const maxPathLength = 4_000;

/**
 * Returns the HAProxy map keys that match requests for a denied Ingress path. Gantry denies a path if it
 * cannot enforce the access control that the Ingress asks for. If `pathType` is `Exact`, the keys are for
 * HAProxy's map of exact paths. Otherwise they are for its map of path prefixes.
 */
function deniedPaths(written: string, pathType: string): string[] {
  if (pathType === 'Exact') return [canonicalPath(written) ?? []].flat().filter(fitsMap);
  return patternPrefixes(written, { isPathPrefix: pathType === 'Prefix' }).filter(fitsMap);
}

const fitsMap = (path: string): boolean => path.length <= maxPathLength;

const deniedPlan = (rule: string): Plan => ({
  rule,
  isProtected: true,
  shares: [{ backend: forbidden, weight: 1 }],
});

const noBackend = { backend: unavailable, isExternal: false };

function takenMessage(site: string, { ingress, host }: Pick<HostClaim, 'ingress' | 'host'>): string {
  const what = site === anySite ? 'the catch-all host (rules without a host)' : `host ${site}`;
  return host === site
    ? `${what}: Ingress ${keyOf(ingress)} used this host first, so only the namespace of that Ingress can use the host`
    : `${what}: Ingress ${keyOf(ingress)} claimed ${host} first; to let this namespace use the host, the owner of that Ingress can list the namespace in its ${shareWildcardAnnotation} annotation`;
}

class IngressRoutesBuilder implements IngressDecision {
  readonly problems = new Map<string, Problem[]>();
  readonly summaries = new Map<string, Summary>();
  readonly routes = {
    hosts: new Map<string, string>(),
    exact: new Map<string, string>(),
    prefixes: new Map<string, string>(),
    rules: new Map<string, string>(),
    plans: new Map<string, Plan>(),
    backends: new Map<string, ReadonlyMap<string, Server>>(),
    backendOptions: new Map<string, BackendOptions>(),
    policies: new Map<string, RequestPolicy>(),
    authentication: new Map<string, Authentication>(),
    protectedSites: new Set<string>(),
    certificates: new Map<string, Certificate>(),
    challenges: new Map<string, string>(),
  } satisfies Routes;
  readonly #cluster: IngressClusterState;
  readonly #owners: HostOwners;
  readonly #annotated: AnnotatedIngresses;
  readonly #patterns: PatternRule[] = [];
  /** The protected paths that cannot be routed as written. Other rules must not serve their requests. */
  readonly #unroutable = new Set<Path>();
  /**
   * Keeps two namespaces from supplying a certificate for the same host, when no Ingress spec lists that host
   * and it appears only inside the certificates. Maps the host to the oldest Ingress with such a certificate.
   * Only that Ingress's namespace may supply the host's certificate.
   */
  readonly #certificateHosts = new Map<string, Ingress>();
  /** The Ingress that owns each route. A route is identified by its host and path. */
  readonly #claims = new Map<string, Ingress>();
  /** The hosts that have already been assigned a certificate. */
  readonly #certified = new Set<string>();
  /** Caches resolved backends by Service and port, because many rules share one. */
  readonly #found = new Map<string, ResolvedIngressBackend>();

  constructor(world: IngressClusterState, ingresses: readonly Ingress[]) {
    this.#cluster = world;
    this.#owners = new HostOwners(ingresses);
    this.#annotated = new AnnotatedIngresses(ingresses, world, this.#owners);
    this.routes.policies = this.#annotated.policies;
    this.routes.authentication = this.#annotated.authentication;
  }

  addRules(ingress: Ingress): void {
    const key = keyOf(ingress);
    this.problems.set(key, [...this.#annotated.add(ingress)]);
    this.summaries.set(key, emptySummary());
    for (const [index, { host = '', http }] of (ingress.spec?.rules ?? []).entries()) {
      const site = this.#siteFor(ingress, host);
      if (site === undefined) continue;
      if (site !== anySite) this.routes.hosts.set(site.replace(/^\*/, ''), site);
      if (this.#annotated.isProtected(ingress)) this.routes.protectedSites.add(site);
      for (const [at, path] of (http?.paths ?? []).entries()) {
        const place = { site, path: path.path || '/', rule: ruleName('Ingress', ingress, `${index}.${at}`) };
        if (this.#annotated.isPattern(ingress, place, path.pathType)) this.#addPattern(ingress, place, path);
        else this.#addPath(ingress, place, path);
      }
    }
  }

  /**
   * Denies requests for those paths of the Ingress whose access control annotations Gantry cannot
   * enforce. This step must run after all routing rules have been added. Otherwise a
   * request for a denied path could still reach the backend through another rule that has the same path or a
   * less specific one.
   */
  denyProtectedPaths(ingress: Ingress): void {
    for (const [index, { host, http }] of (ingress.spec?.rules ?? []).entries()) {
      const site = host?.toLowerCase() || anySite;
      for (const [at, rule] of (http?.paths ?? []).entries()) {
        const isDenied = this.#unroutable.has(rule) || this.#isDenied(ingress, rule.backend);
        if (!isDenied || this.#siteFor(ingress, host ?? '') === undefined) continue;
        const path = rule.path || '/';
        const isPattern = this.#annotated.isPattern(ingress, { site, path }, rule.pathType);
        const pathType = isPattern ? 'ImplementationSpecific' : rule.pathType;
        const isExact = pathType === 'Exact';
        this.routes.protectedSites.add(site);
        for (const denied of deniedPaths(path, pathType)) {
          const place = `${site}${denied}`;
          const claim = `${isExact ? '=' : ''}${place}`;
          const other = this.#claims.get(claim);
          const map = this.routes[isExact ? 'exact' : 'prefixes'];
          if (other && map.get(place) !== forbidden)
            this.#report(
              other,
              'Conflict',
              `requests for ${place} are rejected with 403, because Ingress ${keyOf(ingress)} or its backend Service protects this path with access control annotations that Gantry cannot enforce`,
            );
          map.set(place, forbidden);
          this.routes.rules.set(claim, ruleName('Ingress', ingress, `${index}.${at}`));
        }
      }
    }
  }

  /**
   * Adds the Ingress's default backend. Runs after all rules are added, because a rule for the same host and
   * path takes precedence.
   */
  addDefault(ingress: Ingress): undefined {
    const { defaultBackend, rules = [] } = ingress.spec ?? {};
    if (!defaultBackend) return;
    const rule = ruleName('Ingress', ingress, defaultRule);
    const planAt = (site: string): Plan => this.#planFor(ingress, { site, path: '/', rule }, defaultBackend);
    const anyHostPlan = planAt(anySite);
    for (const { host } of rules) {
      const site = host || anySite;
      if (this.#owners.conflictingOwner(ingress, site) || this.routes.prefixes.has(`${site}/`)) continue;
      this.#route(`${site}/`, planAt(site));
    }
    if (rules.some(({ host }) => host)) return;
    const first = this.#owners.ownerOf(defaultBackendClaim);
    if (first && first !== ingress)
      return this.#report(
        ingress,
        'Conflict',
        `spec.defaultBackend is ignored: Ingress ${keyOf(first)} already defines the default backend for all hosts`,
      );
    const { externalAuth } = this.#annotated.settingsOf(ingress);
    if (!externalAuth || externalAuth.url.host !== undefined) return this.#route(`=${fallback}`, anyHostPlan);
    // This backend also gets requests for the hosts of other namespaces, which would then decide who may use it.
    this.#report(
      ingress,
      'BadAuthUrl',
      deniedMessage('the auth-url of a default backend needs a fixed host'),
    );
    this.#route(`=${fallback}`, deniedPlan(rule));
  }

  /** Redirects `/` on each host of the Ingress to its application root, if it has one. */
  addAppRoot(ingress: Ingress): void {
    for (const [index, { host }] of (ingress.spec?.rules ?? []).entries()) {
      const site = host || anySite;
      if (this.#owners.conflictingOwner(ingress, site)) continue;
      const plan = this.#annotated.appRootPlan(ingress, {
        site,
        rule: ruleName('Ingress', ingress, `${index}.root`),
      });
      if (plan) this.#route(`=${site}/`, plan);
    }
  }

  /** Adds the paths that are regular expressions. Runs after all other routes are added, which they compete with. */
  addPatterns(): void {
    if (this.#patterns.length > 0) addPatternRoutes(this.#patterns, this.routes);
  }

  addCertificates(ingress: Ingress): void {
    for (const { hosts = [], secretName } of ingress.spec?.tls ?? []) {
      if (!secretName) continue;
      const key = `${ingress.metadata.namespace}/${secretName}`;
      const secret = this.#cluster.secret(key);
      // If an automatically issued certificate does not exist yet, do not report a problem here. The
      // certificates controller reports the progress of the issuance.
      if (!secret && usesAutomaticCertificate(ingress)) continue;
      const read = secret ? certificateIn(secret) : { problem: 'does not exist' };
      if ('problem' in read) {
        this.#report(
          ingress,
          'BadCertificate',
          `Secret ${secretName} ${read.problem}; a self-signed certificate is served instead`,
        );
        continue;
      }
      this.summaries.get(keyOf(ingress))?.certificates.push(read.certificate);
      const wanted = (hosts.length > 0 ? hosts : namesOf(read.certificate)).map((host) => host.toLowerCase());
      const allowed = wanted.flatMap((host) => this.#certifiableHosts(ingress, host));
      const other = allowed.find((host) => !read.certificate.checkHost(host.replace(/^\*/, 'any')));
      if (other)
        this.#report(
          ingress,
          'BadCertificate',
          `the certificate in Secret ${secretName} is not valid for host ${other}`,
        );
      const { hosts: known = [] } = this.routes.certificates.get(key) ?? {};
      const free = [...new Set(allowed)].filter((host) => !this.#certified.has(host));
      for (const host of free) this.#certified.add(host);
      if (known.length + free.length > 0)
        this.routes.certificates.set(key, { pem: read.pem, hosts: [...known, ...free] });
    }
  }

  /**
   * Configures the proxy to respond to ACME HTTP-01 challenges for the Ingress's hosts.
   *
   * This step must run after all routing rules have been added. An Ingress may list a host solely to get a
   * certificate for it, while a second Ingress has the routing rules for that host. If this step ran earlier,
   * the first Ingress could take the host away from the second.
   */
  addChallenges(ingress: Ingress): void {
    const thumbprint = ingress.metadata.annotations?.[challengeAnnotation];
    if (!isThumbprint(thumbprint)) return;
    const { rules = [], tls = [] } = ingress.spec ?? {};
    for (const host of [...rules.map((rule) => rule.host ?? ''), ...tls.flatMap(({ hosts = [] }) => hosts)]) {
      const site = host === '' ? undefined : this.#siteFor(ingress, host);
      if (site !== undefined) this.routes.challenges.set(site, thumbprint);
    }
  }

  /**
   * Returns the key under which the proxy's routing maps list this host name. If the name is invalid or
   * another namespace has claimed it, reports a problem on the Ingress and returns undefined.
   */
  #siteFor(ingress: Ingress, host: string): string | undefined {
    const name = host.toLowerCase();
    if (name !== '' && dnsSubdomainError(name.replace(/^\*\./, '')) !== undefined)
      return this.#report(ingress, 'BadHost', `${JSON.stringify(host)} is not a valid host name`);
    const site = name || anySite;
    const conflict = this.#owners.conflictingOwner(ingress, site);
    return conflict ? this.#report(ingress, 'HostTaken', takenMessage(site, conflict)) : site;
  }

  /**
   * Prevents an Ingress from supplying the TLS certificate for a host that another namespace owns. A host is
   * owned by the namespace that listed it first.
   *
   * `host` is one name for which the Ingress offers a certificate. Returns the names for which the proxy may
   * serve that certificate:
   * - `[host]`, if no other namespace owns `host`.
   * - An empty list, if another namespace owns `host` and it is not a wildcard.
   * - The Ingress's own hosts that match `host`, if it is a wildcard that another namespace owns. This lets
   *   teams share a wildcard certificate. For example, `*.example.com` gives `['a.example.com']` if the
   *   Ingress has a rule for that name and is allowed to use it.
   */
  #certifiableHosts(ingress: Ingress, host: string): string[] {
    const first = this.#certificateHosts.get(host) ?? ingress;
    if (first.metadata.namespace !== ingress.metadata.namespace)
      this.#report(ingress, 'HostTaken', takenMessage(host, { ingress: first, host }));
    else if (this.#siteFor(ingress, host) !== undefined) {
      if (!this.#owners.ownerOf(host)) this.#certificateHosts.set(host, first);
      return [host];
    }
    return (ingress.spec?.rules ?? [])
      .map((rule) => rule.host?.toLowerCase() ?? '')
      .filter(
        (own) => own !== host && wildcardOver(own) === host && !this.#owners.conflictingOwner(ingress, own),
      );
  }

  #addPattern(ingress: Ingress, place: RulePlace, rule: Path): undefined {
    const { site, path } = place;
    const pattern = pathPatternsOf(ingress).get(path)!;
    if ('problem' in pattern) {
      if (this.#annotated.isProtected(ingress)) this.#unroutable.add(rule);
      return this.#report(ingress, 'BadPath', pattern.problem);
    }
    if (!this.#claim(ingress, { claim: `~${site}${path}`, shown: `${site}${path}` }, rule)) return;
    const plan = this.#planFor(ingress, { ...place, isPattern: true }, rule.backend);
    this.#patterns.push({ site, path, program: pattern.program, plan });
  }

  #addPath(ingress: Ingress, place: RulePlace, rule: Path): undefined {
    const { site, path: written } = place;
    const path = canonicalPath(written);
    if (path === undefined)
      return this.#report(
        ingress,
        'BadPath',
        `path ${JSON.stringify(written)} can never match a request; a path must start with "/" and must not contain "//", a "." or ".." segment, a backslash, %2F or %5C`,
      );
    if (path.length > maxPathLength)
      return this.#report(
        ingress,
        'BadPath',
        `path ${written.slice(0, 40)}… is longer than ${maxPathLength} characters after URL encoding`,
      );
    if (looksLikePattern(written)) {
      const hint = `use pathType Prefix with a plain path, or set the annotation ${nginxPrefix}use-regex to "true"`;
      this.#report(ingress, 'LiteralPath', `path ${quoted(written)} is taken literally; ${hint}`);
    }
    const claim = rule.pathType === 'Exact' ? `=${site}${path}` : `${site}${asPrefix(path)}`;
    if (this.#claim(ingress, { claim, shown: `${site}${path}` }, rule))
      this.#route(claim, this.#planFor(ingress, place, rule.backend));
  }

  /** Returns whether this is the first rule for its host and path. */
  #claim(ingress: Ingress, { claim, shown }: { claim: string; shown: string }, rule: Path): boolean {
    const first = this.#claims.get(claim);
    if (!first) this.#claims.set(claim, ingress);
    else if (first !== ingress) {
      this.#report(ingress, 'Conflict', `${shown} is already routed by the older Ingress ${keyOf(first)}`);
      if (this.#annotated.isProtected(ingress) && !this.#annotated.isProtected(first))
        this.#unroutable.add(rule);
    }
    return !first;
  }

  /**
   * Adds a route. `claim` is its host and path, after `=` if the path is exact. A route without a policy names
   * its backend directly, so that its requests do not run the proxy's script.
   */
  #route(claim: string, plan: Plan): undefined {
    const { exact, prefixes, plans, rules } = this.routes;
    const [map, place] = claim.startsWith('=') ? [exact, claim.slice(1)] : [prefixes, claim];
    if (plan.policy === undefined) {
      map.set(place, plan.shares[0]?.backend ?? unavailable);
      rules.set(claim, plan.rule ?? '');
      return;
    }
    const name = planNameFor(claim);
    plans.set(name, plan);
    map.set(place, name);
    rules.delete(claim);
  }

  #planFor(ingress: Ingress, place: RulePlace, target: Target): Plan {
    const { rule } = place;
    if (this.#isDenied(ingress, target)) return deniedPlan(rule);
    // An Ingress that redirects all requests needs a backend only to be valid.
    const isUnused = this.#annotated.settingsOf(ingress).redirect !== undefined;
    const found = isUnused ? noBackend : this.#backendFor(ingress, target);
    return (
      this.#annotated.planFor(ingress, place, found) ?? {
        rule,
        shares: [{ backend: found.backend, weight: 1 }],
      }
    );
  }

  #backendFor(ingress: Ingress, { service: wanted }: Target): { backend: string; isExternal: boolean } {
    if (!wanted) {
      this.#report(ingress, 'BadBackend', 'only Service backends are supported');
      return noBackend;
    }
    const { namespace = '' } = ingress.metadata;
    const key = `${namespace}/${wanted.name}`;
    const place = `${key} ${wanted.port?.name} ${wanted.port?.number}`;
    const found = this.#found.get(place) ?? resolveIngressBackend(namespace, wanted, this.#cluster);
    this.#found.set(place, found);
    const port = found.port ?? wanted.port?.name ?? wanted.port?.number;
    this.summaries.get(keyOf(ingress))?.backends.set(`${key}:${port}`, found.servers.size > 0);
    if (found.problem)
      this.#report(ingress, found.problem.reason, `${found.problem.message}: requests get 503`);
    if (found.port === undefined) return noBackend;
    const blockers = this.#cluster.blockingPolicies?.(found.name.split(':', 1).join(), found.servers);
    if (blockers)
      this.#report(
        ingress,
        'PolicyRefuses',
        `NetworkPolicy ${blockers.join(', ')} blocks the ingress proxies from reaching tasks of Service ${wanted.name} on other nodes; allow the node addresses with an ipBlock`,
      );
    const { suffix, servers, options } = backendVariant(found.servers, this.#annotated.settingsOf(ingress));
    const backend = found.name + suffix;
    this.routes.backends.set(backend, servers);
    if (options) this.routes.backendOptions.set(backend, options);
    return { backend, isExternal: found.isExternal };
  }

  /**
   * Returns whether the Ingress or the backend's Service has access control annotations that Gantry cannot
   * enforce. The Service is checked too, because Kong and the HAProxy ingress controllers also read these
   * annotations from Services.
   */
  #isDenied(ingress: Ingress, { service: wanted }: Target): boolean {
    if (this.#annotated.isDenied(ingress)) return true;
    const service = wanted && this.#cluster.service(`${ingress.metadata.namespace}/${wanted.name}`);
    if (!service?.metadata.annotations) return false;
    const { access } = unsupportedAnnotations(service);
    if (access.length === 0) return false;
    this.#report(ingress, 'UnsupportedAccessControl', notServedMessage(`Service ${wanted?.name}`, access));
    return true;
  }

  #report(ingress: Ingress, reason: string, message: string): undefined {
    const problems = this.problems.get(keyOf(ingress))!;
    if (!problems.some((problem) => problem.message === message)) problems.push({ reason, message });
  }
}
