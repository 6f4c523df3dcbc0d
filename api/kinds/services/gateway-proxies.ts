/**
 * Computes the resource usage of a Gateway's proxies. The proxies run in kube-system, but count against the
 * quotas of the Gateway's namespace. Quota accounting attributes their usage to the Service in front of them,
 * because that Service exists for as long as the proxies do. Pure functions.
 */
import type { KubeObject } from '../../meta/object-meta.ts';
import { splitKey } from '../../meta/object-meta.ts';
import { systemNamespace } from '../names.ts';

/**
 * Label on the job that runs a Gateway's proxies, and on the Service in front of them. It identifies the
 * Gateway. The Gateway's full name may be too long for a label, so that name is stored in an annotation.
 */
export const gatewayLabel = 'gantry.dev/gateway';
/** The annotation on the proxy job and Service that holds the Gateway's `namespace/name`. */
export const gatewayAnnotation = 'gantry.dev/gateway';

/** The resource requests of each proxy container. Ingress proxies use the same values. */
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
 * If the object is the Service in front of a Gateway's proxies, returns that Gateway's namespace. Returns
 * undefined for other objects, and for a Gateway in kube-system.
 */
export function gatewayNamespaceOf({ metadata }: KubeObject): string | undefined {
  if (metadata.namespace !== systemNamespace || metadata.labels?.[gatewayLabel] === undefined)
    return undefined;
  const { namespace } = splitKey(metadata.annotations?.[gatewayAnnotation] ?? '');
  return namespace === metadata.namespace ? undefined : namespace || undefined;
}
