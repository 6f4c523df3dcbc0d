/**
 * The count and latency of API requests, as Prometheus metrics. prom-client hashes a metric's labels on every
 * observation, which would be a tenth of the cost of a GET. Requests are therefore counted here, and converted
 * only for a scrape.
 */
import type { Metric, Registry } from 'prom-client';

/** The labels that identify a request's verb and target in metrics. */
export interface RequestLabels {
  verb: string;
  group: string;
  version: string;
  resource: string;
  subresource: string;
  scope: '' | 'resource' | 'namespace' | 'cluster';
}

export interface RequestObservation extends RequestLabels {
  dryRun: boolean;
  code: number;
  durationMs: number;
}

export const component = 'apiserver';
const latencyBuckets = [0.001, 0.0025, 0.005, 0.01, 0.025, 0.05, 0.1, 0.25, 0.5, 1, 2.5, 5, 10, 30, 60];

/**
 * Maps API verbs to the HTTP methods that Kubernetes uses as the `verb` label. Streaming requests are labeled
 * CONNECT.
 */
const methodNames: Readonly<Record<string, string>> = {
  create: 'POST',
  update: 'PUT',
  deletecollection: 'DELETE',
};
const streamSubresources = new Set(['attach', 'exec', 'log', 'portforward', 'proxy']);
/**
 * The subresources allowed as label values. Others are reported as empty, because clients could otherwise
 * create unlimited series.
 */
const subresources = new Set([
  ...streamSubresources,

  'approval',
  'binding',
  'demand',
  'ephemeralcontainers',
  'eviction',
  'imagepeers',
  'messages',
  'removal',
  'resize',
  'retry',
  'stop',
  'scale',
  'status',
  'token',
]);

type Labels = Record<string, string | number>;

/** The requests with one combination of labels. */
interface Series {
  labels: Labels;
  countByCode: Map<number, number>;
  /** The number of requests in each latency bucket, not cumulative. The last bucket has no upper bound. */
  buckets: number[];
  seconds: number;
}

interface Sample {
  metricName?: string;
  labels: Labels;
  value: number;
}

export class RequestMetrics {
  readonly #series = new Map<string, Series>();

  constructor(registry: Registry) {
    const register = (metric: object, samplesOf: (series: Series) => Sample[]): void => {
      const get = async () => ({ ...metric, values: [...this.#series.values()].flatMap(samplesOf) });
      // A registry needs only a metric's name and its `get` method.
      registry.registerMetric({ ...metric, get } as unknown as Metric);
    };
    register(
      { name: 'apiserver_request_total', help: 'Number of completed API requests.', type: 'counter' },
      ({ labels, countByCode }) =>
        [...countByCode].map(([code, value]) => ({ labels: { ...labels, code }, value })),
    );
    const help = 'Request latency in seconds. For watches, the time until the response starts.';
    for (const name of ['apiserver_request_duration_seconds', 'apiserver_request_sli_duration_seconds'])
      register({ name, help, type: 'histogram' }, (series) => histogramSamples(name, series));
  }

  observe(observed: RequestObservation): void {
    const series = this.#seriesOf(observed);
    const seconds = observed.durationMs / 1000;
    let bucket = 0;
    while (bucket < latencyBuckets.length && seconds > latencyBuckets[bucket]!) bucket++;
    series.buckets[bucket]!++;
    series.seconds += seconds;
    series.countByCode.set(observed.code, (series.countByCode.get(observed.code) ?? 0) + 1);
  }

  #seriesOf(observed: RequestObservation): Series {
    const { group, version, resource, scope, dryRun } = observed;
    const subresource = subresources.has(observed.subresource) ? observed.subresource : '';
    const verb = streamSubresources.has(subresource)
      ? 'CONNECT'
      : (methodNames[observed.verb] ?? observed.verb.toUpperCase());
    const key = [verb, dryRun, scope, group, version, resource, subresource].join();
    let series = this.#series.get(key);
    if (!series) {
      const labels = {
        group,
        version,
        resource,
        subresource,
        scope,
        verb,
        component,
        dry_run: dryRun ? 'All' : '',
      };
      const buckets = new Array<number>(latencyBuckets.length + 1).fill(0);
      this.#series.set(key, (series = { labels, countByCode: new Map(), buckets, seconds: 0 }));
    }
    return series;
  }
}

function histogramSamples(name: string, { labels, buckets, seconds }: Series): Sample[] {
  let count = 0;
  const cumulative = buckets.map((requests, at) => ({
    metricName: `${name}_bucket`,
    labels: { le: latencyBuckets[at] ?? '+Inf', ...labels },
    value: (count += requests),
  }));
  return [
    ...cumulative,
    { metricName: `${name}_sum`, labels, value: seconds },
    { metricName: `${name}_count`, labels, value: count },
  ];
}
