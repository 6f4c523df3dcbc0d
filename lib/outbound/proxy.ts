/** Connects to an HTTP proxy, and opens tunnels through it with the CONNECT method. */
import { request as httpRequest, type OutgoingHttpHeaders } from 'node:http';
import { request as httpsRequest, type RequestOptions } from 'node:https';
import { isIP, type Socket } from 'node:net';
import { unescape as percentDecode } from 'node:querystring';
import { messageOf } from '../errors.ts';
import { hostAndPort } from '../ip-address.ts';
import { connectOptions } from './connect-options.ts';
import { type Endpoint, endpointOf, type ProxyRoute, trustedHostsAdvice } from './route.ts';
import { systemSecureContext } from './system-cas.ts';

const tunnelTimeoutMs = 30_000;

/** The proxy responded with an error status instead of connecting to the host. */
export class ProxyRefusedError extends Error {
  readonly status: number;

  constructor({ proxy, address }: ProxyRoute, target: string, status: number) {
    const advice =
      status === 407
        ? "; check the user name and password in the proxy's URL"
        : status === 403 && address !== undefined
          ? `; ${trustedHostsAdvice}`
          : '';
    super(`the proxy ${proxy.host} responded with HTTP ${status} to the request for ${target}${advice}`);
    this.status = status;
  }
}

/** Returns the options of a request that is addressed to the proxy itself. */
export function proxyRequestOptions(proxy: URL, headers: OutgoingHttpHeaders): RequestOptions {
  const { host, port } = endpointOf(proxy);
  const login = Buffer.from(`${percentDecode(proxy.username)}:${percentDecode(proxy.password)}`);
  return {
    ...connectOptions,
    hostname: host,
    port,
    headers: {
      ...headers,
      ...(login.length > 1 ? { 'proxy-authorization': `Basic ${login.toString('base64')}` } : {}),
    },
    agent: false,
    // By default, Node.js would verify the proxy's certificate against the Host header.
    ...(proxy.protocol === 'https:'
      ? { servername: isIP(host) ? '' : host, secureContext: systemSecureContext() }
      : {}),
  };
}

export class ProxyUnreachableError extends Error {
  constructor(proxy: URL, cause: unknown) {
    super(`cannot connect through the proxy ${proxy.host}: ${messageOf(cause)}`, { cause });
  }
}

/** Resolves to a TCP connection to the endpoint through the proxy. */
export function openTunnel(
  route: ProxyRoute,
  { host, port }: Endpoint,
  signal?: AbortSignal,
): Promise<Socket> {
  const { proxy, address = host } = route;
  const target = hostAndPort(address, port);
  return new Promise((resolve, reject) => {
    const request = (proxy.protocol === 'https:' ? httpsRequest : httpRequest)({
      ...proxyRequestOptions(proxy, { host: target, connection: 'keep-alive' }),
      method: 'CONNECT',
      path: target,
      timeout: tunnelTimeoutMs,
    });
    // Handle the abort here, because the `signal` option would stay on the socket, which later requests may reuse.
    const abort = (): void => void request.destroy(signal?.reason);
    signal?.addEventListener('abort', abort, { once: true });
    request.once('close', () => signal?.removeEventListener('abort', abort));
    request.once('timeout', () =>
      request.destroy(new Error(`no response within ${tunnelTimeoutMs / 1000} s`)),
    );
    request.on('error', (error) =>
      reject(signal?.aborted ? signal.reason : new ProxyUnreachableError(proxy, error)),
    );
    request.once('connect', ({ statusCode = 0 }, socket) => {
      socket.setTimeout(0);
      if (statusCode >= 200 && statusCode < 300) return resolve(socket);
      socket.destroy();
      reject(new ProxyRefusedError(route, target, statusCode));
    });
    if (signal?.aborted) abort();
    else request.end();
  });
}
