/** Judges the error rate of a new version from the counters of the proxies. Pure functions. */
import type { ErrorRateGate, GateStatus } from '../../../api/kinds/jobs/staged-release.ts';
import type { Counters } from './proxy-counters.ts';

export interface Traffic {
  requests: number;
  errors: number;
  /** Why the counts are incomplete. */
  problem?: string | undefined;
}

const defaultMinRequests = 20;

/** A counter that is new is skipped, because it may include requests to an earlier task of the same name. */
export function trafficBetween(before: Counters, after: Counters): Traffic {
  const traffic = { requests: 0, errors: 0 };
  for (const [key, { value, isError }] of after) {
    const last = before.get(key)?.value ?? value;
    // HAProxy resets its counters when it reloads.
    const increase = value < last ? value : value - last;
    traffic.requests += increase;
    if (isError) traffic.errors += increase;
  }
  return traffic;
}

/**
 * Judges both the whole step and the traffic since the last check, so that a long healthy pause does not hide
 * errors that begin late. `before` holds the totals of the step so far.
 */
export function judgeErrorRate(
  { max, minRequests = defaultMinRequests }: ErrorRateGate,
  recent: Traffic,
  before: GateStatus | undefined,
): GateStatus {
  const total = {
    requests: (before?.requests ?? 0) + recent.requests,
    errors: (before?.errors ?? 0) + recent.errors,
  };
  const percentOf = ({ requests, errors }: Traffic): number => (100 * errors) / requests;
  const describe = (traffic: Traffic): string =>
    `the error rate is ${Number(percentOf(traffic).toPrecision(3))}% (${traffic.errors} of ${traffic.requests} requests, limit ${max})`;
  const noData = (message: string): GateStatus => ({ ...total, result: 'NoData', message });
  const excessive = [total, recent].find(
    (traffic) => traffic.requests >= minRequests && percentOf(traffic) > Number.parseFloat(max),
  );
  if (excessive) return { ...total, result: 'Failed', message: describe(excessive) };
  if (recent.problem) return noData(recent.problem);
  if (total.requests < minRequests)
    return noData(`counted ${total.requests} of the ${minRequests} requests that the error rate needs`);
  if (recent.requests === 0) return noData('the new version received no requests since the last check');
  return { ...total, result: 'Passed', message: describe(total) };
}
