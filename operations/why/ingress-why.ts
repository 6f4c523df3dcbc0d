/** Explains whether an Ingress is served, from what the ingress controller has recorded on it. */
import type { Ingress } from '../../api/kinds/resources.ts';
import { problemsOf, readyBackendsAnnotation } from '../../api/kinds/services/ingress-columns.ts';
import { keyOf } from '../../api/meta/object-meta.ts';

export interface IngressExplanation {
  type: 'Ingress';
  /** The Ingress's `namespace/name`. */
  ingress: string;
  addresses: string[];
  /** How many backends are ready, such as `1/2`. Unset if Gantry does not serve the Ingress's class. */
  backends: string | undefined;
  /** Each is a reason and a message, such as `HostTaken: host shop.example: …`. */
  problems: string[];
}

export function explainIngress(ingress: Ingress): IngressExplanation {
  const addresses = ingress.status.loadBalancer?.ingress ?? [];
  return {
    type: 'Ingress',
    ingress: keyOf(ingress),
    addresses: addresses.flatMap(({ ip, hostname }) => ip ?? hostname ?? []),
    backends: ingress.metadata.annotations?.[readyBackendsAnnotation],
    problems: problemsOf(ingress),
  };
}
