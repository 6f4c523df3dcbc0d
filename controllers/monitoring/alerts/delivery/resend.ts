/**
 * Decides which alerts to resend to an Alertmanager. Alertmanager keeps alerts only in memory, and expects
 * its clients to resend those that are firing. Pure functions.
 */
import type { Notification } from '../../../../api/kinds/alerts/notify.ts';
import type { ObjectNotification } from './message.ts';

export const resendMs = 60_000;

/**
 * How long an alert stays active in Alertmanager after it was sent. An alert is normally resolved when its
 * object recovers, but a deleted object and a finished job never do.
 */
export const alertLifetimeMs = 24 * 3_600_000;

export function isFiringInAlertmanager({ state, on, endTime, to }: Notification): boolean {
  return state === 'Sent' && on !== 'Recovered' && endTime === undefined && to.startsWith('alertmanager ');
}

/**
 * Returns the firing alerts among the notifications of one receiver, and how long to wait before resending
 * them. `resentMs` is the time of the last resend.
 */
export function decideResend(
  all: readonly ObjectNotification[],
  { nowMs, resentMs = 0 }: { nowMs: number; resentMs: number | undefined },
): { firing: ObjectNotification[]; waitMs: number } {
  const sentMs = ({ notification }: ObjectNotification): number =>
    Date.parse(notification.lastAttemptTime ?? notification.time);
  const firing = all
    .filter(({ notification }) => isFiringInAlertmanager(notification))
    .map((each) => ({ ...each, expiryMs: (isAboutOneRun(each) ? sentMs(each) : nowMs) + alertLifetimeMs }))
    .filter(({ expiryMs }) => expiryMs > nowMs);
  const firstMs = firing.reduce((first, each) => Math.min(first, sentMs(each)), Number.POSITIVE_INFINITY);
  // A time in the future came from an incorrect clock, and must not delay the alerts.
  const lastMs = Math.max(0, ...[resentMs, firstMs].filter((ms) => ms <= nowMs));
  return { firing, waitMs: Math.max(0, lastMs + resendMs - nowMs) };
}

/** Returns whether the alert is about a finished job or one run of a cron job. Such an alert expires after a day. */
function isAboutOneRun({ object, notification }: ObjectNotification): boolean {
  return notification.job !== undefined || 'completionTime' in object.status;
}
