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
import { ingressClassAnnotation, ingressController } from '../../api/kinds/networking/ingress-names.ts';
import type { EndpointSlice, Ingress, IngressClass, Secret, Service } from '../../api/kinds/resources.ts';
import { dnsSubdomainError } from '../../api/meta/names.ts';
import { keyOf } from '../../api/meta/object-meta.ts';
import { byAge } from '../by-age.ts';
import { type ResolvedBackend, resolveBackend } from './backend.ts';
import { certificateIn, namesOf } from './certificate.ts';
import { type HostClaim, HostOwners, wildcardOver } from './host-owners.ts';
import type { Plan } from './plans.ts';
import { asPrefix, canonicalPath, patternPrefixes } from './request-path.ts';
import {
  anySite,
  type Certificate,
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
  return ingresses.filter(({ metadata: { annotations = {}, deletionTimestamp }, spec }) => {
    const name = spec?.ingressClassName ?? annotations[ingressClassAnnotation] ?? '';
    return own.has(name) && deletionTimestamp === undefined;
  });
}

export function usesAutomaticCertificate({ metadata }: Ingress): boolean {
  return metadata.annotations?.[certificateAnnotation] === automatic;
}

/** Returns the `namespace/name` of each TLS Secret that the Ingress references. */
export function secretsOf({ metadata: { namespace }, spec }: Ingress): string[] {
  return (spec?.tls ?? []).flatMap(({ secretName }) => (secretName ? [`${namespace}/${secretName}`] : []));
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
    certificates: new Map<string, Certificate>(),
    challenges: new Map<string, string>(),
  } satisfies Routes;
  readonly #cluster: IngressClusterState;
  readonly #owners: HostOwners;
  /** The Ingresses that have access control annotations. Gantry does not enforce these annotations. */
  readonly #protected = new Set<Ingress>();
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
  readonly #found = new Map<string, ResolvedBackend>();

  constructor(world: IngressClusterState, ingresses: readonly Ingress[]) {
    this.#cluster = world;
    this.#owners = new HostOwners(ingresses);
  }

  addRules(ingress: Ingress): void {
    const key = keyOf(ingress);
    this.problems.set(key, []);
    this.summaries.set(key, emptySummary());
    const { access } = unsupportedAnnotations(ingress);
    if (access.length > 0) {
      this.#protected.add(ingress);
      this.#report(ingress, 'UnsupportedAccessControl', notServedMessage('the Ingress', access));
    }
    for (const [index, { host = '', http }] of (ingress.spec?.rules ?? []).entries()) {
      const site = this.#siteFor(ingress, host);
      if (site === undefined) continue;
      if (site !== anySite) this.routes.hosts.set(site.replace(/^\*/, ''), site);
      for (const [at, path] of (http?.paths ?? []).entries())
        this.#addPath(ingress, { site, rule: `${index}.${at}` }, path);
    }
  }

  /**
   * Denies requests for those paths of the Ingress that have access control annotations, because Gantry
   * cannot enforce these annotations. This step must run after all routing rules have been added. Otherwise a
   * request for a denied path could still reach the backend through another rule that has the same path or a
   * less specific one.
   */
  denyProtectedPaths(ingress: Ingress): void {
    for (const [index, { host, http }] of (ingress.spec?.rules ?? []).entries()) {
      const site = host?.toLowerCase() || anySite;
      for (const [at, { path = '', pathType, backend }] of (http?.paths ?? []).entries()) {
        if (!this.#isProtected(ingress, backend) || this.#siteFor(ingress, host ?? '') === undefined)
          continue;
        const isExact = pathType === 'Exact';
        for (const denied of deniedPaths(path || '/', pathType)) {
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
    const backend = this.#backendFor(ingress, defaultBackend);
    const rule = ruleName('Ingress', ingress, 'default');
    for (const { host } of rules) {
      const site = host || anySite;
      if (this.#owners.conflictingOwner(ingress, site) || this.routes.prefixes.has(`${site}/`)) continue;
      this.routes.prefixes.set(`${site}/`, backend);
      this.routes.rules.set(`${site}/`, rule);
    }
    if (rules.some(({ host }) => host)) return;
    const first = this.#owners.ownerOf(defaultBackendClaim);
    if (first && first !== ingress)
      return this.#report(
        ingress,
        'Conflict',
        `spec.defaultBackend is ignored: Ingress ${keyOf(first)} already defines the default backend for all hosts`,
      );
    this.routes.exact.set(fallback, backend);
    this.routes.rules.set(`=${fallback}`, rule);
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

  #addPath(
    ingress: Ingress,
    { site, rule }: { site: string; rule: string },
    { path: written = '', pathType, backend }: Path,
  ): undefined {
    const path = canonicalPath(written || '/');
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
    const isExact = pathType === 'Exact';
    const place = `${site}${isExact ? path : asPrefix(path)}`;
    const claim = `${isExact ? '=' : ''}${place}`;
    const first = this.#claims.get(claim);
    if (first && first !== ingress)
      return this.#report(
        ingress,
        'Conflict',
        `${site}${path} is already routed by the older Ingress ${keyOf(first)}`,
      );
    if (first) return;
    this.#claims.set(claim, ingress);
    this.routes.rules.set(claim, ruleName('Ingress', ingress, rule));
    this.routes[isExact ? 'exact' : 'prefixes'].set(place, this.#backendFor(ingress, backend));
  }

  #backendFor(ingress: Ingress, target: Target): string {
    if (this.#isProtected(ingress, target)) return forbidden;
    const { service: wanted } = target;
    if (!wanted) {
      this.#report(ingress, 'BadBackend', 'only Service backends are supported');
      return unavailable;
    }
    const key = `${ingress.metadata.namespace}/${wanted.name}`;
    const place = `${key} ${wanted.port?.name} ${wanted.port?.number}`;
    const found =
      this.#found.get(place) ??
      resolveBackend(this.#cluster.service(key), wanted, () => this.#cluster.slices(key));
    this.#found.set(place, found);
    const port = found.port ?? wanted.port?.name ?? wanted.port?.number;
    this.summaries.get(keyOf(ingress))?.backends.set(`${key}:${port}`, found.servers.size > 0);
    if (found.problem)
      this.#report(ingress, found.problem.reason, `${found.problem.message}: requests get 503`);
    if (found.port === undefined) return unavailable;
    const blockers = this.#cluster.blockingPolicies?.(ingress.metadata.namespace ?? '', found.servers);
    if (blockers)
      this.#report(
        ingress,
        'PolicyRefuses',
        `NetworkPolicy ${blockers.join(', ')} blocks the ingress proxies from reaching tasks of Service ${wanted.name} on other nodes; allow the node addresses with an ipBlock`,
      );
    const name = `${ingress.metadata.namespace}:${wanted.name}:${found.port}`;
    this.routes.backends.set(name, found.servers);
    return name;
  }

  /**
   * Returns whether the Ingress or the backend's Service has access control annotations. The Service is
   * checked too, because Kong and the HAProxy ingress controllers also read these annotations from Services.
   */
  #isProtected(ingress: Ingress, { service: wanted }: Target): boolean {
    if (this.#protected.has(ingress)) return true;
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
