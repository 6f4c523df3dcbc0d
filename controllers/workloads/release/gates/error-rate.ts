/**
 * Judges the error rate of a new version from the counters of the proxies. Errors that the stable version has too,
 * such as those of a database outage, hold the release instead of failing it. Pure functions.
 */
import type { ErrorRateGate, GateStatus } from '../../../../api/kinds/jobs/staged-release.ts';
import type { Counters } from './proxy-counters.ts';

export interface Traffic {
  requests: number;
  errors: number;
  /** Why the counts are incomplete. */
  problem?: string | undefined;
}

const defaultMinRequests = 20;

/**
 * Returns the traffic of the named tasks between two readings. A counter that is missing from `before` is skipped,
 * because it may include requests to an earlier task of the same name.
 */
export function trafficBetween(before: Counters, after: Counters, tasks: ReadonlySet<string>): Traffic {
  const traffic = { requests: 0, errors: 0 };
  for (const [key, { task, value, isError }] of after) {
    if (!tasks.has(task)) continue;
    const last = before.get(key)?.value ?? value;
    // HAProxy resets its counters when it reloads.
    const increase = value < last ? value : value - last;
    traffic.requests += increase;
    if (isError) traffic.errors += increase;
  }
  return traffic;
}

/** The traffic of both versions since the last check. */
export interface RecentTraffic extends Traffic {
  stable?: Traffic | undefined;
}

interface Tally extends Traffic {
  /**
   * How many of these requests would have failed at the stable version's error rate. It grows only while the stable
   * version exceeds the gate's limit too, so that an outage of both versions is not blamed on the new one.
   */
  expectedErrors: number;
}

/**
 * Judges both the whole step and the traffic since the last check, so that a long healthy pause does not hide
 * errors that begin late. `before` holds the totals of the step so far.
 */
export function judgeErrorRate(
  { max, minRequests = defaultMinRequests }: ErrorRateGate,
  { stable, problem, ...own }: RecentTraffic,
  before: GateStatus | undefined,
): GateStatus {
  const limit = Number.parseFloat(max);
  const exceeds = (traffic: Traffic): boolean => percentOf(traffic) > limit;
  const isStableFailing = stable !== undefined && exceeds(stable);
  const recent = { ...own, expectedErrors: isStableFailing ? (own.requests * percentOf(stable)) / 100 : 0 };
  const { requests = 0, errors = 0, expectedErrors = 0 } = before ?? {};
  // Reset the totals after an outage that hit both versions. Its errors would otherwise block the step long afterwards.
  const earlier = { requests, errors, expectedErrors };
  const isOver = !isStableFailing && exceeds(earlier) && isShared(earlier, limit);
  const total = isOver ? recent : sumOf(earlier, recent);
  const describe = (traffic: Traffic): string =>
    `the error rate is ${rounded(percentOf(traffic))}% (${traffic.errors} of ${traffic.requests} requests, limit ${max})`;
  const status = (result: GateStatus['result'], message: string): GateStatus => ({
    requests: total.requests,
    errors: total.errors,
    ...(total.expectedErrors > 0 ? { expectedErrors: rounded(total.expectedErrors, 6) } : {}),
    result,
    message,
  });
  const excessive = [total, recent].filter((tally) => tally.requests >= minRequests && exceeds(tally));
  const blamed = excessive.find((tally) => !isShared(tally, limit));
  if (blamed) return status('Failed', describe(blamed));
  if (excessive[0])
    return status('NoData', `${describe(excessive[0])}, but the stable version fails at a similar rate`);
  if (problem) return status('NoData', problem);
  if (total.requests < minRequests)
    return status(
      'NoData',
      `counted ${total.requests} of the ${minRequests} requests that the error rate needs`,
    );
  if (recent.requests === 0)
    return status('NoData', 'the new version received no requests since the last check');
  return status('Passed', describe(total));
}

/**
 * Returns whether the stable version's error rate explains the new version's errors. The tolerance is 1.5 times the
 * expected errors plus three standard deviations, because the new version often gets only a few requests.
 */
function isShared({ requests, errors, expectedErrors }: Tally, limitPercent: number): boolean {
  const explained = 1.5 * expectedErrors + 3 * Math.sqrt(expectedErrors);
  return expectedErrors > 0 && errors <= explained + (requests * limitPercent) / 100;
}

function sumOf(left: Tally, right: Tally): Tally {
  return {
    requests: left.requests + right.requests,
    errors: left.errors + right.errors,
    expectedErrors: left.expectedErrors + right.expectedErrors,
  };
}

const percentOf = ({ requests, errors }: Traffic): number => (100 * errors) / requests;
const rounded = (value: number, digits = 3): number => Number(value.toPrecision(digits));
