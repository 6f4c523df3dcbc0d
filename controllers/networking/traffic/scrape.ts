/** Reads a path of the metrics port of all Ingress and Gateway proxies, through the API server. */
import { ingressProxy } from '../../../api/kinds/networking/ingress-names.ts';
import {
  isServingProxy,
  metricsToken,
  metricsTokenHeader,
  proxyMetricsPort,
  scrapeLimits,
} from '../../../api/kinds/networking/proxy-metrics.ts';
import { Secret, Task } from '../../../api/kinds/resources.ts';
import { type ApiError, asApiError } from '../../../api/meta/api-error.ts';
import { readBody } from '../../../api/meta/bounded-body.ts';
import type { Caches, ReconcileContext } from '../../../client/controller.ts';
import { objectPath } from '../../../client/resource-path.ts';
import { metricsSecretKey } from '../ingress/metrics-token.ts';

export function servingProxies({ cache }: Caches): Task[] {
  return cache(Task).list(ingressProxy.namespace).filter(isServingProxy);
}

/** Calls `receive` with the response of each proxy. Returns the proxies that could not be read. */
export async function scrapeProxies(
  path: string,
  context: ReconcileContext,
  receive: (text: string, proxy: Task) => void,
): Promise<{ proxy: Task; error: ApiError }[]> {
  const proxies = servingProxies(context).values();
  const failures: { proxy: Task; error: ApiError }[] = [];
  const work = async (): Promise<void> => {
    for (const proxy of proxies)
      try {
        receive(await scrape(proxy, path, context), proxy);
      } catch (error) {
        context.signal.throwIfAborted();
        failures.push({ proxy, error: asApiError(error) });
      }
  };
  await Promise.all(Array.from({ length: scrapeLimits.concurrency }, work));
  return failures;
}

async function scrape(
  { metadata: { namespace, name } }: Task,
  path: string,
  { cache, client, signal }: ReconcileContext,
): Promise<string> {
  const port = objectPath(Task, { namespace, name: `${name}:${proxyMetricsPort}` }, 'proxy');
  const headers = { [metricsTokenHeader]: metricsToken(cache(Secret).get(metricsSecretKey)) };
  const limit = AbortSignal.any([signal, AbortSignal.timeout(scrapeLimits.timeoutMs)]);
  const body = await readBody(client.stream(port + path, limit, headers), scrapeLimits.maxBytes);
  limit.throwIfAborted();
  return body.toString();
}
