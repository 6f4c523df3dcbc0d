/**
 * Decides which placeholder tasks to create, resize or delete for a Reservation, and computes the
 * Reservation's status. A placeholder task (`unit` in this file) runs nothing. It only holds the capacity
 * that the Reservation requests between its start and end times.
 *
 * Placeholders are normally created as soon as the Reservation is accepted, and take only free capacity. A
 * minute before the start time, they begin to preempt tasks in lower priority bands.
 *
 * Autoscaled machines cost money, so placeholders that need them are created only shortly before the start
 * time. They are deleted at the end time, even if the Reservation recurs.
 *
 * The Reservation's Accepted condition has one of these reasons:
 * - TooLarge, NoRoom: rejected, because the request exceeds the whole cluster or what will be free at the
 *   start time. No placeholders are created. The Reservation is re-evaluated as the cluster changes.
 * - Planned: accepted, and the start time is more than a minute away.
 * - Waiting: the capacity is needed now, but some placeholders are not scheduled. Also used whenever a queue
 *   has yet to admit a placeholder.
 * - Kept: the capacity is needed now, and all placeholders are scheduled.
 * - Over: the end time has passed.
 */

import { queueLabel } from '../../../api/kinds/jobs/job-labels.ts';
import { waitsForQueue } from '../../../api/kinds/jobs/queued-task.ts';
import { acceptedCondition } from '../../../api/kinds/reservations/reservation-units.ts';
import {
  currentOrNextWindow,
  isDaily,
  type Window,
} from '../../../api/kinds/reservations/reservation-window.ts';
import type { Reservation, Task } from '../../../api/kinds/resources.ts';
import { withCondition } from '../../../api/meta/conditions.ts';
import { timestamp } from '../../../api/meta/object-meta.ts';
import type { Draft } from '../../../client/client.ts';
import { durationMs } from '../../../lib/duration.ts';
import type { Forecast } from './forecast.ts';
import { hasSize, isNonPreempting, matchesSpec, unitDraft } from './units.ts';

export interface ReservationView {
  reservation: Reservation;
  /** The placeholder tasks that hold capacity for the Reservation. */
  units: readonly Task[];
  /** The number of tasks that run in the capacity that the Reservation holds. */
  tasks: number;
  /** Forecasts the capacity available to the Reservation at the given time. */
  forecastAt: (ms: number) => Forecast;
  /**
   * Returns the time when the node of `unit` became unreachable, or undefined if the node is reachable.
   * `unit` is a placeholder task, which holds capacity for the Reservation.
   */
  unreachableSince: (unit: Task) => number | undefined;
  /**
   * Returns whether the task's node is autoscaled, so that its node pool would remove it when idle. The task
   * is one of the Reservation's placeholders, which run nothing and only hold capacity.
   */
  isOnAutoscaledNode: (unit: Task) => boolean;
  nowMs: number;
}

export interface ReservationDecision {
  delete: readonly Task[];
  /**
   * The placeholder tasks to resize: they are already scheduled, but need different resource requests. A
   * placeholder task runs nothing, and only holds capacity for the Reservation.
   */
  resize: readonly Task[];
  create: readonly Draft<Task>[];
  status: Reservation['status'];
  /**
   * The next time at which the Reservation must be reconciled even without a watch event, because the passage
   * of time can change the result.
   */
  requeueAtMs: number;
}

/**
 * How long before a Reservation's start time it begins to preempt other tasks. The lead time lets the
 * preempted tasks terminate before the Reservation starts.
 */
const leadMs = 60_000;
/**
 * A Reservation holds capacity through placeholder tasks. A placeholder is replaced once its node has been
 * unreachable for this long.
 */
const lostAfterMs = 60_000;
/** How often to re-evaluate a Reservation that lacks capacity. */
const retryMs = 60_000;

interface Acceptance {
  isAccepted: boolean;
  reason: string;
  message: string;
  earliestMs?: number | undefined;
  /**
   * Postpones some of the placeholder tasks that hold a Reservation's capacity, so that autoscaled machines
   * are not provisioned long before the Reservation starts. `meanwhile` is the number of placeholders to
   * create now: as many as fit on nodes that the autoscaler never removes. `untilMs` is the time at which to
   * create the rest.
   */
  deferred?: { meanwhile: number; untilMs: number };
}

export function decideReservation(view: ReservationView): ReservationDecision {
  const { reservation, units, nowMs } = view;
  const window = currentOrNextWindow(reservation.spec, nowMs);
  if (!window) {
    const message = `the reservation expired at ${reservation.spec.until}; tasks that already run on the reserved capacity continue as ordinary tasks`;
    return outcome(view, { isAccepted: false, reason: 'Over', message }, { delete: units });
  }
  const isEarly = window.fromMs - leadMs > nowMs;
  const hasJustEnded = isEarly && Date.parse(reservation.status.until ?? '') <= nowMs;
  const good = units.filter(
    (unit) =>
      matchesSpec(unit, reservation.spec) &&
      (unit.spec.nodeName !== undefined || hasSize(unit, reservation.spec)) &&
      !isLost(view, unit) &&
      !(hasJustEnded && view.isOnAutoscaledNode(unit)) &&
      (isEarly || !isNonPreempting(unit)),
  );
  const placed = good.filter(({ spec }) => spec.nodeName !== undefined).length;
  const acceptance = evaluate(view, { window, isEarly, placed, isNew: units.length === 0 });
  const isRefused = acceptance.reason === 'TooLarge' || acceptance.reason === 'NoRoom';
  const taken = new Set(units.map(({ spec }) => spec.index));
  const wanted = isRefused ? 0 : (acceptance.deferred?.meanwhile ?? reservation.spec.count);
  return outcome(view, isRefused ? acceptance : withQueue(acceptance, good), {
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

/**
 * Marks the Reservation as Waiting if any of its placeholder tasks is still waiting to be admitted by a
 * queue. Placeholder tasks run nothing and hold the Reservation's capacity.
 */
function withQueue(acceptance: Acceptance, units: readonly Task[]): Acceptance {
  const waiting = units.filter(waitsForQueue);
  const queue = waiting[0]?.metadata.labels?.[queueLabel];
  if (queue === undefined) return acceptance;
  const message = `queue ${JSON.stringify(queue)} has not admitted ${waiting.length} of the placeholder tasks that hold this reservation's capacity; 'gantry get queues' shows the queue's limit and usage`;
  return { ...acceptance, isAccepted: false, reason: 'Waiting', message, earliestMs: undefined };
}

/**
 * Returns `decision` with a NotAllowed condition added to the Reservation's status. A Reservation holds its
 * capacity with placeholder tasks. This function is called when the API server refuses to create one, because
 * of a quota or an invalid Reservation spec.
 */
export function withRefusal(
  decision: ReservationDecision,
  { reservation, nowMs }: Pick<ReservationView, 'reservation' | 'nowMs'>,
  refusal: string,
): ReservationDecision {
  const message = `cannot create a placeholder task to hold the reserved capacity: ${refusal}`;
  const condition = { type: acceptedCondition, status: 'False', reason: 'NotAllowed', message } as const;
  return {
    ...decision,
    status: {
      ...decision.status,
      conditions: withCondition(reservation.status.conditions, condition, nowMs),
    },
    requeueAtMs: Math.min(decision.requeueAtMs, nowMs + retryMs),
  };
}

function isLost({ unreachableSince, nowMs }: ReservationView, unit: Task): boolean {
  const sinceMs = unreachableSince(unit);
  return sinceMs !== undefined && sinceMs + lostAfterMs <= nowMs;
}

interface PlacementState {
  window: Window;
  isEarly: boolean;
  placed: number;
  isNew: boolean;
}

function evaluate(
  { reservation: { spec }, forecastAt, units, nowMs }: ReservationView,
  { window, isEarly, placed, isNew }: PlacementState,
): Acceptance {
  const { count } = spec;
  const from = isEarly ? timestamp(window.fromMs) : undefined;
  if (placed === count)
    return from === undefined
      ? { isAccepted: true, reason: 'Kept', message: 'all requested capacity is held for this reservation' }
      : {
          isAccepted: true,
          reason: 'Planned',
          message: `all requested capacity is reserved; the reservation starts at ${from}`,
        };
  const atMs = Math.max(window.fromMs, nowMs);
  const { count: fitting, onPermanentNodes, most, shortfallReason, earliestMs, pools } = forecastAt(atMs);
  if (most < count) {
    const message = `even an empty cluster${pools.length > 0 ? ' with all node pools at maximum size' : ''} could reserve capacity for only ${most} of ${count} tasks${shortfallReason === undefined ? '' : `: ${shortfallReason}`}`;
    return { isAccepted: false, reason: 'TooLarge', message };
  }
  const when =
    earliestMs === undefined
      ? 'Gantry cannot predict when, or whether, the cluster will have capacity for the whole reservation'
      : `the earliest time at which all requested capacity can be reserved is ${timestamp(earliestMs)}`;
  if (from !== undefined) {
    if (isNew && fitting < count) {
      const message = `there will be capacity for only ${fitting} of ${count} requested tasks at ${from}; ${when}`;
      return { isAccepted: false, reason: 'NoRoom', message, earliestMs };
    }
    const arrivalMs = Math.max(0, ...pools.map((pool) => durationMs(pool.spec.arrivesWithin) ?? 0));
    const untilMs = window.fromMs - leadMs - arrivalMs;
    if (onPermanentNodes < count && pools.length > 0 && untilMs > nowMs) {
      const message = `capacity is reserved for ${placed} of ${count} tasks; machines for the others will be provisioned at ${timestamp(untilMs)}`;
      return {
        isAccepted: true,
        reason: 'Planned',
        message,
        deferred: { meanwhile: onPermanentNodes, untilMs },
      };
    }
    const message = `capacity is reserved for ${placed} of ${count} tasks; capacity for the others will be reserved by the time the reservation starts at ${from}`;
    return { isAccepted: true, reason: 'Planned', message };
  }
  const why = units.find(({ spec: { nodeName } }) => nodeName === undefined)?.status.pending?.message;
  const message = `${placed} of ${count} placeholder tasks (which hold the reserved capacity) are scheduled${why === undefined ? '' : `; the next one is pending: ${why}`}`;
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
  { reservation, units, tasks, unreachableSince, nowMs }: ReservationView,
  { isAccepted, reason, message, earliestMs, deferred }: Acceptance,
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
  const losses = units.flatMap((unit) => unreachableSince(unit) ?? []).map((ms) => ms + lostAfterMs);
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
    requeueAtMs: Math.min(...times, isSettled ? Number.POSITIVE_INFINITY : nowMs + retryMs),
  };
}

/**
 * Returns the start and end times to report in a Reservation's status. For a Reservation that repeats daily,
 * they are the times of its current or next occurrence.
 */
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
