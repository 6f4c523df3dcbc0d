/** The names of Gantry's built-in ingress: its class, its proxy job and its service account. */
import type { KubeObject } from '../../meta/object-meta.ts';
import { systemNamespace } from '../names.ts';

/** The legacy annotation that sets the class of an Ingress; it predates `spec.ingressClassName`. */
export const ingressClassAnnotation = 'kubernetes.io/ingress.class';
/** If `true` on an IngressClass, that class applies to Ingresses that do not specify one. */
export const defaultIngressClassAnnotation = 'ingressclass.kubernetes.io/is-default-class';

/**
 * The `spec.controller` of the IngressClasses that Gantry implements, including the `gantry` class that
 * exists in every cluster.
 */
export const ingressController = 'gantry.dev/ingress';
export const builtInIngressClass = 'gantry';

/** Returns the name of an Ingress's class, or an empty string if it has none. */
export function classNameOf({
  metadata,
  spec,
}: Pick<KubeObject, 'metadata'> & { spec?: { ingressClassName?: string } }): string {
  return spec?.ingressClassName ?? metadata.annotations?.[ingressClassAnnotation] ?? '';
}

export function missingClassMessage(className: string): string {
  if (className === '')
    return `the Ingress has no class, so Gantry does not serve it; set spec.ingressClassName to "${builtInIngressClass}"`;
  const name = JSON.stringify(className.slice(0, 253)).replace(/[^ -~]/g, '?');
  return `IngressClass ${name} does not exist, so Gantry does not serve the Ingress; use the class "${builtInIngressClass}", or create IngressClass ${name} with spec.controller "${ingressController}"`;
}

/**
 * The ConfigMap that tells the proxies which addresses they may connect to for `ExternalName` Services and
 * authentication URLs (see controllers/networking/ingress/destinations).
 */
export const ingressDestinations = {
  namespace: systemNamespace,
  name: 'gantry-ingress-destinations',
} as const;

/** The name of the ingress proxy job and of its service account. */
export const ingressProxy = { namespace: systemNamespace, name: 'ingress' } as const;

/** The Secret whose key `token` holds the token for reading the metrics of all Ingress and Gateway proxies. */
export const proxyMetricsSecret = { namespace: systemNamespace, name: 'ingress-metrics' } as const;
