/**
 * A request as it goes on to a server behind a port of a task, and the answer as it comes back. Who asks is told to
 * nobody: neither tokens nor certificates pass.
 */
import {
  type ClientRequest,
  request as httpRequest,
  type IncomingHttpHeaders,
  type IncomingMessage,
} from 'node:http';
import { type Duplex, Readable } from 'node:stream';
import { connect as connectTls } from 'node:tls';
import { ApiError, asApiError } from '../../meta/api-error.ts';
import type { ApiRequest, ApiResponse } from '../http/request.ts';
import { locationBelow, withLinksBelow } from './proxied-links.ts';

export interface Passage {
  /** Path of the proxy: `/api/v1/namespaces/default/pods/web:8080/proxy`. */
  prefix: string;
  /** Path and query behind it. */
  path: string;
  isSecure: boolean;
  /** Instead of those of the same names. */
  headers?: Readonly<Record<string, string | string[]>>;
  connect(): Promise<Duplex>;
}

/** Of one connection alone (RFC 9110, 7.6.1). */
const hopHeaders = ['connection', 'keep-alive', 'proxy-connection', 'te', 'trailer', 'transfer-encoding'];
const ownHeaders = ['authorization', 'accept-encoding'];

/** Throws ApiError ServiceUnavailable when nobody answers. */
export async function passOn(request: ApiRequest, passage: Passage): Promise<ApiResponse> {
  const port = await passage.connect();
  // A server of a task's own has no certificate that anybody could check.
  const socket = passage.isSecure ? connectTls({ socket: port, rejectUnauthorized: false }) : port;
  readOnWhenUnheard(socket);
  const sent = httpRequest({
    createConnection: () => socket,
    method: request.method,
    path: passage.path,
    headers: headersOf(request, passage),
    signal: request.signal,
  });
  const answered = answerOf(sent);
  const body = Readable.from(request.mayUpgrade ? [] : (request.bodyStream?.() ?? [request.body]));
  // No pipeline: it would destroy a request that was answered early, and what is not yet read of the answer with it.
  body.on('error', (error) => sent.destroy(error)).pipe(sent);
  sent.once('close', () => body.destroy());
  const { response, upgraded } = await answered;
  const headers = answerHeaders(response.headers, request, passage);
  if (upgraded)
    return { status: 101, headers, body: Buffer.alloc(0), stream: { over: 'bytes', server: upgraded } };
  const isPage = headers['content-type']?.toString().startsWith('text/html');
  if (isPage) delete headers['content-length'];
  return {
    status: response.statusCode ?? 502,
    headers,
    body: isPage ? withLinksBelow(passage.prefix, response) : response,
  };
}

/**
 * A server may answer and hang up before it has heard all of a request. Node.js closes a socket that takes no more, and the answer
 * in it with it. What cannot be written is dropped instead: reading comes to the answer, or to the end.
 */
function readOnWhenUnheard(socket: Duplex): void {
  const unlessHungUp = (done: (error?: Error | null) => void) => (error?: NodeJS.ErrnoException | null) =>
    done(error?.code === 'EPIPE' || error?.code === 'ECONNRESET' ? null : error);
  const { _write: write, _writev: writeMany } = socket;
  socket._write = (chunk, encoding, done) => write.call(socket, chunk, encoding, unlessHungUp(done));
  if (writeMany) socket._writev = (chunks, done) => writeMany.call(socket, chunks, unlessHungUp(done));
}

function headersOf(
  { headers, mayUpgrade }: ApiRequest,
  { prefix, path, headers: own }: Passage,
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

function answerOf(sent: ClientRequest): Promise<{ response: IncomingMessage; upgraded?: Duplex }> {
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

function answerHeaders(
  headers: IncomingHttpHeaders,
  { headers: { host } }: ApiRequest,
  { prefix }: Passage,
): ApiResponse['headers'] {
  const isUpgrade = headers.upgrade !== undefined;
  const passed = Object.entries(headers).filter(
    ([name, value]) =>
      value !== undefined && (!hopHeaders.includes(name) || (isUpgrade && name === 'connection')),
  );
  const { location, ...rest } = Object.fromEntries(passed) as ApiResponse['headers'];
  return location === undefined ? rest : { ...rest, location: locationBelow(prefix, String(location), host) };
}
