/** Reads the request counters for some tasks from all Ingress and Gateway proxies, through the API server. */
import type { Task } from '../../../../api/kinds/resources.ts';
import type { ReconcileContext } from '../../../../client/controller.ts';
import { parseExposition } from '../../../autoscaling/horizontal-autoscaler/exposition.ts';
import { metricsSecretKey } from '../../../networking/ingress/metrics-token.ts';
import { scrapeProxies } from '../../../networking/traffic/scrape.ts';

export type Counters = Map<string, { task: string; value: number; isError: boolean }>;

interface TaskNames {
  namespace: string;
  names: ReadonlySet<string>;
}

/** Includes redispatches, because no other counter shows a failed attempt that HAProxy retries on another server. */
const counterLines =
  /^haproxy_server_(?:http_responses|connection_errors|response_errors|redispatch_warnings)_total\{.*$/gm;

/** `problem` says why the counters are incomplete. */
export async function readProxyCounters(
  tasks: TaskNames,
  context: ReconcileContext,
): Promise<{ counters: Counters; problem: string | undefined }> {
  const counters: Counters = new Map();
  let problem: string | undefined;
  const subject = ({ spec }: Task): string => `the proxy on node ${spec.nodeName}`;
  const [failure] = await scrapeProxies('/metrics?scope=server', context, (text, proxy) => {
    // If the token is invalid, the proxy returns only its process-wide metrics, without counters for each task.
    if (text.includes('haproxy_process_'))
      problem = `${subject(proxy)} did not accept the token in Secret ${metricsSecretKey}`;
    for (const [key, counter] of countersIn(text, tasks))
      counters.set(`${proxy.metadata.uid} ${key}`, counter);
  });
  // Report only the reason, because the full message may name the Gateway of another namespace.
  if (failure) problem = `cannot read the statistics of ${subject(failure.proxy)} (${failure.error.reason})`;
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
