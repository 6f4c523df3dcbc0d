/**
 * When a receiver is told, and what has become of it. Pure, from what the statuses of its objects say alone: a storm makes one
 * message, and the next a minute later; a receiver that fails is tried ever less often.
 */
import type { Notification } from '../../../api/kinds/alerts/notify.ts';
import { timestamp } from '../../../api/meta/object-meta.ts';
import type { Told } from './message.ts';

/** One trouble seldom comes alone. */
const gatherMs = 5_000;
const pauseMs = 60_000;
const firstRetryMs = 10_000;
const mostRetryMs = 600_000;
const giveUpMs = 24 * 3_600_000;
/** As many make a day, whatever the clock says. */
const mostAttempts = 150;

export interface Delivery {
  /** Not yet told. */
  pending: Told[];
  /** Until they are due. */
  waitMs: number;
}

/** `all`: everything that one receiver was or is to be told. */
export function decideDelivery(all: readonly Told[], nowMs: number): Delivery {
  // What is of the future is of a clock that was wrong then: it silences nobody.
  const past = (time = ''): number => {
    const ms = Date.parse(time) || 0;
    return ms > nowMs ? 0 : ms;
  };
  const pending = all.filter(({ notification }) => notification.state === 'Pending');
  const first = Math.min(...pending.map(({ notification }) => past(notification.time)));
  const lastMs = (told: readonly Told[]): number =>
    Math.max(0, ...told.map(({ notification }) => past(notification.lastAttemptTime)));
  const sent = all.filter(({ notification }) => notification.state === 'Sent');
  const attempts = Math.max(0, ...pending.map(({ notification }) => notification.attempts ?? 0));
  const retryMs = attempts === 0 ? 0 : Math.min(mostRetryMs, firstRetryMs * 2 ** (attempts - 1));
  const dueMs = Math.max(first + gatherMs, lastMs(sent) + pauseMs, lastMs(pending) + retryMs);
  return { pending, waitMs: Math.max(0, dueMs - nowMs) };
}

export interface Outcome {
  isSent: boolean;
  /** Why not; or who did not get what others got. */
  error?: string | undefined;
}

export function afterAttempt(
  notification: Notification,
  { isSent, error }: Outcome,
  nowMs: number,
): Notification {
  const { error: _before, ...rest } = notification;
  const attempts = (notification.attempts ?? 0) + 1;
  const isTooOld = nowMs - Date.parse(notification.time) >= giveUpMs || attempts >= mostAttempts;
  return {
    ...rest,
    state: isSent ? 'Sent' : isTooOld ? 'GivenUp' : 'Pending',
    attempts,
    lastAttemptTime: timestamp(nowMs),
    ...(error === undefined ? {} : { error }),
  };
}
