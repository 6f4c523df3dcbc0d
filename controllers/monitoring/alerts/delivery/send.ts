/** Sends a message to a receiver in the receiver's format: email, webhook or Alertmanager. */
import type { Receiver } from '../../../../api/kinds/alerts/receiver.ts';
import { Secret } from '../../../../api/kinds/resources.ts';
import { ApiError, undefinedIfNotFound } from '../../../../api/meta/api-error.ts';
import { timestamp } from '../../../../api/meta/object-meta.ts';
import type { Client } from '../../../../client/client.ts';
import type { Outgoing } from '../../../toolkit/outgoing/outgoing.ts';
import { sendMail } from './mail.ts';
import type { AlertMessage, AlertPayload } from './message.ts';
import { post } from './post.ts';
import { alertLifetimeMs } from './resend.ts';
import { decodeSecretValues } from './secret-values.ts';

export interface SendContext {
  /** The namespace in which the receiver's Secrets are looked up. */
  namespace: string;
  client: Client;
  outgoing: Outgoing;
  nowMs: number;
  signal: AbortSignal;
}

/** How long to wait for a receiver to respond. */
const timeoutMs = 10_000;

/**
 * Sends an alert message to a receiver. If only some recipients were rejected, returns a text that lists
 * them. If the message was not delivered at all, throws an error that states the cause.
 */
export type Send = (
  receiver: Receiver,
  message: AlertMessage,
  context: SendContext,
) => Promise<string | undefined>;

export const send: Send = async ({ webhook, email, alertmanager }, message, context) => {
  const { id, title, text, alarms, more } = message;
  if (email)
    return sendMail({ to: email.to, id, subject: title, text }, { client: context.client, timeoutMs });
  const { url: secretUrl, ...headers } = await secretOf(webhook?.secret ?? alertmanager?.secret, context);
  const signal = AbortSignal.any([context.signal, AbortSignal.timeout(timeoutMs)]);
  const call = {
    headers: { ...headers, 'idempotency-key': id },
    outgoing: context.outgoing,
    signal,
  };
  try {
    if (alertmanager) {
      const url = `${alertmanager.url.replace(/\/$/, '')}/api/v2/alerts`;
      await post({ ...call, url, body: alarms.flatMap((alarm) => alertsOf(alarm, context.nowMs)) });
      return undefined;
    }
    const body = { id, text: escapeForSlack(text), alarms, ...(more > 0 ? { more } : {}) };
    await post({ ...call, url: webhook?.url ?? secretUrl ?? '', body });
    return undefined;
  } catch (error) {
    if (signal.aborted && !context.signal.aborted)
      throw new ApiError('Timeout', `the receiver did not respond within ${timeoutMs / 1000} s`);
    throw error;
  }
};

async function secretOf(
  name: string | undefined,
  { namespace, client }: SendContext,
): Promise<Record<string, string>> {
  if (name === undefined) return {};
  const secret = await client.get(Secret, { namespace, name }).catch(undefinedIfNotFound);
  if (!secret) throw new ApiError('NotFound', `Secret ${namespace}/${name} not found`);
  return decodeSecretValues(secret);
}

/**
 * Escapes `&`, `<` and `>`, which Slack would interpret in `text` as links or as mentions such as
 * `<!channel>`.
 */
function escapeForSlack(text: string): string {
  return text.replaceAll('&', '&amp;').replaceAll('<', '&lt;').replaceAll('>', '&gt;');
}

function alertsOf(
  { id, on, kind, namespace, name, reason, message, since, after, cause, command, expiryMs }: AlertPayload,
  nowMs: number,
) {
  // A `Recovered` notification lists the types of alert that have stopped firing. For each type, tell
  // Alertmanager that the alert is resolved.
  const types = on === 'Recovered' ? (after ?? []) : [on];
  return types.map((type) => ({
    labels: { alertname: `${kind}${type}`, namespace, [kind.toLowerCase()]: name, severity: 'warning' },
    annotations: { summary: message || reason, reason, command, id, ...(cause ? { cause } : {}) },
    ...(on === 'Recovered'
      ? { endsAt: timestamp(nowMs) }
      : { startsAt: since, endsAt: timestamp(expiryMs ?? nowMs + alertLifetimeMs) }),
  }));
}
