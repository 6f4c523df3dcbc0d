/**
 * Decides when to send alert notifications to a receiver, and records the result of each attempt. All
 * delivery state is kept in the status of the objects that the alerts are about. A burst of alerts is batched
 * into one message, and messages are at least a minute apart. Failed deliveries are retried with exponential
 * backoff. Pure functions.
 */
import type { Notification } from '../../../../api/kinds/alerts/notify.ts';
import { timestamp } from '../../../../api/meta/object-meta.ts';
import { exponentialDelayMs } from '../../../../lib/loop.ts';
import type { ObjectNotification } from './message.ts';

/** How long to wait before sending, so that related alerts are batched into one message. */
const gatherMs = 5_000;
const pauseMs = 60_000;
const retryBackoff = { baseMs: 10_000, maxMs: 600_000 };
const giveUpMs = 24 * 3_600_000;
/**
 * The maximum number of attempts to deliver a notification. Retries normally stop after 24 hours, but a wrong
 * clock can keep that timeout from expiring. This limit is the fallback. Reaching it also takes about a day.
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
  const retryMs = attempts === 0 ? 0 : exponentialDelayMs(retryBackoff, attempts);
  const dueMs = Math.max(first + gatherMs, lastMs(sent) + pauseMs, lastMs(pending) + retryMs);
  return { pending, waitMs: Math.max(0, dueMs - nowMs) };
}

export interface DeliveryResult {
  isSent: boolean;
  /**
   * A message that describes what went wrong, if anything. It can be set even if `isSent` is true, for
   * example when a mail server rejected only some of the recipients.
   */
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
