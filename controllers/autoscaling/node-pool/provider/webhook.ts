/**
 * Calls a machine provider webhook over HTTPS, or over HTTP on localhost.
 *
 * The webhook's token comes from a Secret, which also names a host. The token is sent only to that host, and
 * redirects are not followed. A user who can edit a node pool therefore cannot obtain the token.
 */
import type { ProviderCall } from '../../../../api/kinds/autoscaling/node-pool.ts';
import { systemNamespace } from '../../../../api/kinds/names.ts';
import { Secret } from '../../../../api/kinds/resources.ts';
import { undefinedIfNotFound } from '../../../../api/meta/api-error.ts';
import { readBody } from '../../../../api/meta/bounded-body.ts';
import type { Client } from '../../../../client/client.ts';
import { messageOf } from '../../../../lib/errors.ts';
import { sendOutbound } from '../../../../lib/outbound/request.ts';
import type { ProviderResult } from '../machine-step.ts';
import { type MachineRequest, maxResponseBytes, parseProviderResponse, sanitizeOutput } from './request.ts';

export type Webhook = NonNullable<ProviderCall['webhook']>;

/** The type of the Secret for a node pool's webhook provider. */
export const secretType = 'gantry.dev/machine-provider';

export interface WebhookCall {
  webhook: Webhook;
  request: MachineRequest;
  client: Client;
  timeoutMs: number;
  signal: AbortSignal;
}

/** Sends the request to the webhook. Never rejects: errors are returned as a failed result. */
export async function callProviderWebhook({
  webhook,
  request,
  client,
  timeoutMs,
  signal,
}: WebhookCall): Promise<ProviderResult> {
  const { host } = new URL(webhook.url);
  try {
    const token = await tokenFor(webhook, client);
    const limit = AbortSignal.any([signal, AbortSignal.timeout(timeoutMs)]);
    const { status, text } = await post(webhook, { body: JSON.stringify(request), token, signal: limit });
    if (status >= 200 && status < 300) return parseProviderResponse(text);
    const words = sanitizeOutput(text);
    return { ok: false, message: `${host} responded with HTTP ${status}${words && `: ${words}`}` };
  } catch (error) {
    const isLate = error instanceof Error && (error.cause ?? error) instanceof DOMException;
    const why = isLate
      ? `did not respond within ${timeoutMs / 1000} s`
      : `could not be called: ${sanitizeOutput(messageOf(error))}`;
    return { ok: false, message: `${host} ${why}` };
  }
}

async function tokenFor({ url, secret: name }: Webhook, client: Client): Promise<string | undefined> {
  if (name === undefined) return undefined;
  const where = `secret ${systemNamespace}/${name}`;
  const secret = await client.get(Secret, { namespace: systemNamespace, name }).catch(undefinedIfNotFound);
  if (!secret) throw new Error(`${where} not found`);
  const read = (key: string): string =>
    Buffer.from(secret.data?.[key] ?? '', 'base64')
      .toString()
      .trim();
  if (secret.type !== secretType) throw new Error(`${where} must have type ${secretType}`);
  const { host } = new URL(url);
  if (read('host') !== host)
    throw new Error(`${where} is for a different host than the webhook URL: its "host" key must be ${host}`);
  const token = read('token');
  if (!/^[\x21-\x7e]+$/.test(token))
    throw new Error(
      `${where} must have a "token" key with a non-empty value of printable ASCII characters and no spaces`,
    );
  return token;
}

interface Post {
  body: string;
  token: string | undefined;
  signal: AbortSignal;
}

async function post(
  { url, caBundle }: Webhook,
  { body, token, signal }: Post,
): Promise<{ status: number; text: string }> {
  const headers = {
    'content-type': 'application/json',
    accept: 'application/json',
    ...(token === undefined ? {} : { authorization: `Bearer ${token}` }),
  };
  const ca = caBundle === undefined ? undefined : Buffer.from(caBundle, 'base64');
  const response = await sendOutbound(new URL(url), { method: 'POST', headers, body, signal, ca });
  return { status: response.statusCode ?? 0, text: (await readBody(response, maxResponseBytes)).toString() };
}
