/**
 * From Ingresses, and what they name, to what the proxies do: the same for the controller, which says what is wrong, and for
 * each proxy. Pure. A host belongs to one namespace (host-owners.ts), where the older Ingress wins a path. What is wrong with one
 * rule leaves the others as they are.
 *
 * Invariant: everything in the result was checked or made here, and is safe in the proxy's files and on its socket.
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
import { backendOf, type FoundBackend } from './backend.ts';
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

export interface World {
  ingresses: readonly Ingress[];
  classes: readonly IngressClass[];
  /** By `namespace/name`. */
  service(key: string): Service | undefined;
  secret(key: string): Secret | undefined;
  /** Of the service. */
  slices(key: string): readonly EndpointSlice[];
  /** Network policies that keep proxies from these servers of the namespace; only the controller, which tells people, asks. */
  keptOutBy?(namespace: string, servers: ReadonlyMap<string, Server>): readonly string[] | undefined;
}

export interface Decision {
  routes: Routes;
  /** By `namespace/name` of the Ingress, of each that is ours. */
  problems: ReadonlyMap<string, readonly Problem[]>;
  summaries: ReadonlyMap<string, Summary>;
}

type Path = NonNullable<NonNullable<NonNullable<Ingress['spec']>['rules']>[number]['http']>['paths'][number];
type Target = Path['backend'];

export function decideRoutes(world: World): Decision {
  const ingresses = servedIngresses(world).sort(byAge);
  const draft = new Draft(world, ingresses);
  for (const ingress of ingresses) draft.addRules(ingress);
  for (const ingress of ingresses) draft.denyProtectedPaths(ingress);
  for (const ingress of ingresses) draft.addDefault(ingress);
  for (const ingress of ingresses) draft.addCertificates(ingress);
  for (const ingress of ingresses) draft.addChallenges(ingress);
  return draft;
}

/** Those whose class names our controller. */
export function servedIngresses({ ingresses, classes }: Pick<World, 'ingresses' | 'classes'>): Ingress[] {
  const own = new Set(
    classes.filter(({ spec }) => spec?.controller === ingressController).map(({ metadata }) => metadata.name),
  );
  return ingresses.filter(({ metadata: { annotations = {}, deletionTimestamp }, spec }) => {
    const name = spec?.ingressClassName ?? annotations[ingressClassAnnotation] ?? '';
    return own.has(name) && deletionTimestamp === undefined;
  });
}

export function isAutomatic({ metadata }: Ingress): boolean {
  return metadata.annotations?.[certificateAnnotation] === automatic;
}

/** `namespace/name` of the Secrets that an Ingress names. */
export function secretsOf({ metadata: { namespace }, spec }: Ingress): string[] {
  return (spec?.tls ?? []).flatMap(({ secretName }) => (secretName ? [`${namespace}/${secretName}`] : []));
}

/** HAProxy reads 16 KiB of a map as a line, and what is behind them as the next: it would be a rule of its own. */
const maxPathLength = 4_000;

/** Keys in the map of exact paths, or in that of prefixes. */
function deniedPaths(written: string, pathType: string): string[] {
  if (pathType === 'Exact') return [canonicalPath(written) ?? []].flat().filter(fitsMap);
  return patternPrefixes(written, { isPathPrefix: pathType === 'Prefix' }).filter(fitsMap);
}

const fitsMap = (path: string): boolean => path.length <= maxPathLength;

function takenMessage(site: string, { ingress, host }: Pick<HostClaim, 'ingress' | 'host'>): string {
  const what = site === anySite ? 'all hosts that no rule names' : `host ${site}`;
  return host === site
    ? `${what}: Ingress ${keyOf(ingress)} claimed it first, so only its namespace can use it`
    : `${what}: Ingress ${keyOf(ingress)} claimed ${host} first; its owner can allow this namespace with the annotation ${shareWildcardAnnotation}`;
}

class Draft implements Decision {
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
  readonly #world: World;
  readonly #owners: HostOwners;
  /** Ingresses with access control annotations, which Gantry does not enforce. */
  readonly #protected = new Set<Ingress>();
  /** Hosts that no Ingress names, but that a certificate has → the first Ingress with such a certificate. */
  readonly #certificateHosts = new Map<string, Ingress>();
  /** Place in a map of routes → whose it is. */
  readonly #claims = new Map<string, Ingress>();
  /** Hosts that have a certificate. */
  readonly #certified = new Set<string>();
  /** By service and port: many rules lead to one. */
  readonly #found = new Map<string, FoundBackend>();

  constructor(world: World, ingresses: readonly Ingress[]) {
    this.#world = world;
    this.#owners = new HostOwners(ingresses);
  }

  addRules(ingress: Ingress): void {
    const key = keyOf(ingress);
    this.problems.set(key, []);
    this.summaries.set(key, emptySummary());
    const { access } = unsupportedAnnotations(ingress);
    if (access.length > 0) {
      this.#protected.add(ingress);
      this.#tell(ingress, 'UnsupportedAccessControl', notServedMessage('the Ingress', access));
    }
    for (const [index, { host = '', http }] of (ingress.spec?.rules ?? []).entries()) {
      const site = this.#siteFor(ingress, host);
      if (site === undefined) continue;
      if (site !== anySite) this.routes.hosts.set(site.replace(/^\*/, ''), site);
      for (const [at, path] of (http?.paths ?? []).entries())
        this.#addPath(ingress, { site, rule: `${index}.${at}` }, path);
    }
  }

  /** After all rules: requests for a protected path must not reach the backend through an equal or less specific rule. */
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
            this.#tell(
              other,
              'Conflict',
              `requests for ${place} get 403: Ingress ${keyOf(ingress)} protects this path with access control that Gantry does not enforce`,
            );
          map.set(place, forbidden);
          this.routes.rules.set(claim, ruleName('Ingress', ingress, `${index}.${at}`));
        }
      }
    }
  }

  /** After all rules: what a rule says of the same place goes before. */
  addDefault(ingress: Ingress): undefined {
    const { defaultBackend, rules = [] } = ingress.spec ?? {};
    if (!defaultBackend) return;
    const backend = this.#backendFor(ingress, defaultBackend);
    const rule = ruleName('Ingress', ingress, 'default');
    for (const { host } of rules) {
      const site = host || anySite;
      if (this.#owners.rivalOf(ingress, site) || this.routes.prefixes.has(`${site}/`)) continue;
      this.routes.prefixes.set(`${site}/`, backend);
      this.routes.rules.set(`${site}/`, rule);
    }
    if (rules.some(({ host }) => host)) return;
    const first = this.#owners.ownerOf(defaultBackendClaim);
    if (first && first !== ingress)
      return this.#tell(
        ingress,
        'Conflict',
        `the default backend for all hosts is that of Ingress ${keyOf(first)}, which claimed it first`,
      );
    this.routes.exact.set(fallback, backend);
    this.routes.rules.set(`=${fallback}`, rule);
  }

  addCertificates(ingress: Ingress): void {
    for (const { hosts = [], secretName } of ingress.spec?.tls ?? []) {
      if (!secretName) continue;
      const key = `${ingress.metadata.namespace}/${secretName}`;
      const secret = this.#world.secret(key);
      // Whoever gets it says how far that is.
      if (!secret && isAutomatic(ingress)) continue;
      const read = secret ? certificateIn(secret) : { problem: 'does not exist' };
      if ('problem' in read) {
        this.#tell(
          ingress,
          'BadCertificate',
          `Secret ${secretName} ${read.problem}: TLS gets a self-signed certificate`,
        );
        continue;
      }
      this.summaries.get(keyOf(ingress))?.certificates.push(read.certificate);
      const wanted = (hosts.length > 0 ? hosts : namesOf(read.certificate)).map((host) => host.toLowerCase());
      const allowed = wanted.flatMap((host) => this.#certifiableHosts(ingress, host));
      const other = allowed.find((host) => !read.certificate.checkHost(host.replace(/^\*/, 'any')));
      if (other)
        this.#tell(ingress, 'BadCertificate', `the certificate in Secret ${secretName} is not for ${other}`);
      const { hosts: known = [] } = this.routes.certificates.get(key) ?? {};
      const free = [...new Set(allowed)].filter((host) => !this.#certified.has(host));
      for (const host of free) this.#certified.add(host);
      if (known.length + free.length > 0)
        this.routes.certificates.set(key, { pem: read.pem, hosts: [...known, ...free] });
    }
  }

  /** After all others, so that who only asks for a certificate takes no host from a rule. */
  addChallenges(ingress: Ingress): void {
    const thumbprint = ingress.metadata.annotations?.[challengeAnnotation];
    if (!isThumbprint(thumbprint)) return;
    const { rules = [], tls = [] } = ingress.spec ?? {};
    for (const host of [...rules.map((rule) => rule.host ?? ''), ...tls.flatMap(({ hosts = [] }) => hosts)]) {
      const site = host === '' ? undefined : this.#siteFor(ingress, host);
      if (site !== undefined) this.routes.challenges.set(site, thumbprint);
    }
  }

  /** Undefined when the host is none, or another namespace's. */
  #siteFor(ingress: Ingress, host: string): string | undefined {
    const name = host.toLowerCase();
    if (name !== '' && dnsSubdomainError(name.replace(/^\*\./, '')) !== undefined)
      return this.#tell(ingress, 'BadHost', `${JSON.stringify(host)} is no host name`);
    const site = name || anySite;
    const rival = this.#owners.rivalOf(ingress, site);
    return rival ? this.#tell(ingress, 'HostTaken', takenMessage(site, rival)) : site;
  }

  /** If the wildcard of a certificate belongs to another namespace, the Ingress still uses it for its own hosts under it. */
  #certifiableHosts(ingress: Ingress, host: string): string[] {
    const first = this.#certificateHosts.get(host) ?? ingress;
    if (first.metadata.namespace !== ingress.metadata.namespace)
      this.#tell(ingress, 'HostTaken', takenMessage(host, { ingress: first, host }));
    else if (this.#siteFor(ingress, host) !== undefined) {
      if (!this.#owners.ownerOf(host)) this.#certificateHosts.set(host, first);
      return [host];
    }
    return (ingress.spec?.rules ?? [])
      .map((rule) => rule.host?.toLowerCase() ?? '')
      .filter((own) => own !== host && wildcardOver(own) === host && !this.#owners.rivalOf(ingress, own));
  }

  #addPath(
    ingress: Ingress,
    { site, rule }: { site: string; rule: string },
    { path: written = '', pathType, backend }: Path,
  ): undefined {
    const path = canonicalPath(written || '/');
    if (path === undefined)
      return this.#tell(
        ingress,
        'BadPath',
        `path ${JSON.stringify(written)}: no request has it, as paths are simplified first`,
      );
    if (path.length > maxPathLength)
      return this.#tell(
        ingress,
        'BadPath',
        `path ${written.slice(0, 40)}…: is longer than ${maxPathLength} characters, as requests have them`,
      );
    const isExact = pathType === 'Exact';
    const place = `${site}${isExact ? path : asPrefix(path)}`;
    const claim = `${isExact ? '=' : ''}${place}`;
    const first = this.#claims.get(claim);
    if (first && first !== ingress)
      return this.#tell(
        ingress,
        'Conflict',
        `${site}${path} is served for Ingress ${keyOf(first)}, which is older`,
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
      this.#tell(ingress, 'BadBackend', 'a backend that is no service cannot be served');
      return unavailable;
    }
    const key = `${ingress.metadata.namespace}/${wanted.name}`;
    const place = `${key} ${wanted.port?.name} ${wanted.port?.number}`;
    const found =
      this.#found.get(place) ?? backendOf(this.#world.service(key), wanted, () => this.#world.slices(key));
    this.#found.set(place, found);
    const port = found.port ?? wanted.port?.name ?? wanted.port?.number;
    this.summaries.get(keyOf(ingress))?.backends.set(`${key}:${port}`, found.servers.size > 0);
    if (found.problem)
      this.#tell(ingress, found.problem.reason, `${found.problem.message}: requests get 503`);
    if (found.port === undefined) return unavailable;
    const keepers = this.#world.keptOutBy?.(ingress.metadata.namespace ?? '', found.servers);
    if (keepers)
      this.#tell(
        ingress,
        'PolicyRefuses',
        `network policy ${keepers.join(', ')} keeps proxies from tasks of Service ${wanted.name} on other nodes: name the addresses of the nodes in an ipBlock`,
      );
    const name = `${ingress.metadata.namespace}:${wanted.name}:${found.port}`;
    this.routes.backends.set(name, found.servers);
    return name;
  }

  /** Kong and the HAProxy controllers also read their annotations from the Service of a backend. */
  #isProtected(ingress: Ingress, { service: wanted }: Target): boolean {
    if (this.#protected.has(ingress)) return true;
    const service = wanted && this.#world.service(`${ingress.metadata.namespace}/${wanted.name}`);
    if (!service?.metadata.annotations) return false;
    const { access } = unsupportedAnnotations(service);
    if (access.length === 0) return false;
    this.#tell(ingress, 'UnsupportedAccessControl', notServedMessage(`Service ${wanted?.name}`, access));
    return true;
  }

  #tell(ingress: Ingress, reason: string, message: string): undefined {
    const problems = this.problems.get(keyOf(ingress))!;
    if (!problems.some((problem) => problem.message === message)) problems.push({ reason, message });
  }
}
