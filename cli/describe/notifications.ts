/** Describes the notifications sent for an object: their recipients and delivery results. */
import type { Notification } from '../../api/kinds/alerts/notify.ts';
import { age } from '../../lib/terminal/age.ts';
import type { Entry } from './outline.ts';

/** Returns the Notifications table, oldest first like the Events table. */
export function notificationEntries(notifications: readonly Notification[] = [], nowMs: number): Entry[] {
  if (notifications.length === 0) return [];
  const rows = notifications.map((each) => [
    each.on,
    age(each.time, nowMs),
    each.to,
    outcome(each, nowMs),
    each.message,
  ]);
  return [{ key: 'Notifications', rows: [['ON', 'AGE', 'TO', 'RESULT', 'MESSAGE'], ...rows] }];
}

function outcome(
  { state, attempts = 0, lastAttemptTime, error, cause }: Notification,
  nowMs: number,
): string {
  const last = lastAttemptTime === undefined ? '' : ` ${age(lastAttemptTime, nowMs)} ago`;
  if (cause && attempts === 0) return `named in the message about ${cause.object}${last}`;
  if (state === 'Sent') return `sent${last}${error === undefined ? '' : `, but ${error}`}`;
  if (attempts === 0) return state === 'GivenUp' ? `abandoned: ${error}` : 'about to be sent';
  const tries = attempts === 1 ? `tried${last}` : `tried ${attempts} times, most recently${last}`;
  return `${state === 'GivenUp' ? 'abandoned' : 'not sent yet'}, ${tries}: ${error}`;
}
