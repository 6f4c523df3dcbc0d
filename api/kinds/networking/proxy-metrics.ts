/** How the API server and the controllers find the Ingress and Gateway proxies, and read their metrics. */
import type { KubeObject } from '../../meta/object-meta.ts';
import { jobNameLabel } from '../jobs/job-labels.ts';
import { gatewayJobPrefix } from '../services/gateway-proxies.ts';
import { isServing } from '../tasks/task-phase.ts';
import { ingressProxy } from './ingress-names.ts';

export const proxyMetricsPort = 8404;

/** Carries the token through the API server's proxy, which does not forward the Authorization header. */
export const metricsTokenHeader = 'x-metrics-token';

export const scrapeLimits = { timeoutMs: 10_000, maxBytes: 64 << 20, concurrency: 16 };

export function metricsToken(secret: { data?: Record<string, string> } | undefined): string {
  return Buffer.from(secret?.data?.['token'] ?? '', 'base64')
    .toString()
    .trim();
}

/** Returns whether the task is a ready proxy of the Ingresses or of a Gateway. */
export function isServingProxy(task: KubeObject & Parameters<typeof isServing>[0]): boolean {
  const { namespace, labels } = task.metadata;
  const job = labels?.[jobNameLabel] ?? '';
  const isProxy = job === ingressProxy.name || job.startsWith(gatewayJobPrefix);
  return namespace === ingressProxy.namespace && isProxy && isServing(task);
}
