/**
 * Helpers for the alert receivers in `spec.notify`. Separate from notify.ts, so that clients can use them
 * without loading the schema.
 */
import { sha256Hex } from '../../../lib/sha256.ts';
import type { Notification, NotifyRule } from './notify.ts';

/** One notification destination of a rule: a webhook, an email recipient list or an Alertmanager. */
export type Receiver = Pick<NotifyRule, 'webhook' | 'email' | 'alertmanager'>;

/**
 * An alert receiver and a key that identifies it. The key is a hash of the receiver's configuration. All
 * objects that send alerts to the same receiver therefore use the same key.
 */
export interface NamedReceiver {
  key: string;
  receiver: Receiver;
}

export function receiversOf({ webhook, email, alertmanager }: NotifyRule): NamedReceiver[] {
  const all: Receiver[] = [
    ...(webhook ? [{ webhook }] : []),
    ...(email ? [{ email }] : []),
    ...(alertmanager ? [{ alertmanager }] : []),
  ];
  return all.map((receiver) => ({ key: shortHash(receiver), receiver }));
}

/**
 * Returns a human-readable label for a receiver. Shows only the host of a URL, because the path of a webhook
 * URL often acts as a credential.
 */
export function receiverLabel({ webhook, email, alertmanager }: Receiver): string {
  if (email) return `email ${email.to.join(', ')}`;
  if (alertmanager) return `alertmanager ${new URL(alertmanager.url).host}`;
  return webhook?.url === undefined
    ? `webhook of secret ${webhook?.secret}`
    : `webhook ${new URL(webhook.url).host}`;
}

/**
 * Returns whether any notification is still waiting for delivery. While one is waiting, the object that it
 * reports on must not be deleted automatically.
 */
export function hasUnsent(notifications: readonly Notification[] = []): boolean {
  return notifications.some(({ state }) => state === 'Pending');
}

/** Returns a 16-digit hexadecimal hash of a JSON-serializable value. */
export function shortHash(value: unknown): string {
  return sha256Hex(JSON.stringify(value), 16);
}
