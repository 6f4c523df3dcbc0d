/**
 * Stores the state of a pending certificate order in a separate Secret. For example, if the certificate goes
 * into the Secret `shop-cert`, the state goes into `shop-cert.order`. Deleting the `.order` Secret triggers
 * an immediate retry.
 *
 * The state is written before the ACME server is contacted. The controller therefore stays within the
 * server's rate limits even if it crashes or restarts.
 */
import { Secret } from '../../../api/kinds/resources.ts';
import { splitKey } from '../../../api/meta/object-meta.ts';
import type { Client, ObjectKey } from '../../../client/client.ts';
import { parseBoundedJson } from '../../../lib/bounded-reader.ts';
import { tryOrUndefined } from '../../../lib/errors.ts';
import { sha256Hex } from '../../../lib/sha256.ts';

/** The type of the Secrets that hold the state of pending certificate orders. */
export const attemptType = 'gantry.dev/certificate-order';

export interface Attempt {
  /**
   * The certificate's private key in PEM format. If an interrupted ACME order is resumed, it must use this
   * same key.
   */
  key: string;
  hosts: readonly string[];
  /** The issuer from which the certificate was requested in this attempt. */
  issuer: string;
  triedMs: number;
  /** How long to wait before the next attempt, counted from the time of this attempt (`triedMs`). */
  pauseMs: number;
  /** The number of failed attempts. The current attempt counts as failed until it succeeds. */
  failures: number;
  /** The URL of the ACME order in progress. */
  order?: string | undefined;
  /** The error message of the last failed attempt. */
  message?: string | undefined;
}

export const attemptSuffix = '.order';
const longestName = 253;

export function attemptKey(secret: string): Required<ObjectKey> {
  const { namespace = '', name } = splitKey(secret);
  const digest = sha256Hex(name, 16);
  const fits = name.length + attemptSuffix.length <= longestName;
  return { namespace, name: `${fits ? name : `${name.slice(0, 220)}-${digest}`}${attemptSuffix}` };
}

/**
 * Returns the state of a pending certificate order, which is stored in this Secret. Returns undefined if the
 * Secret holds no such state, or if the state cannot be parsed.
 */
export function readAttempt(secret: Secret | undefined): Attempt | undefined {
  if (secret?.type !== attemptType) return undefined;
  const text = (name: string): string => Buffer.from(secret.data?.[name] ?? '', 'base64').toString();
  return tryOrUndefined(() => ({ ...parseBoundedJson<Attempt>(text('state')), key: text('tls.key') }));
}

/**
 * Saves the state of an attempt to obtain a certificate. Throws ApiError on failure, and in that case the
 * caller must not contact the ACME server.
 */
export async function writeAttempt(
  client: Client,
  secret: string,
  { key, ...state }: Attempt,
): Promise<void> {
  const metadata = attemptKey(secret);
  const base64 = (text: string): string => Buffer.from(text).toString('base64');
  const data = { state: base64(JSON.stringify(state)), 'tls.key': base64(key) };
  const body = { apiVersion: 'v1', kind: Secret.kind, metadata, type: attemptType, data };
  await client.patch(Secret, metadata, {
    type: 'apply',
    body,
    fieldManager: 'gantry-certificates',
    force: true,
  });
}

const firstPauseMs = 5 * 60_000;
const longestPauseMs = 24 * 3_600_000;

/**
 * Returns the delay before the next attempt to obtain a certificate: 5, 20 and 80 minutes, and so on up to a
 * day. The delay is never shorter than the server's Retry-After. The delays are long because public CAs allow
 * only five failures per host per hour.
 */
export function pauseAfter(failures: number, retryAfterMs = 0): number {
  return Math.max(retryAfterMs, Math.min(longestPauseMs, firstPauseMs * 4 ** (failures - 1)));
}
