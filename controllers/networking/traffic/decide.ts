/**
 * Decides from an object's recent requests whether they are failing. The rules count requests as well as time, so
 * that they suit a site with a few requests an hour and one with thousands a second. Pure functions.
 */
import { slotMs, type TrafficSlot } from '../../../api/kinds/networking/traffic-report.ts';
import { type RequestFailure, requestFailureReasons } from '../../../api/kinds/services/request-failure.ts';
import { timestamp } from '../../../api/meta/object-meta.ts';
import { sumBy } from '../../../lib/sum.ts';

/** The share of errors at which a failure starts, and the lower one at which it continues, so that it does not flap. */
const errorShares = { start: 0.1, continue: 0.05 };
const minErrors = 3;
const sustainedMs = 30_000;
/** Older requests say nothing about the present. */
const staleMs = 600_000;

type Slot = Pick<TrafficSlot, 'age' | 'requests' | 'errors' | 'firstError'>;

export interface Evidence {
  /** The slots of all proxies, in any order, without those of removed tasks. */
  slots: Slot[];
  /** The slots of tasks that have been removed since. */
  removed: Slot[];
}

export type DecidedFailure = RequestFailure & { isProxyError?: boolean };

/** Returns the failure to store. It equals `before` unless something changed that is worth a write. */
export function decideRequestFailure(
  before: RequestFailure | undefined,
  evidence: Evidence,
  nowMs: number,
): DecidedFailure | undefined {
  const slots = merged(evidence.slots);
  const run = currentRun(slots, before ? errorShares.continue : errorShares.start);
  const isFresh = run !== undefined && ageMsOf(run.last) < staleMs;
  if (!before) return isFresh && isSustained(run) ? failureOf(run, nowMs) : undefined;
  if (isFresh) {
    const next = { ...failureOf(run, nowMs), since: before.since };
    return isSimilar(before, next) ? before : next;
  }
  const lastedMs = nowMs - Date.parse(before.since);
  const hasSucceeded = run ? run.laterRequests > 0 : slots.some((slot) => ageMsOf(slot) < lastedMs);
  const isReplaced =
    !run && evidence.removed.some((slot) => slot.errors > 0 && ageMsOf(slot) < lastedMs + slotMs);
  if (hasSucceeded || isReplaced) return undefined;
  return {
    reason: requestFailureReasons.stale,
    message: 'the last requests failed, and the proxies have reported none since',
    since: before.since,
  };
}

/** The requests from one failing slot to another. */
interface Run {
  first: Slot;
  last: Slot;
  requests: number;
  errors: number;
  /** The number of requests after `last`. */
  laterRequests: number;
}

/** Returns the last run of errors, unless later requests show that it is over. */
function currentRun(slots: readonly Slot[], share: number): Run | undefined {
  let run: Run | undefined;
  for (const slot of slots) {
    if (slot.errors >= share * slot.requests) {
      if (!run || isOver(run, slot.age))
        run = { first: slot, last: slot, requests: 0, errors: 0, laterRequests: 0 };
      run.requests += run.laterRequests + slot.requests;
      run.errors += slot.errors;
      run.last = slot;
      run.laterRequests = 0;
    } else if (run) run.laterRequests += slot.requests;
  }
  return run && !isOver(run, 0) && run.errors >= share * run.requests ? run : undefined;
}

/** A run is over once so many requests have succeeded that, at its error rate, the chance of this is below 1%. */
function isOver({ last, requests, errors, laterRequests }: Run, atAge: number): boolean {
  return (last.age - atAge) * slotMs >= sustainedMs && (1 - errors / (requests + 1)) ** laterRequests < 0.01;
}

/** A short burst of errors counts only if no request has succeeded in it or after it. */
function isSustained({ first, last, errors, laterRequests }: Run): boolean {
  if (errors < minErrors || firstErrorAgeMs(first) < sustainedMs) return false;
  const isSpread = firstErrorAgeMs(first) - firstErrorAgeMs(last) >= sustainedMs;
  return laterRequests === 0 && (isSpread || last.errors === last.requests);
}

function failureOf({ first, last, requests, errors }: Run, nowMs: number): DecidedFailure {
  // The first slot also has requests from before the failure.
  const share = first === last ? errors / requests : (errors - first.errors) / (requests - first.requests);
  return {
    reason: requestFailureReasons.failing,
    message: `${Math.round(100 * share)}% of requests fail with status ${last.firstError?.status}`,
    since: timestamp(nowMs - firstErrorAgeMs(first)),
    isProxyError: [502, 503, 504].includes(last.firstError?.status ?? 0),
  };
}

/** Compares the percentages with which the messages start. */
function isSimilar(before: RequestFailure, next: RequestFailure): boolean {
  return Math.abs(Number.parseInt(before.message, 10) - Number.parseInt(next.message, 10)) < 25;
}

/** Adds up the slots of the same age, and returns the oldest first. */
function merged(slots: readonly Slot[]): Slot[] {
  return [...Map.groupBy(slots, ({ age }) => age)]
    .map(([age, same]) => ({
      age,
      requests: sumBy(same, ({ requests }) => requests),
      errors: sumBy(same, ({ errors }) => errors),
      firstError: same.reduce((most, slot) => (slot.errors > most.errors ? slot : most)).firstError,
    }))
    .sort((left, right) => right.age - left.age);
}

const ageMsOf = ({ age }: Slot): number => age * slotMs;
const firstErrorAgeMs = ({ firstError }: Slot): number => firstError?.ageMs ?? 0;
