/**
 * Decides when to send alert notifications to a receiver, and records the result of each attempt. The only
 * state is the status of the objects that the alerts are about. A burst of alerts is batched into one
 * message, and the next message follows a minute later at the earliest. Failed deliveries are retried with
 * exponential backoff. Pure functions.
 */
import type { Notification } from '../../../api/kinds/alerts/notify.ts';
import { timestamp } from '../../../api/meta/object-meta.ts';
import type { ObjectNotification } from './message.ts';

/** How long to wait before sending, so that related alerts are batched into one message. */
const gatherMs = 5_000;
const pauseMs = 60_000;
const firstRetryMs = 10_000;
const maxRetryMs = 600_000;
const giveUpMs = 24 * 3_600_000;
/**
 * The maximum number of delivery attempts. This many attempts take about a day. Retries normally stop after
 * 24 hours, but that timeout may never expire if the clock is wrong. This limit stops the retries in that
 * case too.
 */
const maxAttempts = 150;

export interface Delivery {
  /** The notifications that have not been sent yet. */
  pending: ObjectNotification[];
  /** How long to wait before sending the pending notifications. */
  waitMs: number;
}

/**
 * Returns the pending notifications and when to send them. `all` holds every notification of one receiver,
 * sent or not.
 */
export function decideDelivery(all: readonly ObjectNotification[], nowMs: number): Delivery {
  // A timestamp in the future must have come from an incorrect clock. Ignore such a timestamp, so that it
  // cannot delay notifications.
  const past = (time = ''): number => {
    const ms = Date.parse(time) || 0;
    return ms > nowMs ? 0 : ms;
  };
  const pending = all.filter(({ notification }) => notification.state === 'Pending');
  const first = Math.min(...pending.map(({ notification }) => past(notification.time)));
  const lastMs = (notifications: readonly ObjectNotification[]): number =>
    Math.max(0, ...notifications.map(({ notification }) => past(notification.lastAttemptTime)));
  const sent = all.filter(({ notification }) => notification.state === 'Sent');
  const attempts = Math.max(0, ...pending.map(({ notification }) => notification.attempts ?? 0));
  const retryMs = attempts === 0 ? 0 : Math.min(maxRetryMs, firstRetryMs * 2 ** (attempts - 1));
  const dueMs = Math.max(first + gatherMs, lastMs(sent) + pauseMs, lastMs(pending) + retryMs);
  return { pending, waitMs: Math.max(0, dueMs - nowMs) };
}

export interface DeliveryResult {
  isSent: boolean;
  /** Why sending failed or, after a partial success, which recipients were rejected. */
  error?: string | undefined;
}

export function afterAttempt(
  notification: Notification,
  { isSent, error }: DeliveryResult,
  nowMs: number,
): Notification {
  const { error: _before, ...rest } = notification;
  const attempts = (notification.attempts ?? 0) + 1;
  const isTooOld = nowMs - Date.parse(notification.time) >= giveUpMs || attempts >= maxAttempts;
  return {
    ...rest,
    state: isSent ? 'Sent' : isTooOld ? 'GivenUp' : 'Pending',
    attempts,
    lastAttemptTime: timestamp(nowMs),
    ...(error === undefined ? {} : { error }),
  };
}
