/** The names of Gantry's built-in ingress: its class, its proxy job and its service account. */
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

/** The name of the ingress proxy job and of its service account. */
export const ingressProxy = { namespace: systemNamespace, name: 'ingress' } as const;

/**
 * The Secret that grants access to the metrics of all Ingress and Gateway proxies. The access token is stored
 * under the key `token`.
 */
export const proxyMetricsSecret = { namespace: systemNamespace, name: 'ingress-metrics' } as const;
