/**
 * Access control for the Mesos master. The master acts with the permissions of the user who started it.
 *
 * If no credentials are configured, a request must meet two conditions:
 * - It comes from one of that user's processes on this machine.
 * - Its Host header is a loopback address. This blocks requests from web pages in the user's browser.
 */
import { isIP, type Socket } from 'node:net';
import { ApiError } from '../../api/meta/api-error.ts';
import { LocalCallers } from '../../client/transport/local-caller.ts';
import { isLoopback } from '../../lib/ip-address.ts';
import { isSameSecret } from '../../lib/same-secret.ts';
import { MesosHttpError, type MesosRequest } from './response.ts';

export interface ListenAddress {
  host: string;
  port: number;
}

/**
 * Parses an address such as `127.0.0.1:5050` or `[::1]:5050`. Throws ApiError BadRequest if it is invalid.
 */
export function parseListenAddress(text: string): ListenAddress {
  const [, bracketed, plain, digits = ''] = /^(?:\[([^\]]+)\]|([^:]+)):(\d{1,5})$/.exec(text) ?? [];
  const host = bracketed ?? plain ?? '';
  if (isIP(host === 'localhost' ? '127.0.0.1' : host) === 0 || Number(digits) > 65_535)
    throw new ApiError(
      'BadRequest',
      `invalid --listen ${JSON.stringify(text)}: expected an IP address and a port, such as 127.0.0.1:5050`,
    );
  return { host, port: Number(digits) };
}

/**
 * Parses a Mesos credentials file: JSON, or one principal and secret per line. Throws ApiError BadRequest if
 * it is invalid.
 */
export function parseCredentials(text: string): ReadonlyMap<string, string> {
  const pairs = text.trimStart().startsWith('{') ? fromJson(text) : fromLines(text);
  const isWhole = pairs.every(([principal, secret]) => principal && secret && !principal.includes(':'));
  if (pairs.length > 0 && isWhole) return new Map(pairs as [string, string][]);
  throw new ApiError(
    'BadRequest',
    'invalid --credentials file: expected a principal and a secret on each line, or {"credentials": [{"principal": …, "secret": …}]}',
  );
}

/**
 * Returns a function that authenticates a request. The function returns the caller's principal or throws
 * MesosHttpError. If the master has no credentials configured, the principal is undefined.
 */
export function requestAuthenticator(
  credentials: ReadonlyMap<string, string> | undefined,
): (headers: MesosRequest['headers']) => string | undefined {
  return credentials ? (headers) => loggedIn(headers, credentials) : requireLoopback;
}

/**
 * Returns a function that checks incoming connections when the Mesos master runs without `--credentials`. The
 * function throws MesosHttpError unless the caller is a process of the user who started the master. Listening
 * on the loopback address is not enough, because tasks and other users on this machine can reach that address
 * too.
 */
export function operatorOnly(): (socket: Socket) => Promise<void> {
  const callers = new LocalCallers();
  return async (socket) => {
    const refusal = await callers.refusalOf(socket);
    if (refusal === undefined) return;
    throw new MesosHttpError(
      403,
      `${refusal}. Without --credentials, this master accepts requests only from root and the user who started it. Start it with --credentials, or with --trust-loopback if all users and tasks on this machine are trusted`,
    );
  };
}

function loggedIn(
  { authorization = '' }: MesosRequest['headers'],
  credentials: ReadonlyMap<string, string>,
): string {
  const [, encoded = ''] = /^Basic ([\w+/=-]+)$/i.exec(authorization) ?? [];
  const [, principal = '', secret = ''] =
    /^([^:]*):(.*)$/s.exec(Buffer.from(encoded, 'base64').toString()) ?? [];
  const wanted = credentials.get(principal);
  if (wanted !== undefined && isSameSecret(secret, wanted)) return principal;
  throw new MesosHttpError(401, 'Unauthorized', {
    'www-authenticate': 'Basic realm="mesos-master-scheduler"',
  });
}

function requireLoopback({ host = '', origin }: MesosRequest['headers']): undefined {
  if (isLoopback(host) && origin === undefined) return undefined;
  throw new MesosHttpError(
    403,
    'without --credentials, this master accepts only requests that are addressed to a loopback host, and rejects requests from web pages (with an Origin header)',
  );
}

function fromLines(text: string): (string | undefined)[][] {
  const lines = text.split('\n').filter((line) => line.trim() !== '');
  return lines.map((line) => {
    const [principal, secret, ...rest] = line.trim().split(/\s+/);
    return rest.length > 0 ? [] : [principal, secret];
  });
}

function fromJson(text: string): (string | undefined)[][] {
  try {
    const { credentials } = JSON.parse(text) as { credentials?: { principal?: string; secret?: string }[] };
    return (credentials ?? []).map(({ principal, secret }) => [principal, secret]);
  } catch {
    return [];
  }
}
