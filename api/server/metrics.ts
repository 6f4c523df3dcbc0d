/**
 * The Prometheus metrics served at /metrics. Where Kubernetes has an equivalent metric, the name and labels
 * match, so that existing dashboards work.
 */

import { Counter, Gauge, Registry } from 'prom-client';
import { type DropReason, dropReasons } from '../meta/dropped-connection.ts';
import { component, RequestMetrics, type RequestObservation } from './request-metrics.ts';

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

export class Metrics {
  readonly #registry = new Registry();
  readonly #requests = new RequestMetrics(this.#registry);
  readonly #rejected: Counter;
  readonly #dropped: Counter;
  readonly #binds: Counter;

  constructor() {
    const registers = [this.#registry];
    this.#rejected = new Counter({
      name: 'apiserver_rejected_requests_total',
      help: 'Number of requests rejected because too many requests of the same class (such as reads or writes) were in flight, in total or from one client.',
      labelNames: ['lane', 'reason'],
      registers,
    });
    this.#dropped = new Counter({
      name: 'apiserver_dropped_connections_total',
      help: "Number of connections and HTTP/2 streams that the server closed while the client still used them. The server's log has the cause of each.",
      labelNames: ['reason'],
      registers,
    });
    for (const reason of dropReasons) this.#dropped.inc({ reason }, 0);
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
    this.#requests.observe(observed);
  }

  plan(mode: string, outcomes: readonly ({ reason: string } | undefined)[]): void {
    for (const [outcome, { length }] of Map.groupBy(outcomes, (failure) => failure?.reason ?? 'bound'))
      this.#binds.inc({ mode, outcome }, length);
  }

  rejected(lane: string, reason: string): void {
    this.#rejected.inc({ lane, reason });
  }

  dropped(reason: DropReason): void {
    this.#dropped.inc({ reason });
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
