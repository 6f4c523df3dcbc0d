/** What Gantry's own way in is known by: its class, its job, and as whom its programs ask. */
import { systemNamespace } from '../names.ts';

/** Of an Ingress, before there was a field for it. */
export const ingressClassAnnotation = 'kubernetes.io/ingress.class';
/** `true`: the class of Ingresses that name none. */
export const defaultIngressClassAnnotation = 'ingressclass.kubernetes.io/is-default-class';

/** What classes name that Gantry serves; and the one that every cluster has. */
export const ingressController = 'gantry.dev/ingress';
export const ownIngressClass = 'gantry';

/** The job of the proxies, and its service account. */
export const ingressProxy = { namespace: systemNamespace, name: 'ingress' } as const;

/** Its key `token` gives access to the metrics of all proxies, those of Gateways included. */
export const proxyMetricsSecret = { namespace: systemNamespace, name: 'ingress-metrics' } as const;
