/**
 * A `fetch` implementation for OpenID Connect providers. It uses only HTTPS, supports a custom CA, does not
 * follow redirects, and limits the time and size of each response.
 */
import { request } from 'node:https';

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
 * trusts the default CAs of Node.js.
 */
export function providerFetch({
  ca,
  timeoutMs = defaultTimeoutMs,
}: {
  ca?: string | undefined;
  timeoutMs?: number;
}): ProviderFetch {
  return (url, { method = 'GET', headers, body, signal } = {}) =>
    new Promise((resolve, reject) => {
      const refuse = (why: string): void =>
        reject(new ProviderUnavailableError(`${new URL(url).origin} ${why}`));
      const timeout = AbortSignal.timeout(timeoutMs);
      const outgoing = request(url, {
        method,
        headers: Object.fromEntries(new Headers(headers)),
        signal: signal ? AbortSignal.any([signal, timeout]) : timeout,
        ...(ca === undefined ? {} : { ca }),
      });
      outgoing.once('error', (error) =>
        refuse(
          timeout.aborted ? `did not respond within ${timeoutMs} ms` : `cannot be reached: ${error.message}`,
        ),
      );
      outgoing.once('response', (incoming) => {
        const chunks: Buffer[] = [];
        let bytes = 0;
        incoming.on('data', (chunk: Buffer) => {
          bytes += chunk.length;
          if (bytes <= maxResponseBytes) chunks.push(chunk);
          else incoming.destroy(new Error(`the response exceeds the limit of ${maxResponseBytes} bytes`));
        });
        incoming.once('error', (error) => refuse(`sent an unreadable response: ${error.message}`));
        incoming.once('end', () => {
          const { statusCode: status = 500 } = incoming;
          const answered = new Headers();
          for (const [name, value] of Object.entries(incoming.headersDistinct))
            for (const each of value ?? []) answered.append(name, each);
          const hasBody = status !== 204 && status !== 304;
          resolve(new Response(hasBody ? Buffer.concat(chunks) : null, { status, headers: answered }));
        });
      });
      outgoing.end(body === undefined || body === null ? undefined : String(body));
    });
}
