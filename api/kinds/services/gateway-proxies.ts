/**
 * What the proxies of a Gateway use. They run in kube-system, and count against the quotas of the Gateway's namespace through
 * their Service, which is created first and deleted with them. Pure.
 */
import type { KubeObject } from '../../meta/object-meta.ts';
import { splitKey } from '../../meta/object-meta.ts';
import { systemNamespace } from '../names.ts';

/** Label of the job and the Service of a Gateway: which one. Namespaces and names may be longer than labels. */
export const gatewayLabel = 'gantry.dev/gateway';
/** Annotation of both: `namespace/name` of the Gateway. */
export const gatewayAnnotation = 'gantry.dev/gateway';

/** By container; the same for the proxies of Ingresses. */
export const proxyRequests = {
  proxy: { cpu: '100m', memory: '64Mi' },
  routes: { cpu: '20m', memory: '96Mi' },
} as const;

export const gatewayProxies = {
  // One goes on when the node of the other is lost.
  replicas: 2,
  priorityClassName: 'system-cluster-critical',
} as const;

/** Of the Service of a Gateway in another namespace than kube-system: that namespace. */
export function gatewayNamespaceOf({ metadata }: KubeObject): string | undefined {
  if (metadata.namespace !== systemNamespace || metadata.labels?.[gatewayLabel] === undefined)
    return undefined;
  const { namespace } = splitKey(metadata.annotations?.[gatewayAnnotation] ?? '');
  return namespace === metadata.namespace ? undefined : namespace || undefined;
}
