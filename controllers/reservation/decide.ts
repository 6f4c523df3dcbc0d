/**
 * What is to be done about a reservation. Pure.
 *
 *   New ─▶ TooLarge | NoRoom                refused: it has no units, and is judged again as the cell changes
 *    └───▶ Planned ─▶ Kept ─▶ Over          its units take what is free; when its time comes, they displace lower bands
 *            └▶ Waiting ⇄ ┘                 some have no room yet
 *
 * Units that only pools have room for are made shortly before its time, and given up after it: machines cost meanwhile.
 */

import { queueLabel } from '../../api/kinds/jobs/job-labels.ts';
import { waitsForQueue } from '../../api/kinds/jobs/queued-task.ts';
import { acceptedCondition } from '../../api/kinds/reservations/reservation-units.ts';
import { isDaily, type Window, windowOf } from '../../api/kinds/reservations/reservation-window.ts';
import type { Reservation, Task } from '../../api/kinds/resources.ts';
import { withCondition } from '../../api/meta/conditions.ts';
import { timestamp } from '../../api/meta/object-meta.ts';
import type { Draft } from '../../client/client.ts';
import { durationMs } from '../../lib/duration.ts';
import type { Forecast } from './forecast.ts';
import { hasSize, isAsWanted, isPatient, unitDraft } from './units.ts';

export interface ReservationView {
  reservation: Reservation;
  /** Its own. */
  units: readonly Task[];
  /** Tasks that use them. */
  tasks: number;
  /** What room there is for it at a time. */
  forecastAt: (ms: number) => Forecast;
  /** Of a unit: since when its node has been silent. */
  silentSince: (unit: Task) => number | undefined;
  /** Of a unit: whether its node is one that a pool would return if nobody needed it. */
  isOnPassingNode: (unit: Task) => boolean;
  nowMs: number;
}

export interface ReservationDecision {
  delete: readonly Task[];
  /** They have their room, of another size. */
  resize: readonly Task[];
  create: readonly Draft<Task>[];
  status: Reservation['status'];
  /** When time alone will change something. */
  againMs: number;
}

/** Before its time, so that whoever is displaced has ended by then. */
const leadMs = 60_000;
/** A node that is silent for longer is not counted on. */
const lostAfterMs = 60_000;
/** How often it is looked again for room that there was not. */
const retryMs = 60_000;

interface Verdict {
  isAccepted: boolean;
  reason: string;
  message: string;
  earliestMs?: number | undefined;
  /** Only so many units are made before the time at which machines are fetched for the others. */
  deferred?: { meanwhile: number; untilMs: number };
}

export function decideReservation(view: ReservationView): ReservationDecision {
  const { reservation, units, nowMs } = view;
  const window = windowOf(reservation.spec, nowMs);
  if (!window) {
    const message = `its time ended at ${reservation.spec.until}; tasks that used its room keep what they have`;
    return outcome(view, { isAccepted: false, reason: 'Over', message }, { delete: units });
  }
  const isEarly = window.fromMs - leadMs > nowMs;
  const hasJustEnded = isEarly && Date.parse(reservation.status.until ?? '') <= nowMs;
  const good = units.filter(
    (unit) =>
      isAsWanted(unit, reservation.spec) &&
      (unit.spec.nodeName !== undefined || hasSize(unit, reservation.spec)) &&
      !isLost(view, unit) &&
      !(hasJustEnded && view.isOnPassingNode(unit)) &&
      (isEarly || !isPatient(unit)),
  );
  const placed = good.filter(({ spec }) => spec.nodeName !== undefined).length;
  const verdict = judge(view, { window, isEarly, placed, isNew: units.length === 0 });
  const isRefused = verdict.reason === 'TooLarge' || verdict.reason === 'NoRoom';
  const taken = new Set(units.map(({ spec }) => spec.index));
  const wanted = isRefused ? 0 : (verdict.deferred?.meanwhile ?? reservation.spec.count);
  return outcome(view, isRefused ? verdict : withQueue(verdict, good), {
    window,
    placed,
    resize: good.filter((unit) => !hasSize(unit, reservation.spec)),
    delete: units.filter((unit) => (isRefused && unit.spec.nodeName === undefined) || !good.includes(unit)),
    create: Array.from({ length: reservation.spec.count }, (_, index) => index)
      .filter((index) => !taken.has(index))
      .slice(0, Math.max(0, wanted - good.length))
      .map((index) => unitDraft(reservation, index, isEarly)),
  });
}

/** Nothing is promised while a queue holds units back. */
function withQueue(verdict: Verdict, units: readonly Task[]): Verdict {
  const waiting = units.filter(waitsForQueue);
  const queue = waiting[0]?.metadata.labels?.[queueLabel];
  if (queue === undefined) return verdict;
  const message = `queue ${JSON.stringify(queue)} has not admitted ${waiting.length} of its units; 'gantry get queues' shows the limit and the usage`;
  return { ...verdict, isAccepted: false, reason: 'Waiting', message, earliestMs: undefined };
}

/** The same decision, when the API server has refused a unit: by a quota, or for what the reservation says. */
export function withRefusal(
  decision: ReservationDecision,
  { reservation, nowMs }: Pick<ReservationView, 'reservation' | 'nowMs'>,
  refusal: string,
): ReservationDecision {
  const message = `a unit cannot be made: ${refusal}`;
  const condition = { type: acceptedCondition, status: 'False', reason: 'NotAllowed', message } as const;
  return {
    ...decision,
    status: {
      ...decision.status,
      conditions: withCondition(reservation.status.conditions, condition, nowMs),
    },
    againMs: Math.min(decision.againMs, nowMs + retryMs),
  };
}

function isLost({ silentSince, nowMs }: ReservationView, unit: Task): boolean {
  const sinceMs = silentSince(unit);
  return sinceMs !== undefined && sinceMs + lostAfterMs <= nowMs;
}

interface Standing {
  window: Window;
  isEarly: boolean;
  placed: number;
  isNew: boolean;
}

function judge(
  { reservation: { spec }, forecastAt, units, nowMs }: ReservationView,
  { window, isEarly, placed, isNew }: Standing,
): Verdict {
  const { count } = spec;
  const from = isEarly ? timestamp(window.fromMs) : undefined;
  if (placed === count)
    return from === undefined
      ? { isAccepted: true, reason: 'Kept', message: 'all units have their room' }
      : { isAccepted: true, reason: 'Planned', message: `its room is set aside; its time begins at ${from}` };
  const atMs = Math.max(window.fromMs, nowMs);
  const { count: fitting, standing, most, lack, earliestMs, pools } = forecastAt(atMs);
  if (most < count) {
    const message = `the cell has room for ${most} of its ${count} units even when it is empty${pools.length > 0 ? ' and its pools have all their machines' : ''}${lack === undefined ? '' : `: ${lack}`}`;
    return { isAccepted: false, reason: 'TooLarge', message };
  }
  const when =
    earliestMs === undefined ? 'no time is known at which all fit' : `all fit from ${timestamp(earliestMs)}`;
  if (from !== undefined) {
    if (isNew && fitting < count) {
      const message = `there will be room for ${fitting} of its ${count} units at ${from}; ${when}`;
      return { isAccepted: false, reason: 'NoRoom', message, earliestMs };
    }
    const arrivalMs = Math.max(0, ...pools.map((pool) => durationMs(pool.spec.arrivesWithin) ?? 0));
    const untilMs = window.fromMs - leadMs - arrivalMs;
    if (standing < count && pools.length > 0 && untilMs > nowMs) {
      const message = `${placed} of ${count} units have their room; machines for the others are fetched at ${timestamp(untilMs)}`;
      return { isAccepted: true, reason: 'Planned', message, deferred: { meanwhile: standing, untilMs } };
    }
    const message = `${placed} of ${count} units have their room; the others get theirs by ${from}`;
    return { isAccepted: true, reason: 'Planned', message };
  }
  const why = units.find(({ spec: { nodeName } }) => nodeName === undefined)?.status.pending?.message;
  const message = `${placed} of ${count} units have their room${why === undefined ? '' : `; the next: ${why}`}`;
  if (fitting >= count) return { isAccepted: false, reason: 'Waiting', message };
  return { isAccepted: false, reason: 'Waiting', message: `${message}; ${when}`, earliestMs };
}

interface Outcome {
  window?: Window;
  placed?: number;
  delete: readonly Task[];
  resize?: readonly Task[];
  create?: readonly Draft<Task>[];
}

function outcome(
  { reservation, units, tasks, silentSince, nowMs }: ReservationView,
  { isAccepted, reason, message, earliestMs, deferred }: Verdict,
  { window, placed = 0, delete: gone, resize = [], create = [] }: Outcome,
): ReservationDecision {
  const { conditions } = reservation.status;
  const condition = {
    type: acceptedCondition,
    status: isAccepted ? 'True' : 'False',
    reason,
    message,
  } as const;
  const isSettled = resize.length === 0 && !deferred && ['Kept', 'Over', 'Planned'].includes(reason);
  const losses = units.flatMap((unit) => silentSince(unit) ?? []).map((ms) => ms + lostAfterMs);
  const ofWindow = window ? [window.fromMs - leadMs, window.fromMs, window.untilMs] : [];
  const times = [...ofWindow, ...losses, deferred?.untilMs ?? nowMs].filter((ms) => ms > nowMs);
  const { generation } = reservation.metadata;
  return {
    delete: gone,
    resize,
    create,
    status: {
      placed,
      tasks,
      ...timesOf(reservation, window),
      ...(earliestMs === undefined ? {} : { earliest: timestamp(earliestMs) }),
      conditions: withCondition(conditions, condition, nowMs),
      ...(generation === undefined ? {} : { observedGeneration: generation }),
    },
    againMs: Math.min(...times, isSettled ? Number.POSITIVE_INFINITY : nowMs + retryMs),
  };
}

/** Of one that has times: those of the day that is next, or now. */
function timesOf(
  { spec }: Reservation,
  window: Window | undefined,
): Pick<Reservation['status'], 'from' | 'until'> {
  if (!window) return {};
  return {
    ...(spec.from === undefined ? {} : { from: timestamp(window.fromMs) }),
    ...(spec.until === undefined && !isDaily(spec) ? {} : { until: timestamp(window.untilMs) }),
  };
}
