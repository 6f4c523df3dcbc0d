/**
 * Decides what the proxy does with the requests that match a rule: which backend gets them, or whether they
 * are denied. Adds the backends to the routing tables.
 */
import type { IngressBackend } from '../../../api/kinds/networking/ingress.ts';
import {
  notServedMessage,
  unsupportedAnnotations,
} from '../../../api/kinds/networking/ingress-annotations.ts';
import type { Ingress } from '../../../api/kinds/resources.ts';
import { keyOf } from '../../../api/meta/object-meta.ts';
import type { RulePlace } from './annotations/annotated-ingresses.ts';
import { backendVariant } from './annotations/backend-variant.ts';
import { type ResolvedIngressBackend, resolveIngressBackend } from './ingress-backend.ts';
import type { Plan } from './plans.ts';
import type { RouteDraft } from './route-draft.ts';
import { forbidden, unavailable } from './routes.ts';

export const deniedPlan = (rule: string): Plan => ({
  rule,
  isProtected: true,
  shares: [{ backend: forbidden, weight: 1 }],
});

const noBackend = { backend: unavailable, isExternal: false };

export class RulePlans {
  readonly #draft: RouteDraft;
  /** Caches resolved backends by Service and port, because many rules share one. */
  readonly #found = new Map<string, ResolvedIngressBackend>();

  constructor(draft: RouteDraft) {
    this.#draft = draft;
  }

  planFor(ingress: Ingress, place: RulePlace, target: IngressBackend): Plan {
    const { rule } = place;
    if (this.isDenied(ingress, target)) return deniedPlan(rule);
    // An Ingress that redirects all requests names a backend only to pass validation, so do not resolve it.
    const isUnused = this.#draft.annotated.settingsOf(ingress).redirect !== undefined;
    const found = isUnused ? noBackend : this.#backendFor(ingress, target);
    return (
      this.#draft.annotated.planFor(ingress, place, found) ?? {
        rule,
        shares: [{ backend: found.backend, weight: 1 }],
      }
    );
  }

  #backendFor(
    ingress: Ingress,
    { service: wanted }: IngressBackend,
  ): { backend: string; isExternal: boolean } {
    if (!wanted) {
      this.#draft.report(ingress, 'BadBackend', 'only Service backends are supported');
      return noBackend;
    }
    const { namespace = '' } = ingress.metadata;
    const key = `${namespace}/${wanted.name}`;
    const place = `${key} ${wanted.port?.name} ${wanted.port?.number}`;
    const found = this.#found.get(place) ?? resolveIngressBackend(namespace, wanted, this.#draft.cluster);
    this.#found.set(place, found);
    const port = found.port ?? wanted.port?.name ?? wanted.port?.number;
    // The tasks behind an ExternalName Service may belong to another tenant, so their ports are not reported.
    const closed = found.name.startsWith(`${namespace}:`)
      ? this.#draft.cluster.closedPort?.(namespace, found.servers)
      : undefined;
    this.#draft.summaries
      .get(keyOf(ingress))
      ?.backends.set(`${key}:${port}`, found.servers.size > 0 && !closed);
    if (closed)
      this.#draft.report(
        ingress,
        closed.reason,
        `Service ${wanted.name}: ${closed.message}: requests get 503`,
      );
    if (found.problem)
      this.#draft.report(ingress, found.problem.reason, `${found.problem.message}: requests get 503`);
    if (found.port === undefined) return noBackend;
    const blockers = this.#draft.cluster.blockingPolicies?.(found.name.split(':', 1).join(), found.servers);
    if (blockers)
      this.#draft.report(
        ingress,
        'PolicyRefuses',
        `NetworkPolicy ${blockers.join(', ')} blocks the ingress proxies from reaching tasks of Service ${wanted.name} on other nodes; allow the node addresses with an ipBlock`,
      );
    const { suffix, servers, options } = backendVariant(
      found.servers,
      this.#draft.annotated.settingsOf(ingress),
    );
    const backend = found.name + suffix;
    this.#draft.routes.backends.set(backend, servers);
    if (options) this.#draft.routes.backendOptions.set(backend, options);
    return { backend, isExternal: found.isExternal };
  }

  /**
   * Returns whether the Ingress or the backend's Service has access control annotations that Gantry cannot
   * enforce. The Service is checked too, because Kong and the HAProxy ingress controllers also read these
   * annotations from Services.
   */
  isDenied(ingress: Ingress, { service: wanted }: IngressBackend): boolean {
    if (this.#draft.annotated.isDenied(ingress)) return true;
    const service = wanted && this.#draft.cluster.service(`${ingress.metadata.namespace}/${wanted.name}`);
    if (!service?.metadata.annotations) return false;
    const { access } = unsupportedAnnotations(service);
    if (access.length === 0) return false;
    this.#draft.report(
      ingress,
      'UnsupportedAccessControl',
      notServedMessage(`Service ${wanted?.name}`, access),
    );
    return true;
  }
}
