/**
 * Turns the annotations of the served Ingresses into request policies, for decide-routes.ts. Also knows which
 * Ingresses are denied, and which paths are regular expressions. Does no I/O.
 */
import { classNameOf } from '../../../../api/kinds/networking/ingress-names.ts';
import {
  deniedMessage,
  type IngressSettings,
  interpretIngress,
  interpretIngressClass,
  rewriteTargetFor,
  usesPatterns,
} from '../../../../api/kinds/networking/ingress-settings.ts';
import { restrictsClients } from '../../../../api/kinds/networking/nginx/access-settings.ts';
import { looksLikePattern } from '../../../../api/kinds/networking/nginx/path-pattern.ts';
import type { Ingress, IngressClass, Secret } from '../../../../api/kinds/resources.ts';
import { keyOf } from '../../../../api/meta/object-meta.ts';
import type { DestinationLookup } from '../destinations/destination.ts';
import { type HostOwners, wildcardOver } from '../host-owners.ts';
import type { Plan } from '../plans.ts';
import type { Authentication, RequestPolicy } from '../policies.ts';
import { maxPolicyLength, policyText } from '../proxy/policy-text.ts';
import { anySite, type Problem } from '../routes.ts';
import { resolveAuthentication } from './authentication.ts';

interface Cluster extends DestinationLookup {
  classes: readonly IngressClass[];
  secret(key: string): Secret | undefined;
}

export interface RulePlace {
  site: string;
  /** The path as written. */
  path: string;
  /** The name of the rule in logs and metrics. */
  rule: string;
  isPattern?: boolean;
}

export class AnnotatedIngresses {
  readonly policies = new Map<string, RequestPolicy>();
  readonly authentication = new Map<string, Authentication>();
  readonly #cluster: Cluster;
  readonly #owners: HostOwners;
  /** The settings of each Ingress that has any, including the defaults of its class. */
  readonly #settings = new Map<Ingress, IngressSettings>();
  readonly #denied = new Set<Ingress>();
  /** Hosts with regular expression paths, as `namespace/host`, so that no Ingress affects another namespace. */
  readonly #patternSites = new Set<string>();
  readonly #tlsSites = new Set<string>();
  readonly #ruleSites = new Set<string>();

  constructor(ingresses: readonly Ingress[], cluster: Cluster, owners: HostOwners) {
    this.#cluster = cluster;
    this.#owners = owners;
    for (const ingress of ingresses) {
      const { rules = [], tls = [] } = ingress.spec ?? {};
      const sites = rules.map(({ host }) => host || anySite);
      for (const site of sites) this.#ruleSites.add(siteKey(ingress, site));
      if (usesPatterns(ingress)) for (const site of sites) this.#patternSites.add(siteKey(ingress, site));
      for (const site of tls.flatMap(({ hosts }) => (hosts?.length ? hosts : sites)))
        this.#tlsSites.add(siteKey(ingress, site));
    }
  }

  /** Reads the annotations of an Ingress, and returns their problems. Call it before the other methods. */
  add(ingress: Ingress): readonly Problem[] {
    const own = interpretIngress(ingress);
    const ingressClass = this.#cluster.classes.find(({ metadata }) => metadata.name === classNameOf(ingress));
    const settings = { ...(ingressClass && interpretIngressClass(ingressClass).settings), ...own.settings };
    if (Object.keys(settings).length > 0) this.#settings.set(ingress, settings);
    const { isDenied, problems } = own.isDenied ? own : this.#prepare(ingress, settings);
    if (isDenied) this.#denied.add(ingress);
    return own.isDenied ? problems : [...own.problems, ...problems];
  }

  /** Returns whether requests for the Ingress get 403, because Gantry cannot enforce its access control. */
  isDenied(ingress: Ingress): boolean {
    return this.#denied.has(ingress);
  }

  /** Returns whether the Ingress has access control, whether or not Gantry can enforce it. */
  isProtected(ingress: Ingress): boolean {
    return this.isDenied(ingress) || restrictsClients(this.settingsOf(ingress));
  }

  settingsOf(ingress: Ingress): IngressSettings {
    return this.#settings.get(ingress) ?? {};
  }

  /**
   * Returns whether a path is a regular expression. As in ingress-nginx, an Ingress that enables regular
   * expressions does so for all paths of its hosts. Gantry exempts a path without regular expression syntax if its
   * type is Exact, or if its Ingress has no ingress-nginx annotation.
   */
  isPattern(ingress: Ingress, { site, path }: Pick<RulePlace, 'site' | 'path'>, pathType: string): boolean {
    if (!this.#patternSites.has(siteKey(ingress, site))) return false;
    const isAnnotated = Object.keys(interpretIngress(ingress).settings).length > 0;
    return looksLikePattern(path) || (isAnnotated && pathType !== 'Exact');
  }

  /** Returns the plan for a rule, or undefined if the Ingress has no settings and its backend is in the cluster. */
  planFor(
    ingress: Ingress,
    place: RulePlace,
    target: { backend: string; isExternal: boolean },
  ): Plan | undefined {
    const { backend, isExternal } = target;
    if (!this.#settings.has(ingress) && !isExternal) return undefined;
    const all = this.settingsOf(ingress);
    const settings = { ...all, rewriteTarget: rewriteTargetFor(place.path, all) };
    const requiresHttps = this.#requiresHttps(ingress, place.site);
    const variant = [requiresHttps, isExternal, settings.rewriteTarget]
      .map((each) => (each ? 1 : 0))
      .join('');
    const policy = `${keyOf(ingress)}/${variant}`;
    this.policies.set(policy, { ingress: keyOf(ingress), settings, requiresHttps, isExternal });
    const isCookiePath = !place.isPattern && /^[\w/.~%-]{1,200}$/.test(place.path);
    return {
      rule: place.rule,
      policy,
      isProtected: restrictsClients(settings),
      ...(settings.affinity
        ? { cookiePath: settings.affinity.path ?? (isCookiePath ? place.path : '/') }
        : {}),
      shares: [{ backend, weight: 1 }],
    };
  }

  /** Returns the plan that redirects `/` to the application root, if the Ingress has one. */
  appRootPlan(ingress: Ingress, { site, rule }: Omit<RulePlace, 'path'>): Plan | undefined {
    const { appRoot, allowed, denied, satisfiesAny } = this.settingsOf(ingress);
    if (appRoot === undefined || this.isDenied(ingress)) return undefined;
    const requiresHttps = this.#requiresHttps(ingress, site);
    const policy = `${keyOf(ingress)}/root-${requiresHttps}`;
    const redirect = { status: 302, location: `\${scheme}://\${http_host}${appRoot}` };
    const settings = { redirect, denied, allowed: satisfiesAny ? undefined : allowed };
    this.policies.set(policy, { ingress: keyOf(ingress), settings, requiresHttps, isExternal: false });
    return { rule, policy, shares: [] };
  }

  #requiresHttps(ingress: Ingress, site: string): boolean {
    const { sslRedirect = false, forceSslRedirect = false } = this.settingsOf(ingress);
    const hasTls = (host: string): boolean => this.#tlsSites.has(siteKey(ingress, host));
    return forceSslRedirect || (sslRedirect && (hasTls(site) || hasTls(wildcardOver(site))));
  }

  #prepare(ingress: Ingress, settings: IngressSettings): { isDenied: boolean; problems: readonly Problem[] } {
    if (!this.#settings.has(ingress)) return { isDenied: false, problems: [] };
    const longest = policyText({ ingress: keyOf(ingress), settings, requiresHttps: true, isExternal: true });
    if (longest.length > maxPolicyLength) {
      const message = deniedMessage('its redirect, rewrite and CORS annotations are too long in total');
      return { isDenied: true, problems: [{ reason: 'InvalidAnnotation', message }] };
    }
    if (!settings.basicAuth && !settings.externalAuth) return { isDenied: false, problems: [] };
    const { namespace = '' } = ingress.metadata;
    const { authentication, problems } = resolveAuthentication(settings, {
      namespace,
      cluster: this.#cluster,
      ownsHost: (host) =>
        this.#ruleSites.has(siteKey(ingress, host)) && !this.#owners.conflictingOwner(ingress, host),
    });
    if (authentication) this.authentication.set(keyOf(ingress), authentication);
    return { isDenied: !authentication, problems };
  }
}

const siteKey = ({ metadata }: Ingress, site: string): string =>
  `${metadata.namespace}/${site.toLowerCase()}`;
