/**
 * A proxy's report of its recent HTTP requests (design 0119). The traffic controller derives health from it, and the
 * API server records it in the metrics history. Times are ages, so the readers need no earlier report and no
 * synchronized clocks. Pure functions.
 */

import { tryOrUndefined } from '../../../lib/errors.ts';
import { isJsonObject } from '../../../lib/json.ts';
import { sum } from '../../../lib/sum.ts';

export const trafficReportPath = '/traffic';
export const slotMs = 10_000;
/** The upper bounds of the latency histogram. A last bucket counts the slower requests. */
export const latencyBoundsMs = [1, 2, 5, 10, 25, 50, 100, 250, 500, 1000, 2500, 5000, 10_000, 30_000, 60_000];

export interface RequestCounts {
  requests: number;
  errors: number;
  /** The sum of the latencies. */
  totalMs: number;
  /** The number of requests in each latency bucket, without trailing zeros. */
  buckets: number[];
}

/** The requests that ended within one period of `slotMs`. */
export interface TrafficSlot extends RequestCounts {
  /** The number of periods since then. The period with the age 0 is incomplete. */
  age: number;
  firstError?: { status: number; ageMs: number } | undefined;
}

/** The way that requests took. All of these objects are in one namespace. */
export interface TrafficPath {
  /** Ingress, HTTPRoute or GRPCRoute. */
  kind: string;
  namespace: string;
  route: string;
  /** Empty if the proxy responded itself, or if the Service is in another namespace. */
  service: string;
  /** Empty if no task of `service` was selected, or if the endpoint is not a task. */
  task: string;
  /** Whether the backend had no endpoint for the requests. */
  isUnserved: boolean;
}

export interface TrafficSeries extends TrafficPath {
  slots: TrafficSlot[];
}

/** Returns no series for any other text, such as the response of a proxy of an older version. */
export function parseTrafficReport(text: string): TrafficSeries[] {
  // The report of a proxy with many routes exceeds the limits on users' input.
  const report: unknown = tryOrUndefined(() => JSON.parse(text));
  return isJsonObject(report) && Array.isArray(report['series']) ? report['series'] : [];
}

export const noRequests = (): RequestCounts => ({ requests: 0, errors: 0, totalMs: 0, buckets: [] });

export function addCounts(total: RequestCounts, more: RequestCounts): void {
  total.requests += more.requests;
  total.errors += more.errors;
  total.totalMs += more.totalMs;
  for (const [at, count] of more.buckets.entries()) total.buckets[at] = (total.buckets[at] ?? 0) + count;
}

/** Interpolates within a bucket, as Prometheus does. `quantile` is between 0 and 1. */
export function latencyQuantileMs({ buckets }: RequestCounts, quantile: number): number {
  let rank = quantile * sum(buckets);
  for (const [at, count] of buckets.entries()) {
    const lower = latencyBoundsMs[at - 1] ?? 0;
    if (count > 0 && rank <= count) return lower + (((latencyBoundsMs[at] ?? lower) - lower) * rank) / count;
    rank -= count;
  }
  return 0;
}
