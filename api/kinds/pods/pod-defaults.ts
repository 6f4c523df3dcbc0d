/**
 * Applies the Kubernetes defaults that a Pod spec has in addition to those of a task. Also used for pod
 * templates.
 */
import type { Pod } from './pod-schema.ts';

export function defaultPodSpec(spec: Pod['spec']): void {
  spec['dnsPolicy'] ??= 'ClusterFirst';
  spec['securityContext'] ??= {};
  // serviceAccount is a deprecated alias of serviceAccountName. Keep the two in sync.
  const account = spec.serviceAccountName ?? spec['serviceAccount'];
  if (account !== undefined) Object.assign(spec, { serviceAccountName: account, serviceAccount: account });
}
