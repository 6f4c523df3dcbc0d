/**
 * Computes the resource usage of a Gateway's proxies. Pure functions.
 *
 * The proxies run in kube-system, but count against the quotas of the Gateway's namespace. Quota accounting
 * records this usage on the Service that exposes the proxies, because that Service exists for as long as the
 * proxies do.
 */
import type { KubeObject } from '../../meta/object-meta.ts';
import { splitKey } from '../../meta/object-meta.ts';
import { systemNamespace } from '../names.ts';

/**
 * Label on Job and Service, set by the gateway controller. Links the proxies of a Gateway to it. The value is a
 * short hash of the Gateway's `namespace/name`, which may be too long for a label.
 */
export const gatewayLabel = 'gantry.dev/gateway';
/**
 * Annotation on Job and Service, set by the gateway controller. The `namespace/name` of the Gateway whose proxies
 * the job runs, or the Service exposes.
 */
export const gatewayAnnotation = 'gantry.dev/gateway';

/** The start of the name of each job that runs a Gateway's proxies. */
export const gatewayJobPrefix = 'gateway-';

/** The resource requests of the containers in a Gateway's proxy task. Ingress proxies use the same values. */
export const proxyRequests = {
  proxy: { cpu: '100m', memory: '64Mi' },
  routes: { cpu: '20m', memory: '96Mi' },
} as const;

export const gatewayProxies = {
  // Two replicas, so that one keeps serving if the other's node fails.
  replicas: 2,
  priorityClassName: 'system-cluster-critical',
} as const;

/**
 * A Gateway's proxies and the Service in front of them are in kube-system. If the object is such a Service,
 * returns the namespace of the Gateway. Returns undefined for other objects, or if the Gateway itself is in
 * kube-system.
 */
export function gatewayNamespaceOf(object: KubeObject): string | undefined {
  const { namespace } = splitKey(gatewayOf(object) ?? '');
  return namespace === systemNamespace ? undefined : namespace || undefined;
}

/** Returns the `namespace/name` of the Gateway, if the object is the Service in front of a Gateway's proxies. */
export function gatewayOf({ metadata: { namespace, labels, annotations } }: KubeObject): string | undefined {
  return namespace === systemNamespace && labels?.[gatewayLabel] !== undefined
    ? annotations?.[gatewayAnnotation]
    : undefined;
}
