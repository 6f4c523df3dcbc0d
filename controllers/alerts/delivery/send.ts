/** Sends a message to a receiver, in the receiver's form. */
import type { Receiver } from '../../../api/kinds/alerts/receiver.ts';
import { Secret } from '../../../api/kinds/resources.ts';
import { ApiError, hasReason } from '../../../api/meta/api-error.ts';
import { timestamp } from '../../../api/meta/object-meta.ts';
import type { Client } from '../../../client/client.ts';
import type { Outgoing } from '../../outgoing/outgoing.ts';
import { sendMail } from './mail.ts';
import type { AlarmFields, Message } from './message.ts';
import { post } from './post.ts';
import { textsOf } from './secret-texts.ts';

export interface Way {
  /** Whose Secrets the receiver names. */
  namespace: string;
  client: Client;
  outgoing: Outgoing;
  nowMs: number;
  signal: AbortSignal;
}

/** For a receiver that does not answer. */
const timeoutMs = 10_000;

/** Resolves with who did not get it, if others did. Throws an error that says why it did not arrive. */
export type Send = (receiver: Receiver, message: Message, way: Way) => Promise<string | undefined>;

export const send: Send = async ({ webhook, email, alertmanager }, message, way) => {
  const { id, title, text, alarms, more } = message;
  if (email) return sendMail({ to: email.to, id, subject: title, text }, { client: way.client, timeoutMs });
  const { url: secretUrl, ...headers } = await secretOf(webhook?.secret ?? alertmanager?.secret, way);
  const signal = AbortSignal.any([way.signal, AbortSignal.timeout(timeoutMs)]);
  const call = {
    headers: { ...headers, 'idempotency-key': id },
    outgoing: way.outgoing,
    signal,
  };
  try {
    if (alertmanager) {
      const url = `${alertmanager.url.replace(/\/$/, '')}/api/v2/alerts`;
      await post({ ...call, url, body: alarms.flatMap((alarm) => alertsOf(alarm, way.nowMs)) });
      return undefined;
    }
    const body = { id, text: inSlacksWords(text), alarms, ...(more > 0 ? { more } : {}) };
    await post({ ...call, url: webhook?.url ?? secretUrl ?? '', body });
    return undefined;
  } catch (error) {
    if (signal.aborted && !way.signal.aborted)
      throw new ApiError('Timeout', `gave no answer within ${timeoutMs / 1000} s`);
    throw error;
  }
};

async function secretOf(
  name: string | undefined,
  { namespace, client }: Way,
): Promise<Record<string, string>> {
  if (name === undefined) return {};
  const secret = await client.get(Secret, { namespace, name }).catch((error: unknown) => {
    if (!hasReason(error, 'NotFound')) throw error;
    throw new ApiError('NotFound', `there is no secret ${namespace}/${name}`);
  });
  return textsOf(secret);
}

/** In `text`, these three begin links, and mentions that wake everybody. */
function inSlacksWords(text: string): string {
  return text.replaceAll('&', '&amp;').replaceAll('<', '&lt;').replaceAll('>', '&gt;');
}

/** Nobody sends it again, and it must not go on for ever: the object may be deleted. */
const alertMs = 24 * 3_600_000;

function alertsOf(
  { id, on, kind, namespace, name, reason, message, since, after, command }: AlarmFields,
  nowMs: number,
) {
  // Whatever it was, it is over.
  const types = on === 'Recovered' ? (after ?? []) : [on];
  return types.map((type) => ({
    labels: { alertname: `${kind}${type}`, namespace, [kind.toLowerCase()]: name, severity: 'warning' },
    annotations: { summary: message || reason, reason, command, id },
    ...(on === 'Recovered'
      ? { endsAt: timestamp(nowMs) }
      : { startsAt: since, endsAt: timestamp(nowMs + alertMs) }),
  }));
}
