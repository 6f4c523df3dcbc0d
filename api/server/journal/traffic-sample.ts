/** Samples the last minute's requests to each Ingress, route, Service and job, from the reports of the proxies. */

import { get, type IncomingMessage } from 'node:http';
import { isTrafficScope, type MeasurementScope } from '../../kinds/history/measurements.ts';
import { names } from '../../kinds/names.ts';
import { ingressProxy, proxyMetricsSecret } from '../../kinds/networking/ingress-names.ts';
import {
  isServingProxy,
  metricsToken,
  metricsTokenHeader,
  proxyMetricsPort,
  scrapeLimits,
} from '../../kinds/networking/proxy-metrics.ts';
import {
  addCounts,
  latencyQuantileMs,
  noRequests,
  parseTrafficReport,
  type RequestCounts,
  slotMs,
  type TrafficSeries,
  trafficReportPath,
} from '../../kinds/networking/traffic-report.ts';
import type { Secret, Task } from '../../kinds/resources.ts';
import { readBody } from '../../meta/bounded-body.ts';
import { type AnyObject, keyOf } from '../../meta/object-meta.ts';
import { openPort, type TaskAccess } from '../agents/task-ports.ts';
import { PortSocket } from '../streams/port-socket.ts';
import { WebSocketStream } from '../streams/web-socket-stream.ts';
import { mapConcurrently } from '../transactions/concurrency.ts';
import { type Measured, rounded } from './measured-block.ts';

const sampleSeconds = 60;
/** Limits the time for all proxies together, so that unreachable ones cannot delay the next sample. */
const totalTimeoutMs = 30_000;

type Subject = [scope: MeasurementScope, key: string];

export async function sampleTraffic(access: TaskAccess): Promise<[...Subject, Measured][]> {
  const tasks = access.cache.kind(names.Task);
  const proxies = [...tasks.list({ namespace: ingressProxy.namespace })].filter((task) => task.fact(isProxy));
  if (proxies.length === 0) return [];
  const deadline = AbortSignal.timeout(totalTimeoutMs);
  const totals = new Map<string, [Subject, RequestCounts]>();
  const add = ({ kind, namespace, route, service, task, slots }: TrafficSeries): void => {
    const scope = kind.toLowerCase();
    const recent = slots.filter(({ age }) => age > 0 && age * slotMs <= sampleSeconds * 1000);
    if (recent.length === 0 || !isTrafficScope(scope)) return;
    const job = tasks.get(`${namespace}/${task}`)?.fact(readJob);
    for (const [of, name] of [
      [scope, route],
      ['service', service],
      ['job', job],
    ] as const) {
      if (!name) continue;
      const subject: Subject = [of, `${namespace}/${name}`];
      const total = totals.get(subject.join()) ?? [subject, noRequests()];
      totals.set(subject.join(), total);
      for (const slot of recent) addCounts(total[1], slot);
    }
  };
  await mapConcurrently(proxies, scrapeLimits.concurrency, (proxy) =>
    readReport(access, proxy.parse<Task>(), deadline)
      .then((series) => series.forEach(add))
      // The traffic controller logs the proxies that cannot be read.
      .catch(() => {}),
  );
  return [...totals.values()].map(([subject, counts]) => [...subject, measuresOf(counts)]);
}

const isProxy = (task: AnyObject): boolean => isServingProxy(task as Task);
const readJob = (task: AnyObject): string => (task as Task).spec.job ?? '';

function measuresOf(counts: RequestCounts): Measured {
  return {
    requestRate: rounded(counts.requests / sampleSeconds),
    errorRate: rounded(counts.errors / sampleSeconds),
    latency: rounded(counts.totalMs / counts.requests),
    latencyP95: rounded(latencyQuantileMs(counts, 0.95)),
  };
}

async function readReport(access: TaskAccess, task: Task, deadline: AbortSignal): Promise<TrafficSeries[]> {
  deadline.throwIfAborted();
  const signal = AbortSignal.any([deadline, AbortSignal.timeout(scrapeLimits.timeoutMs)]);
  const secret = access.cache.kind(names.Secret).get(keyOf({ metadata: proxyMetricsSecret }));
  const headers = { [metricsTokenHeader]: metricsToken(secret?.parse<Secret>()) };
  const stream = await openPort(access, { task, port: proxyMetricsPort }, { signal });
  const socket = new PortSocket(new WebSocketStream(stream));
  try {
    const response = await new Promise<IncomingMessage>((resolve, reject) => {
      get({ createConnection: () => socket, path: trafficReportPath, headers, signal }, resolve).on(
        'error',
        reject,
      );
    });
    return parseTrafficReport((await readBody(response, scrapeLimits.maxBytes)).toString());
  } finally {
    socket.destroy();
  }
}
