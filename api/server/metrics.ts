/**
 * The Prometheus metrics served at /metrics. Where Kubernetes has an equivalent metric, the name and labels
 * match, so that existing dashboards work.
 */
import { Counter, Gauge, Histogram, Registry } from 'prom-client';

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

/** The server state from which gauges are read: the watch cache, open watches and certificates. */
export interface ObservedState {
  cache: { sizes(): Iterable<[kindId: string, objects: number]>; driftTotal: number; revision: number };
  hubs: { counts(): Iterable<[kind: WatchedKind, watches: number]> };
  /** The expiry time of each known certificate. */
  certificates: { all(): Iterable<[name: string, validity: { untilMs: number }]> };
}

interface WatchedKind {
  group: string;
  version: string;
  plural: string;
}

/** The counter and histograms for one combination of request labels. */
interface RequestSeries {
  count: Counter.Internal;
  latencies: readonly Histogram.Internal<string>[];
}

const requestLabels = [
  'verb',
  'group',
  'version',
  'resource',
  'subresource',
  'scope',
  'component',
  'dry_run',
];
const component = 'apiserver';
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

export class Metrics {
  readonly #registry = new Registry();
  readonly #requests: Counter;
  readonly #latencies: readonly Histogram[];
  readonly #rejected: Counter;
  readonly #binds: Counter;
  /**
   * Caches the metric series for each combination of request labels. Looking up a series in the metrics
   * library costs more than incrementing it.
   */
  readonly #series = new Map<string, RequestSeries>();

  constructor() {
    const registers = [this.#registry];
    this.#requests = new Counter({
      name: 'apiserver_request_total',
      help: 'Number of completed API requests.',
      labelNames: [...requestLabels, 'code'],
      registers,
    });
    this.#latencies = ['apiserver_request_duration_seconds', 'apiserver_request_sli_duration_seconds'].map(
      (name) =>
        new Histogram({
          name,
          help: 'Request latency in seconds. For watches, the time until the response starts.',
          labelNames: requestLabels,
          buckets: latencyBuckets,
          registers,
        }),
    );
    this.#rejected = new Counter({
      name: 'apiserver_rejected_requests_total',
      help: 'Number of requests rejected because too many requests of the same class (such as reads or writes) were in flight, in total or from one client.',
      labelNames: ['lane', 'reason'],
      registers,
    });
    this.#binds = new Counter({
      name: 'apiserver_plan_binds_total',
      help: 'Number of task-to-node bindings that schedulers submitted. The outcome label is "bound" if the task was bound or nominated to the node, and otherwise the reason for the rejection.',
      labelNames: ['mode', 'outcome'],
      registers,
    });
  }

  /** Registers the gauges that are read from the server state on each scrape. */
  observeState({ cache, hubs, certificates }: ObservedState): void {
    const stored = { name: 'apiserver_storage_objects', help: 'Number of objects in the watch cache.' };
    this.#gaugeBy(['resource'], stored, function* () {
      for (const [kind, size] of cache.sizes()) yield [{ resource: qualifiedName(kind) }, size];
    });
    const watches = { name: 'apiserver_longrunning_requests', help: 'Number of open watches.' };
    this.#gaugeBy(['verb', 'group', 'version', 'resource', 'component'], watches, function* () {
      for (const [{ group, version, plural }, watchers] of hubs.counts())
        yield [{ verb: 'WATCH', group, version, resource: plural, component }, watchers];
    });
    const drift =
      'Number of cached objects that the consistency check found to differ from the store. Should always be 0.';
    this.#counter('store_cache_drift_total', drift, () => cache.driftTotal);
    this.#gauge(
      'store_revision',
      "The store revision that the API server's watch cache has reached.",
      () => cache.revision,
    );
    const ends = {
      name: 'certificate_not_after_seconds',
      help: 'Expiry time of the certificate named in the "certificate" label, in seconds since the Unix epoch.',
    };
    this.#gaugeBy(['certificate'], ends, function* () {
      for (const [certificate, { untilMs }] of certificates.all()) yield [{ certificate }, untilMs / 1000];
    });
    this.#observeProcess();
  }

  observeInFlight(read: () => Iterable<[lane: string, requests: number]>): void {
    const inFlight = {
      name: 'apiserver_current_inflight_requests',
      help: 'Number of requests currently in flight.',
    };
    this.#gaugeBy(['lane', 'request_kind'], inFlight, function* () {
      for (const [lane, requests] of read())
        yield [{ lane, request_kind: lane.endsWith('read') ? 'readOnly' : 'mutating' }, requests];
    });
  }

  #observeProcess(): void {
    this.#gauge('process_resident_memory_bytes', 'Resident memory size in bytes.', () =>
      process.memoryUsage.rss(),
    );
    this.#counter('process_cpu_seconds_total', 'Total user and system CPU time in seconds.', () => {
      const { user, system } = process.cpuUsage();
      return (user + system) / 1e6;
    });
    const startSeconds = performance.timeOrigin / 1000;
    this.#gauge(
      'process_start_time_seconds',
      'Start time of the process, in seconds since the Unix epoch.',
      () => startSeconds,
    );
  }

  /** Registers a counter whose value is read from `read` on each scrape. */
  #counter(name: string, help: string, read: () => number): void {
    new Counter({
      name,
      help,
      registers: [this.#registry],
      collect() {
        this.reset();
        this.inc(read());
      },
    });
  }

  #gauge(name: string, help: string, read: () => number): void {
    new Gauge({
      name,
      help,
      registers: [this.#registry],
      collect() {
        this.set(read());
      },
    });
  }

  #gaugeBy(
    labelNames: string[],
    { name, help }: { name: string; help: string },
    read: () => Iterable<[labels: Record<string, string>, value: number]>,
  ): void {
    new Gauge({
      name,
      help,
      labelNames,
      registers: [this.#registry],
      collect() {
        // Reset first, so that series that no longer exist are not reported with stale values.
        this.reset();
        for (const [labels, value] of read()) this.set(labels, value);
      },
    });
  }

  request(observed: RequestObservation): void {
    const { verb, group, version, resource, scope, dryRun, code, durationMs } = observed;
    const subresource = subresources.has(observed.subresource) ? observed.subresource : '';
    const key = `${verb} ${code} ${dryRun} ${scope} ${group}/${version}/${resource}/${subresource}`;
    let series = this.#series.get(key);
    if (!series) this.#series.set(key, (series = this.#seriesOf({ ...observed, subresource })));
    series.count.inc();
    for (const latency of series.latencies) latency.observe(durationMs / 1000);
  }

  #seriesOf({ dryRun, code, durationMs: _duration, ...of }: RequestObservation): RequestSeries {
    const isStream = streamSubresources.has(of.subresource);
    const verb = isStream ? 'CONNECT' : (methodNames[of.verb] ?? of.verb.toUpperCase());
    const labels = { ...of, verb, component, dry_run: dryRun ? 'All' : '' };
    return {
      count: this.#requests.labels({ ...labels, code }),
      latencies: this.#latencies.map((latency) => latency.labels(labels)),
    };
  }

  plan(mode: string, outcomes: readonly ({ reason: string } | undefined)[]): void {
    for (const outcome of outcomes) this.#binds.inc({ mode, outcome: outcome?.reason ?? 'bound' });
  }

  rejected(lane: string, reason: string): void {
    this.#rejected.inc({ lane, reason });
  }

  text(): Promise<string> {
    return this.#registry.metrics();
  }
}

/**
 * Converts a kind ID to a qualified resource name: `core/pods` → `pods`, `gantry.dev/jobs` →
 * `jobs.gantry.dev`.
 */
function qualifiedName(kindId: string): string {
  const [group, plural = ''] = kindId.split('/');
  return group === 'core' ? plural : `${plural}.${group}`;
}
