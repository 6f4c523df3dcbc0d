/** Reads the request counters for some tasks from all Ingress and Gateway proxies, through the API server. */
import { ingressProxy } from '../../../../api/kinds/networking/ingress-names.ts';
import { Secret, Task } from '../../../../api/kinds/resources.ts';
import { isServing } from '../../../../api/kinds/tasks/task-phase.ts';
import { asApiError } from '../../../../api/meta/api-error.ts';
import { readBody } from '../../../../api/meta/bounded-body.ts';
import type { ReconcileContext } from '../../../../client/controller.ts';
import { objectPath } from '../../../../client/resource-path.ts';
import { parseExposition } from '../../../autoscaling/horizontal-autoscaler/exposition.ts';
import { isProxy as isGatewayProxy } from '../../../networking/gateway/proxies.ts';
import {
  metricsSecretKey,
  metricsToken,
  metricsTokenHeader,
} from '../../../networking/ingress/metrics-token.ts';
import { isProxy, proxyPorts } from '../../../networking/ingress/proxy-job.ts';

export type Counters = Map<string, { task: string; value: number; isError: boolean }>;

interface TaskNames {
  namespace: string;
  names: ReadonlySet<string>;
}

const timeoutMs = 10_000;
const maxBytes = 64 << 20;
const concurrency = 8;
/** Includes redispatches, because no other counter shows a failed attempt that HAProxy retries on another server. */
const counterLines =
  /^haproxy_server_(?:http_responses|connection_errors|response_errors|redispatch_warnings)_total\{.*$/gm;

/** `problem` says why the counters are incomplete. */
export async function readProxyCounters(
  tasks: TaskNames,
  context: ReconcileContext,
): Promise<{ counters: Counters; problem: string | undefined }> {
  const proxies = context
    .cache(Task)
    .list(ingressProxy.namespace)
    .filter((task) => (isProxy(task) || isGatewayProxy(task)) && isServing(task));
  const counters: Counters = new Map();
  let problem: string | undefined;
  const work = async (): Promise<void> => {
    for (let proxy = proxies.pop(); proxy; proxy = proxies.pop()) {
      const subject = `the proxy on node ${proxy.spec.nodeName}`;
      try {
        const text = await scrape(proxy, context);
        // If the token is invalid, the proxy returns only its process-wide metrics, without counters for each task.
        if (text.includes('haproxy_process_'))
          problem = `${subject} did not accept the token in Secret ${metricsSecretKey}`;
        for (const [key, counter] of countersIn(text, tasks))
          counters.set(`${proxy.metadata.uid} ${key}`, counter);
      } catch (error) {
        context.signal.throwIfAborted();
        // Report only the reason, because the full message may name the Gateway of another namespace.
        problem = `cannot read the statistics of ${subject} (${asApiError(error).reason})`;
      }
    }
  };
  await Promise.all(Array.from({ length: concurrency }, work));
  return { counters, problem };
}

/** Picks the tasks' counters from HAProxy's metrics. The name of a backend starts with its Service's namespace. */
export function countersIn(text: string, { namespace, names }: TaskNames): Counters {
  const counters: Counters = new Map();
  for (const [metric, { series }] of parseExposition(text.match(counterLines)?.join('\n') ?? ''))
    for (const [labels, value] of series) {
      const [, backend = '', server = '', code] =
        /^\{proxy="([^"]*)",server="([^"]*)"(?:,code="(\w+)")?/.exec(labels) ?? [];
      if (backend.startsWith(`${namespace}:`) && names.has(server))
        counters.set(metric + labels, { task: server, value, isError: code === undefined || code === '5xx' });
    }
  return counters;
}

async function scrape(
  { metadata: { namespace, name } }: Task,
  { cache, client, signal }: ReconcileContext,
): Promise<string> {
  const path = `${objectPath(Task, { namespace, name: `${name}:${proxyPorts.metrics}` }, 'proxy')}/metrics?scope=server`;
  const headers = { [metricsTokenHeader]: metricsToken(cache(Secret).get(metricsSecretKey)) };
  const limit = AbortSignal.any([signal, AbortSignal.timeout(timeoutMs)]);
  const body = await readBody(client.stream(path, limit, headers), maxBytes);
  limit.throwIfAborted();
  return body.toString();
}
