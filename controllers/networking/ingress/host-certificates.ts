/** Chooses the TLS certificate and the ACME challenge of each host, for decide-routes.ts. */
import { challengeAnnotation, isThumbprint } from '../../../api/kinds/certificates/certificate-names.ts';
import type { Ingress } from '../../../api/kinds/resources.ts';
import { keyOf } from '../../../api/meta/object-meta.ts';
import { certificateIn, isValidFor, namesOf } from './certificate.ts';
import { wildcardOver } from './host-owners.ts';
import type { RouteDraft } from './route-draft.ts';
import { usesAutomaticCertificate } from './served-ingresses.ts';

/** The maximum number of names per namespace that are read from certificates instead of `spec.tls[].hosts`. */
const maxUnlistedNames = 20_000;

export class HostCertificates {
  readonly #draft: RouteDraft;
  /**
   * Keeps two namespaces from supplying a certificate for the same host, when no Ingress spec lists that host
   * and it appears only inside the certificates. Maps the host to the oldest Ingress with such a certificate.
   * Only that Ingress's namespace may supply the host's certificate.
   */
  readonly #certificateHosts = new Map<string, Ingress>();
  /** The hosts that have already been assigned a certificate. */
  readonly #certified = new Set<string>();
  /** For each namespace, the number of names that count toward `maxUnlistedNames`. */
  readonly #unlistedNames = new Map<string, number>();
  /** The Secrets whose host names have all been assigned. Later `spec.tls` entries without hosts can skip them. */
  readonly #exhausted = new Set<string>();

  constructor(draft: RouteDraft) {
    this.#draft = draft;
  }

  addCertificates(ingress: Ingress): void {
    const ruleHosts = Map.groupBy(
      (ingress.spec?.rules ?? []).map(({ host = '' }) => host.toLowerCase()),
      wildcardOver,
    );
    for (const { hosts = [], secretName } of ingress.spec?.tls ?? []) {
      if (!secretName) continue;
      const key = `${ingress.metadata.namespace}/${secretName}`;
      const secret = this.#draft.cluster.secret(key);
      // If an automatically issued certificate does not exist yet, do not report a problem here. The
      // certificates controller reports the progress of the issuance.
      if (!secret && usesAutomaticCertificate(ingress)) continue;
      const read = secret ? certificateIn(secret) : { problem: 'does not exist' };
      if ('problem' in read) {
        this.#draft.report(
          ingress,
          'BadCertificate',
          `Secret ${secretName} ${read.problem}; a self-signed certificate is served instead`,
        );
        continue;
      }
      this.#draft.summaries.get(keyOf(ingress))?.certificates.push(read.firstToExpire);
      if (hosts.length === 0 && this.#exhausted.has(key)) continue;
      const listed =
        hosts.length > 0 ? hosts : this.#withinLimit(ingress, secretName, namesOf(read.certificate));
      const wanted = listed.map((host) => host.toLowerCase());
      const allowed = wanted.flatMap((host) => this.#certifiableHosts(ingress, host, ruleHosts));
      const other = allowed.find((host) => !isValidFor(read.certificate, host));
      const isWhole = allowed.length === wanted.length && allowed.every((host, at) => host === wanted[at]);
      if (hosts.length === 0 && wanted.length > 0 && isWhole && !other) this.#exhausted.add(key);
      if (other)
        this.#draft.report(
          ingress,
          'BadCertificate',
          `the certificate in Secret ${secretName} is not valid for host ${other}`,
        );
      const { hosts: known = [] } = this.#draft.routes.certificates.get(key) ?? {};
      const free = [...new Set(allowed)].filter((host) => !this.#certified.has(host));
      for (const host of free) this.#certified.add(host);
      if (free.length > 0)
        this.#draft.routes.certificates.set(key, { pem: read.pem, hosts: [...known, ...free] });
    }
  }

  /** Returns a certificate's `names`, or an empty list if they take the namespace over `maxUnlistedNames`. */
  #withinLimit(ingress: Ingress, secretName: string, names: string[]): string[] {
    const { namespace = '' } = ingress.metadata;
    const count = (this.#unlistedNames.get(namespace) ?? 0) + names.length;
    this.#unlistedNames.set(namespace, count);
    if (count <= maxUnlistedNames) return names;
    const message = `Secret ${secretName} is not used, because the certificates of this namespace have more than ${maxUnlistedNames} names; list the hosts in spec.tls`;
    this.#draft.report(ingress, 'BadCertificate', message);
    return [];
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
      const site = host === '' ? undefined : this.#draft.siteFor(ingress, host);
      if (site !== undefined) this.#draft.routes.challenges.set(site, thumbprint);
    }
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
  #certifiableHosts(ingress: Ingress, host: string, ruleHosts: ReadonlyMap<string, string[]>): string[] {
    const first = this.#certificateHosts.get(host) ?? ingress;
    if (first.metadata.namespace !== ingress.metadata.namespace)
      this.#draft.reportTaken(ingress, host, { ingress: first, host });
    else if (this.#draft.siteFor(ingress, host) !== undefined) {
      if (!this.#draft.owners.ownerOf(host)) this.#certificateHosts.set(host, first);
      return [host];
    }
    return (ruleHosts.get(host) ?? []).filter(
      (own) => own !== host && !this.#draft.owners.conflictingOwner(ingress, own),
    );
  }
}
