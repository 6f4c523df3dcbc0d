/**
 * A `fetch` implementation for OpenID Connect providers. It uses only HTTPS, supports a custom CA, does not
 * follow redirects, and limits the time and size of each response.
 */
import type { IncomingMessage } from 'node:http';
import { messageOf } from './errors.ts';
import { sendOutbound } from './outbound/request.ts';
import { readBounded } from './read-all.ts';

const maxResponseBytes = 1024 * 1024;
const defaultTimeoutMs = 10_000;

interface FetchOptions {
  method?: string;
  headers?: Headers | Record<string, string>;
  body?: unknown;
  signal?: AbortSignal | null | undefined;
}

/**
 * The error that is thrown when an OpenID Connect provider cannot be reached, or when its response is late,
 * incomplete or too large.
 */
export class ProviderUnavailableError extends Error {}

export type ProviderFetch = (url: string, options?: FetchOptions) => Promise<Response>;

/**
 * Returns a fetch function that trusts the PEM-encoded CA certificate `ca`. If `ca` is unset, the function
 * trusts the machine's CAs.
 */
export function providerFetch({
  ca,
  timeoutMs = defaultTimeoutMs,
}: {
  ca?: string | undefined;
  timeoutMs?: number;
}): ProviderFetch {
  return async (address, { method = 'GET', headers, body, signal } = {}) => {
    const url = new URL(address);
    const unavailable = (why: string): Error => new ProviderUnavailableError(`${url.origin} ${why}`);
    if (url.protocol !== 'https:') throw unavailable('is not an https URL');
    const timeout = AbortSignal.timeout(timeoutMs);
    const failure = (what: string) => (error: unknown) =>
      Promise.reject(
        unavailable(
          timeout.aborted ? `did not respond within ${timeoutMs} ms` : `${what}: ${messageOf(error)}`,
        ),
      );
    const incoming = await sendOutbound(url, {
      method,
      headers: Object.fromEntries(new Headers(headers)),
      body: body === undefined || body === null ? undefined : String(body),
      signal: signal ? AbortSignal.any([signal, timeout]) : timeout,
      ca,
    }).catch(failure('cannot be reached'));
    return responseOf(incoming).catch(failure('sent an unreadable response'));
  };
}

async function responseOf(incoming: IncomingMessage): Promise<Response> {
  const tooLarge = (): Error => new Error(`the response exceeds the limit of ${maxResponseBytes} bytes`);
  const body = await readBounded(incoming, maxResponseBytes, tooLarge);
  const { statusCode: status = 500 } = incoming;
  const headers = new Headers();
  for (const [name, values = []] of Object.entries(incoming.headersDistinct))
    for (const value of values) headers.append(name, value);
  return new Response(status === 204 || status === 304 ? null : new Uint8Array(body), { status, headers });
}
