/**
 * Sends HTTP requests to hosts outside the cluster. Every such request goes through this module, so that all
 * of them use the machine's proxy and trust the machine's CAs (design 0064). It does not follow redirects.
 */
import { type ClientRequest, request as httpRequest, type IncomingMessage } from 'node:http';
import { request as httpsRequest, type RequestOptions } from 'node:https';
import type { SecureContext } from 'node:tls';
import { messageOf } from '../errors.ts';
import { unlessAborted } from '../linked-abort.ts';
import { connectOptions } from './connect-options.ts';
import { ConnectionPool, type TunnelOption } from './connection-pool.ts';
import { outboundVariables } from './environment.ts';
import { openTunnel, ProxyRefusedError, ProxyUnreachableError, proxyRequestOptions } from './proxy.ts';
import { type Endpoint, endpointOf, type Guard, proxyRoute } from './route.ts';
import { systemSecureContext } from './system-cas.ts';

export interface OutboundRequest extends TunnelOption {
  method?: string;
  headers?: Readonly<Record<string, string>>;
  body?: string | Uint8Array | undefined;
  signal?: AbortSignal | undefined;
  /** The request fails if no data arrives for this long. */
  idleTimeoutMs?: number;
  /** The PEM-encoded CAs to trust instead of the machine's CAs. */
  ca?: string | Buffer | undefined;
  /** Complete TLS settings, such as a client certificate. Requests that share a pool must share these too. */
  tls?: { secureContext: SecureContext; rejectUnauthorized: boolean };
  /** Keeps connections open for reuse. Requests with a guard must not use a pool. */
  pool?: ConnectionPool | undefined;
  /** Restricts the addresses that the URL's host name may resolve to. The caller checks IP literals. */
  guard?: Guard;
  /** An endpoint inside the cluster to connect to, without the proxy, instead of the URL's host. */
  endpoint?: Endpoint | undefined;
  /** Receives the request before it is sent, for callers that observe its socket. */
  onRequest?: (request: ClientRequest) => void;
}

/**
 * Resolves when the response headers arrive. The caller must read or destroy the response. Rejects with an
 * error whose message gives the reason.
 */
export async function sendOutbound(url: URL, request: OutboundRequest = {}): Promise<IncomingMessage> {
  const { guard, endpoint, signal, pool = new ConnectionPool() } = request;
  const lookingUp = endpoint ? undefined : proxyRoute(url, outboundVariables(), guard);
  const route = await (lookingUp && unlessAborted(lookingUp, signal));
  const isTls = url.protocol === 'https:';
  const headers = { ...request.headers, host: url.host };
  if (route && !isTls && route.address === undefined) {
    // Proxies usually allow tunnels only to port 443, so the proxy gets a plain HTTP request with the full URL.
    const { proxy } = route;
    const options = { ...proxyRequestOptions(proxy, headers), path: url.origin + url.pathname + url.search };
    const response = await exchange(url, { ...options, protocol: proxy.protocol }, request).catch(
      (error: unknown) => Promise.reject(signal?.aborted ? error : new ProxyUnreachableError(proxy, error)),
    );
    if (response.statusCode !== 407) return response;
    response.destroy();
    throw new ProxyRefusedError(route, url.host, 407);
  }
  const options: RequestOptions & TunnelOption = {
    ...connectOptions,
    headers,
    agent: isTls ? pool.https : pool.http,
    ...(isTls ? tlsOptions(request) : {}),
    ...(guard ? { lookup: guard.lookup } : {}),
    ...(endpoint ? { hostname: endpoint.host, port: endpoint.port } : {}),
    tunnel: route ? () => openTunnel(route, endpointOf(url), signal) : request.tunnel,
  };
  return exchange(url, options, request);
}

function tlsOptions({ tls, ca }: OutboundRequest): object {
  return tls ?? (ca ? { ca } : { secureContext: systemSecureContext() });
}

function idleError(timeoutMs: number): Error {
  return Object.assign(new Error(`timed out: no data received for ${timeoutMs / 1000} s`), {
    code: 'ETIMEDOUT',
  });
}

function exchange(
  url: URL,
  options: RequestOptions,
  { method = 'GET', body, signal, idleTimeoutMs, onRequest }: OutboundRequest,
): Promise<IncomingMessage> {
  const send = (options.protocol ?? url.protocol) === 'https:' ? httpsRequest : httpRequest;
  return new Promise((resolve, reject) => {
    let received: IncomingMessage | undefined;
    const request = send(url, { ...options, method, signal, timeout: idleTimeoutMs }, (response) => {
      received = response;
      resolve(response);
    });
    request.on('error', (error) => {
      // The error for a host with several addresses has no message of its own.
      if (error.message === '') error.message = messageOf(error);
      reject(error);
    });
    if (idleTimeoutMs !== undefined)
      request.once('timeout', () => (received ?? request).destroy(idleError(idleTimeoutMs)));
    onRequest?.(request);
    request.end(body);
  });
}
