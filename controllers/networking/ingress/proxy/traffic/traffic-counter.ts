/**
 * Counts a proxy's requests, as totals for Prometheus and as recent slots for the traffic report. Unlike HAProxy's
 * own counters, these survive a reload, which any namespace can cause.
 */
import {
  latencyBoundsMs,
  noRequests,
  type RequestCounts,
  slotMs,
  type TrafficPath,
  type TrafficSeries,
} from '../../../../../api/kinds/networking/traffic-report.ts';
import type { Clock } from '../../../../../lib/clock.ts';
import { type Labels, metric, metricHeader, sampleLine } from '../../../../../lib/prometheus-text.ts';
import type { RequestRecord } from './request-record.ts';

/** Only slots with requests are kept, so they cover two minutes of a busy path, and more of a quiet one. */
const maxSlots = 12;
const keptMs = 3_600_000;
/** Limits the memory that one namespace can take, for example by replacing tasks quickly. */
const maxPathsPerNamespace = 2000;

interface Slot extends RequestCounts {
  number: number;
  firstError?: { status: number; atMs: number };
}

interface Total extends RequestCounts {
  labels: Labels;
}

interface Counted {
  path: TrafficPath;
  /** Oldest first. */
  slots: Slot[];
  /** Shared by the paths that have the same route and Service. */
  total: Total;
}

export class TrafficCounter {
  readonly #clock: Clock;
  /** The paths of each namespace, least recently used first. */
  readonly #namespaces = new Map<string, Map<string, Counted>>();
  readonly #totals = new Map<string, Total>();

  constructor(clock: Clock) {
    this.#clock = clock;
  }

  add(record: RequestRecord): void {
    const nowMs = this.#clock.monotonicMs();
    const { slots, total } = this.#use(record.path);
    const number = Math.floor(nowMs / slotMs);
    if (slots.at(-1)?.number !== number) slots.push({ number, ...noRequests() });
    if (slots.length > maxSlots) slots.shift();
    const slot = slots.at(-1)!;
    if (record.isError) slot.firstError ??= { status: record.status, atMs: nowMs };
    count(slot, record);
    count(total, record);
  }

  /** Forgets old slots, and the paths and totals that have no others. */
  expire(): void {
    const oldest = (this.#clock.monotonicMs() - keptMs) / slotMs;
    for (const [namespace, paths] of this.#namespaces) {
      for (const [key, counted] of paths) {
        counted.slots = counted.slots.filter(({ number }) => number >= oldest);
        if (counted.slots.length === 0) paths.delete(key);
      }
      if (paths.size === 0) this.#namespaces.delete(namespace);
    }
    const used = new Set(this.#all().map(({ total }) => total));
    for (const [key, total] of this.#totals) if (!used.has(total)) this.#totals.delete(key);
  }

  report(): { series: TrafficSeries[] } {
    const nowMs = this.#clock.monotonicMs();
    const series = this.#all().map(({ path, slots }) => ({
      ...path,
      slots: slots.map(({ number, firstError, ...counts }) => ({
        ...counts,
        age: Math.floor(nowMs / slotMs) - number,
        firstError: firstError && { status: firstError.status, ageMs: Math.round(nowMs - firstError.atMs) },
      })),
    }));
    return { series };
  }

  /** Returns the totals in the Prometheus text format. */
  metrics(): string {
    const totals = [...this.#totals.values()];
    const counter = (field: 'requests' | 'errors', help: string): string =>
      metric(
        `gantry_traffic_${field}_total`,
        'counter',
        totals.map((total) => [total.labels, total[field]]),
        help,
      );
    return [
      counter('requests', 'Number of HTTP requests that got a response.'),
      counter('errors', 'Number of requests that failed with a 5xx status, from a task or from the proxy.'),
      metricHeader(
        latencyMetric,
        'histogram',
        'Time from the start of a request to the start of its response.',
      ),
      ...totals.flatMap(histogramLines),
    ].join('');
  }

  #all(): Counted[] {
    return [...this.#namespaces.values()].flatMap((paths) => [...paths.values()]);
  }

  #use(path: TrafficPath): Counted {
    const key = Object.values(path).join('/');
    let paths = this.#namespaces.get(path.namespace);
    const counted = paths?.get(key) ?? this.#create(path);
    if (!paths) this.#namespaces.set(counted.path.namespace, (paths = new Map()));
    paths.delete(key);
    paths.set(key, counted);
    if (paths.size > maxPathsPerNamespace) paths.delete(paths.keys().next().value!);
    return counted;
  }

  #create(parsed: TrafficPath): Counted {
    // Copy the names, because a substring keeps the whole chunk of the log in memory.
    const path = structuredClone(parsed);
    const { kind, namespace, route, service } = path;
    const labels = { kind, route_namespace: namespace, route, backend_service: service };
    const key = Object.values(labels).join('/');
    const total = this.#totals.get(key) ?? { labels, ...noRequests() };
    this.#totals.set(key, total);
    return { path, slots: [], total };
  }
}

function count(counts: RequestCounts, { isError, latencyMs }: RequestRecord): void {
  const bucket = latencyBoundsMs.findLastIndex((bound) => bound < latencyMs) + 1;
  while (counts.buckets.length <= bucket) counts.buckets.push(0);
  counts.buckets[bucket]!++;
  counts.requests++;
  counts.totalMs += latencyMs;
  if (isError) counts.errors++;
}

const latencyMetric = 'gantry_traffic_latency_seconds';

function histogramLines({ labels, buckets, requests, totalMs }: Total): string[] {
  let below = 0;
  return [
    ...[...latencyBoundsMs.map((ms) => ms / 1000), '+Inf'].map((le, at) => {
      below += buckets[at] ?? 0;
      return sampleLine(`${latencyMetric}_bucket`, { ...labels, le }, below);
    }),
    sampleLine(`${latencyMetric}_sum`, labels, totalMs / 1000),
    sampleLine(`${latencyMetric}_count`, labels, requests),
  ];
}
