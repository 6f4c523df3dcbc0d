/** Merges and formats the traffic in the metrics history, for the API server, the CLI and the dashboard. */
import { sumBy } from '../../../lib/sum.ts';
import type { MeasuredSeries, TrafficMeasure } from './measurements.ts';

export type TrafficSummary = Record<TrafficMeasure, number>;

/**
 * Merges the samples from index `from` to before `to`. A missing sample had no requests. Percentiles cannot be
 * merged, so the result has the highest. Returns undefined if there were no requests.
 */
export function summarizeTraffic(
  { requestRate = [], errorRate = [], latency = [], latencyP95 = [] }: MeasuredSeries['values'],
  from = 0,
  to = requestRate.length,
): TrafficSummary | undefined {
  const steps = requestRate.slice(from, to).map((_, offset) => from + offset);
  const requests = sumBy(steps, (at) => requestRate[at] ?? 0);
  if (requests === 0) return undefined;
  return {
    requestRate: requests / steps.length,
    errorRate: sumBy(steps, (at) => errorRate[at] ?? 0) / steps.length,
    latency: sumBy(steps, (at) => (latency[at] ?? 0) * (requestRate[at] ?? 0)) / requests,
    latencyP95: Math.max(...steps.map((at) => latencyP95[at] ?? 0)),
  };
}

export function requestRateText(perSecond: number): string {
  return String(Number(perSecond.toPrecision(perSecond < 1 ? 2 : 3)));
}

export function errorShareText({ requestRate, errorRate }: TrafficSummary): string {
  return `${Number(((100 * errorRate) / requestRate).toPrecision(2))}%`;
}

export function latencyText(ms: number): string {
  return ms < 1000 ? `${Number(ms.toFixed(ms < 10 ? 1 : 0))}ms` : `${Number((ms / 1000).toFixed(1))}s`;
}
