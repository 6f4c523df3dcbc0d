/** Plain facts of `spec.notify`, for programs that do not load its schema. */
import { createHash } from 'node:crypto';
import type { Notification, NotifyRule } from './notify.ts';

/** One of the ways out that a rule names. */
export type Receiver = Pick<NotifyRule, 'webhook' | 'email' | 'alertmanager'>;

/** Its key is the same for the same receiver, whichever object names it. */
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

/** For people. The path of an address can be as good as a password: it is left out. */
export function wordsFor({ webhook, email, alertmanager }: Receiver): string {
  if (email) return `email ${email.to.join(', ')}`;
  if (alertmanager) return `alertmanager ${new URL(alertmanager.url).host}`;
  return webhook?.url === undefined
    ? `webhook of secret ${webhook?.secret}`
    : `webhook ${new URL(webhook.url).host}`;
}

/** Whether somebody is still to be told: until then, the object must not go by itself. */
export function hasUnsent(notifications: readonly Notification[] = []): boolean {
  return notifications.some(({ state }) => state === 'Pending');
}

/** Of anything that JSON can say. */
export function shortHash(value: unknown): string {
  return createHash('sha256').update(JSON.stringify(value)).digest('hex').slice(0, 16);
}
