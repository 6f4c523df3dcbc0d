/**
 * Routes the hosts and paths of Ingresses, for decide-routes.ts. If two Ingresses list the same host and path,
 * the one that is added first wins.
 */
import { defaultBackendClaim } from '../../../api/kinds/networking/host-claims.ts';
import { deniedMessage } from '../../../api/kinds/networking/ingress-settings.ts';
import { nginxPrefix, quoted } from '../../../api/kinds/networking/nginx/annotation-reader.ts';
import { looksLikePattern, pathPatternsOf } from '../../../api/kinds/networking/nginx/path-pattern.ts';
import type { Ingress } from '../../../api/kinds/resources.ts';
import { keyOf } from '../../../api/meta/object-meta.ts';
import type { RulePlace } from './annotations/annotated-ingresses.ts';
import { addPatternRoutes, type PatternRule, planNameFor } from './annotations/pattern-routes.ts';
import type { Plan } from './plans.ts';
import { asPrefix, canonicalPath, patternPrefixes } from './request-path.ts';
import type { RouteDraft } from './route-draft.ts';
import { anySite, defaultRule, fallback, forbidden, ruleName, unavailable } from './routes.ts';
import { deniedPlan, RulePlans } from './rule-plans.ts';
import { emptySummary } from './summary.ts';

type Path = NonNullable<NonNullable<NonNullable<Ingress['spec']>['rules']>[number]['http']>['paths'][number];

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

export class PathRoutes {
  readonly #draft: RouteDraft;
  readonly #plans: RulePlans;
  readonly #patterns: PatternRule[] = [];
  /** The protected paths that cannot be routed as written. Other rules must not serve their requests. */
  readonly #unroutable = new Set<Path>();
  /** The Ingress that owns each route. A route is identified by its host and path. */
  readonly #claims = new Map<string, Ingress>();

  constructor(draft: RouteDraft) {
    this.#draft = draft;
    this.#plans = new RulePlans(draft);
  }

  addRules(ingress: Ingress): void {
    const key = keyOf(ingress);
    this.#draft.problems.set(key, [...this.#draft.annotated.add(ingress)]);
    this.#draft.summaries.set(key, emptySummary());
    for (const [index, { host = '', http }] of (ingress.spec?.rules ?? []).entries()) {
      const site = this.#draft.siteFor(ingress, host);
      if (site === undefined) continue;
      if (site !== anySite) this.#draft.routes.hosts.set(site.replace(/^\*/, ''), site);
      if (this.#draft.annotated.isProtected(ingress)) this.#draft.routes.protectedSites.add(site);
      for (const [at, path] of (http?.paths ?? []).entries()) {
        const place = { site, path: path.path || '/', rule: ruleName('Ingress', ingress, `${index}.${at}`) };
        if (this.#draft.annotated.isPattern(ingress, place, path.pathType))
          this.#addPattern(ingress, place, path);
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
        const isDenied = this.#unroutable.has(rule) || this.#plans.isDenied(ingress, rule.backend);
        if (!isDenied || this.#draft.siteFor(ingress, host ?? '') === undefined) continue;
        const path = rule.path || '/';
        const isPattern = this.#draft.annotated.isPattern(ingress, { site, path }, rule.pathType);
        const pathType = isPattern ? 'ImplementationSpecific' : rule.pathType;
        const isExact = pathType === 'Exact';
        this.#draft.routes.protectedSites.add(site);
        for (const denied of deniedPaths(path, pathType)) {
          const place = `${site}${denied}`;
          const claim = `${isExact ? '=' : ''}${place}`;
          const other = this.#claims.get(claim);
          const map = this.#draft.routes[isExact ? 'exact' : 'prefixes'];
          if (other && map.get(place) !== forbidden)
            this.#draft.report(
              other,
              'Conflict',
              `requests for ${place} are rejected with 403, because Ingress ${keyOf(ingress)} or its backend Service protects this path with access control annotations that Gantry cannot enforce`,
            );
          map.set(place, forbidden);
          this.#draft.routes.rules.set(claim, ruleName('Ingress', ingress, `${index}.${at}`));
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
    const planAt = (site: string): Plan =>
      this.#plans.planFor(ingress, { site, path: '/', rule }, defaultBackend);
    const anyHostPlan = planAt(anySite);
    for (const { host } of rules) {
      const site = host || anySite;
      if (this.#draft.owners.conflictingOwner(ingress, site) || this.#draft.routes.prefixes.has(`${site}/`))
        continue;
      this.#route(`${site}/`, planAt(site));
    }
    if (rules.some(({ host }) => host)) return;
    const first = this.#draft.owners.ownerOf(defaultBackendClaim);
    if (first && first !== ingress)
      return this.#draft.report(
        ingress,
        'Conflict',
        `spec.defaultBackend is ignored: Ingress ${keyOf(first)} already defines the default backend for all hosts`,
      );
    const { externalAuth } = this.#draft.annotated.settingsOf(ingress);
    if (!externalAuth || externalAuth.url.host !== undefined) return this.#route(`=${fallback}`, anyHostPlan);
    // The default backend also serves other namespaces' hosts, which could answer an auth-url that contains `$host`.
    this.#draft.report(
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
      if (this.#draft.owners.conflictingOwner(ingress, site)) continue;
      const plan = this.#draft.annotated.appRootPlan(ingress, {
        site,
        rule: ruleName('Ingress', ingress, `${index}.root`),
      });
      if (plan) this.#route(`=${site}/`, plan);
    }
  }

  /** Adds the regular expression paths. Must run last, because patterns are ranked against all other routes. */
  addPatterns(): void {
    if (this.#patterns.length > 0) addPatternRoutes(this.#patterns, this.#draft.routes);
  }

  #addPattern(ingress: Ingress, place: RulePlace, rule: Path): undefined {
    const { site, path } = place;
    const pattern = pathPatternsOf(ingress).get(path)!;
    if ('problem' in pattern) {
      if (this.#draft.annotated.isProtected(ingress)) this.#unroutable.add(rule);
      return this.#draft.report(ingress, 'BadPath', pattern.problem);
    }
    if (!this.#claim(ingress, { claim: `~${site}${path}`, shown: `${site}${path}` }, rule)) return;
    const plan = this.#plans.planFor(ingress, { ...place, isPattern: true }, rule.backend);
    this.#patterns.push({ site, path, program: pattern.program, plan });
  }

  #addPath(ingress: Ingress, place: RulePlace, rule: Path): undefined {
    const { site, path: written } = place;
    const path = canonicalPath(written);
    if (path === undefined)
      return this.#draft.report(
        ingress,
        'BadPath',
        `path ${JSON.stringify(written)} can never match a request; a path must start with "/" and must not contain "//", a "." or ".." segment, a backslash, %2F or %5C`,
      );
    if (path.length > maxPathLength)
      return this.#draft.report(
        ingress,
        'BadPath',
        `path ${written.slice(0, 40)}… is longer than ${maxPathLength} characters after URL encoding`,
      );
    if (looksLikePattern(written)) {
      const hint = `use pathType Prefix with a plain path, or set the annotation ${nginxPrefix}use-regex to "true"`;
      this.#draft.report(ingress, 'LiteralPath', `path ${quoted(written)} is taken literally; ${hint}`);
    }
    const claim = rule.pathType === 'Exact' ? `=${site}${path}` : `${site}${asPrefix(path)}`;
    if (this.#claim(ingress, { claim, shown: `${site}${path}` }, rule))
      this.#route(claim, this.#plans.planFor(ingress, place, rule.backend));
  }

  /** Returns whether this is the first rule for its host and path. */
  #claim(ingress: Ingress, { claim, shown }: { claim: string; shown: string }, rule: Path): boolean {
    const first = this.#claims.get(claim);
    if (!first) this.#claims.set(claim, ingress);
    else if (first !== ingress) {
      this.#draft.report(
        ingress,
        'Conflict',
        `${shown} is already routed by the older Ingress ${keyOf(first)}`,
      );
      if (this.#draft.annotated.isProtected(ingress) && !this.#draft.annotated.isProtected(first))
        this.#unroutable.add(rule);
    }
    return !first;
  }

  /**
   * Adds a route. `claim` is its host and path, prefixed with `=` if the path is exact. A route without a policy
   * names its backend directly, so that its requests do not run the proxy's Lua script.
   */
  #route(claim: string, plan: Plan): undefined {
    const { exact, prefixes, plans, rules } = this.#draft.routes;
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
}
