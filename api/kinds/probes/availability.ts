/**
 * Computes the availability, error budget and burn rate of a Probe, an object that runs a check periodically.
 * The check results are stored as counts in a few time buckets. Pure functions.
 *
 * Availability is the fraction of checks that passed, not a fraction of time. A period without checks
 * therefore counts as neither up nor down, and a clock jump does not look like downtime.
 */
import { timestamp } from '../../meta/object-meta.ts';

export interface Bucket {
  from: string;
  good: number;
  bad: number;
}

export interface History {
  minutes?: Bucket[];
  hours?: Bucket[];
  days?: Bucket[];
}

export const minuteMs = 60_000;
export const hourMs = 60 * minuteMs;
export const dayMs = 24 * hourMs;

const series = [
  { name: 'minutes', sizeMs: 5 * minuteMs, count: 13 },
  { name: 'hours', sizeMs: hourMs, count: 25 },
  { name: 'days', sizeMs: dayMs, count: 31 },
] as const;

export function recordCheckResult(history: History, isGood: boolean, nowMs: number): History {
  return Object.fromEntries(
    series.map(({ name, sizeMs, count }) => {
      const from = timestamp(Math.floor(nowMs / sizeMs) * sizeMs);
      // Check results are counted in time buckets. Drop any bucket that starts in the future, because it was
      // written while the clock was wrong.
      const known = (history[name] ?? []).filter((bucket) => bucket.from <= from);
      const current = known.find((bucket) => bucket.from === from) ?? { from, good: 0, bad: 0 };
      const next = { from, good: current.good + (isGood ? 1 : 0), bad: current.bad + (isGood ? 0 : 1) };
      // Limit the history to a number of buckets, rather than dropping buckets by age. Otherwise a clock that
      // briefly jumps ahead would discard the whole history.
      return [name, [...known.filter((bucket) => bucket !== current), next].slice(-count)];
    }),
  );
}

export interface CheckCounts {
  good: number;
  bad: number;
}

/**
 * Returns the number of successful and failed checks in the last `windowMs`. Checks are stored in time
 * buckets, and the oldest bucket is counted in full. The result may therefore include some checks from before
 * the window.
 */
export function countChecks(history: History, windowMs: number, nowMs: number): CheckCounts {
  const { name, sizeMs } = series.find((each) => windowMs <= each.sizeMs * (each.count - 1)) ?? series[2];
  const buckets = (history[name] ?? []).filter(({ from }) => {
    const fromMs = Date.parse(from);
    return fromMs <= nowMs && fromMs + sizeMs > nowMs - windowMs;
  });
  return {
    good: buckets.reduce((sum, { good }) => sum + good, 0),
    bad: buckets.reduce((sum, { bad }) => sum + bad, 0),
  };
}

/**
 * Returns the fraction of checks in the last `windowMs` that succeeded, from 0 to 1, or undefined if there
 * were no checks.
 */
export function availabilityIn(history: History, windowMs: number, nowMs: number): number | undefined {
  const { good, bad } = countChecks(history, windowMs, nowMs);
  return good + bad === 0 ? undefined : good / (good + bad);
}

export interface Objective {
  objective?: string;
  periodSeconds: number;
}

const objectiveMs = 30 * dayMs;

/** Returns the fraction of checks that may fail under an objective, such as 0.001 for `99.9%`. */
function allowedShare(objective: string): number {
  return 1 - Number.parseFloat(objective) / 100;
}

/**
 * Returns the remaining fraction of the 30-day error budget, or undefined if there is no objective. A
 * negative value means that the budget is overspent.
 */
export function budgetLeft(
  history: History,
  { objective, periodSeconds }: Objective,
  nowMs: number,
): number | undefined {
  if (objective === undefined) return undefined;
  const allowed = (allowedShare(objective) * objectiveMs) / (periodSeconds * 1000);
  return 1 - countChecks(history, objectiveMs, nowMs).bad / allowed;
}

/**
 * Multiwindow burn rate alerts, from Google's SRE Workbook. Each alert has a long and a short time window. It
 * fires when the error budget's burn rate exceeds `rate` in both windows. The short window makes the alert
 * resolve soon after the target recovers.
 */
const burnAlerts = [
  { longMs: hourMs, shortMs: 5 * minuteMs, rate: 14.4 },
  { longMs: 6 * hourMs, shortMs: 30 * minuteMs, rate: 6 },
  { longMs: 3 * dayMs, shortMs: 6 * hourMs, rate: 1 },
];
/**
 * The minimum number of checks that a time window must contain before its failure rate can trigger an alert.
 * One failure among only a few checks is not significant.
 */
const minChecks = 10;

/**
 * Returns the burn rate of the error budget. For example, 2 means that checks fail twice as often as the
 * objective allows. Returns undefined if the rate is too low for an alert.
 */
export function burnRate(history: History, objective: string, nowMs: number): number | undefined {
  const rateIn = (windowMs: number): number => {
    const { good, bad } = countChecks(history, windowMs, nowMs);
    return good + bad < minChecks ? 0 : bad / (good + bad) / allowedShare(objective);
  };
  const alert = burnAlerts.find(
    ({ longMs, shortMs, rate }) => rateIn(longMs) > rate && rateIn(shortMs) > rate,
  );
  return alert && rateIn(alert.longMs);
}

/**
 * Formats a fraction as a percentage such as `99.95%`. Rounds down, so that it never overstates availability
 * as 100%.
 */
export function percent(share: number | undefined): string | undefined {
  return share === undefined ? undefined : `${Math.floor(share * 100_000 + 1e-6) / 1000}%`;
}
