/**
 * Forwards a request to an HTTP server on a task's port and returns its response. The caller's identity,
 * tokens and certificates are never forwarded.
 */
import {
  type ClientRequest,
  request as httpRequest,
  type IncomingHttpHeaders,
  type IncomingMessage,
} from 'node:http';
import { type Duplex, Readable } from 'node:stream';
import { connect as connectTls } from 'node:tls';
import { ignoreWriteResets } from '../../../lib/write-resets.ts';
import { ApiError, asApiError } from '../../meta/api-error.ts';
import type { ApiRequest, ApiResponse } from '../http/request.ts';
import { locationBelow, withLinksBelow } from './proxied-links.ts';

export interface ProxyTarget {
  /** The path of the proxy endpoint, such as `/api/v1/namespaces/default/pods/web:8080/proxy`. */
  prefix: string;
  /** The path and query to request from the backend. */
  path: string;
  isSecure: boolean;
  /** Headers to set on the forwarded request. Each replaces the client's header of the same name. */
  headers?: Readonly<Record<string, string | string[]>>;
  connect(): Promise<Duplex>;
}

/** Hop-by-hop headers, which must not be forwarded (RFC 9110, 7.6.1). */
const hopHeaders = ['connection', 'keep-alive', 'proxy-connection', 'te', 'trailer', 'transfer-encoding'];
const ownHeaders = ['authorization', 'accept-encoding'];

/** Forwards the request. Throws ApiError ServiceUnavailable if the backend is unreachable. */
export async function forwardRequest(request: ApiRequest, target: ProxyTarget): Promise<ApiResponse> {
  const port = await target.connect();
  // Skip certificate verification, because there is no CA against which to verify a task's own server.
  const socket = target.isSecure ? connectTls({ socket: port, rejectUnauthorized: false }) : port;
  ignoreWriteResets(socket);
  const sent = httpRequest({
    createConnection: () => socket,
    method: request.method,
    path: target.path,
    headers: headersOf(request, target),
    signal: request.signal,
  });
  const answered = responseOf(sent);
  const body = Readable.from(request.mayUpgrade ? [] : (request.bodyStream?.() ?? [request.body]));
  // Do not use stream.pipeline here. If the backend responded before it had read the whole request body,
  // pipeline would destroy the outgoing request. That would also discard the unread part of the response.
  body.on('error', (error) => sent.destroy(error)).pipe(sent);
  sent.once('close', () => body.destroy());
  const { response, upgraded } = await answered;
  const headers = responseHeaders(response.headers, request, target);
  if (upgraded)
    return { status: 101, headers, body: Buffer.alloc(0), stream: { over: 'bytes', server: upgraded } };
  const isPage = headers['content-type']?.toString().startsWith('text/html');
  if (isPage) delete headers['content-length'];
  return {
    status: response.statusCode ?? 502,
    headers,
    body: isPage ? withLinksBelow(target.prefix, response) : response,
  };
}

function headersOf(
  { headers, mayUpgrade }: ApiRequest,
  { prefix, path, headers: own }: ProxyTarget,
): IncomingHttpHeaders {
  const isPassed = (name: string): boolean =>
    !hopHeaders.includes(name) && !ownHeaders.includes(name) && !/^(impersonate|x-remote)-/.test(name);
  const passed = Object.entries(headers).filter(
    ([name]) => isPassed(name) && (mayUpgrade || name !== 'upgrade'),
  );
  return {
    ...Object.fromEntries(passed),
    ...own,
    'x-forwarded-uri': prefix + path.split('?', 1)[0],
    connection: mayUpgrade ? 'Upgrade' : 'close',
  };
}

function responseOf(sent: ClientRequest): Promise<{ response: IncomingMessage; upgraded?: Duplex }> {
  return new Promise((resolve, reject) => {
    sent.once('response', (response) => resolve({ response }));
    sent.once('upgrade', (response, socket, head) => {
      if (head.length > 0) socket.unshift(head);
      resolve({ response, upgraded: socket });
    });
    sent.on('error', (error) =>
      reject(
        new ApiError(
          'ServiceUnavailable',
          `error trying to reach service: ${asApiError(error).message}`,
          {},
          error,
        ),
      ),
    );
  });
}

function responseHeaders(
  headers: IncomingHttpHeaders,
  { headers: { host } }: ApiRequest,
  { prefix }: ProxyTarget,
): ApiResponse['headers'] {
  const isUpgrade = headers.upgrade !== undefined;
  const passed = Object.entries(headers).filter(
    ([name, value]) =>
      value !== undefined && (!hopHeaders.includes(name) || (isUpgrade && name === 'connection')),
  );
  const { location, ...rest } = Object.fromEntries(passed) as ApiResponse['headers'];
  return location === undefined ? rest : { ...rest, location: locationBelow(prefix, String(location), host) };
}
