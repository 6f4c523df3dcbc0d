/**
 * Serves GET requests over HTTP/2, so that all watches of a node or component share one connection (design 0091).
 *
 * Invariant: the server parses no HTTP/2 frame before it has accepted the client's certificate.
 */
import {
  constants,
  performServerHandshake,
  type ServerHttp2Session,
  type ServerHttp2Stream,
} from 'node:http2';
import type { Server, TLSSocket } from 'node:tls';
import type { Clock } from '../../../lib/clock.ts';
import { ApiError } from '../../meta/api-error.ts';
import { type ClientCertificate, certificateOf } from '../../meta/certificates/client-connections.ts';
import {
  DroppedConnection,
  invalidCredentials,
  responseFailed,
  shuttingDown,
} from '../../meta/dropped-connection.ts';
import type { DropLog } from './drop-log.ts';
import { type ApiRequest, type ApiResponse, clientAddress, jsonResponse } from './request.ts';
import { drained } from './response-writer.ts';

export interface Http2ReadsOptions {
  handle: (request: ApiRequest) => Promise<ApiResponse>;
  isAllowed: (certificate: ClientCertificate) => boolean;
  clock: Clock;
  drops: DropLog;
  /** How long a client may stop reading a response. */
  readMs: number;
  /** How long a connection stays open without traffic. */
  idleMs: number;
}

type Peer = Pick<ApiRequest, 'certificate' | 'remoteAddress' | 'disconnect'>;

const sessionOptions = {
  // Allow many streams, because the controllers watch every kind, custom ones included, on one connection.
  settings: { maxConcurrentStreams: 10_000, maxHeaderListSize: 16 * 1024 },
  // In megabytes. Unsent responses count, so with the default of 10, a few lists would make new requests fail.
  maxSessionMemory: 1000,
};
const noBody = Buffer.alloc(0);

export class Http2Reads {
  readonly #options: Http2ReadsOptions;
  readonly #sessions = new Set<ServerHttp2Session>();
  #isClosed = false;

  constructor(options: Http2ReadsOptions) {
    this.#options = options;
  }

  /** Takes over the connections that negotiate HTTP/2. Call it before adding `secureConnection` listeners. */
  attach(server: Server): void {
    const http1 = server.listeners('secureConnection');
    server.removeAllListeners('secureConnection').on('secureConnection', (socket) => {
      if (socket.alpnProtocol === 'h2') this.#accept(socket);
      else for (const listener of http1) listener.call(server, socket);
    });
  }

  /** Closes each connection once its open requests have finished. */
  close(): void {
    this.#isClosed = true;
    for (const session of this.#sessions) session.close();
  }

  #accept(socket: TLSSocket): void {
    const certificate = certificateOf(socket);
    if (this.#isClosed || !certificate || !this.#options.isAllowed(certificate)) {
      const refusal = this.#isClosed
        ? shuttingDown()
        : new DroppedConnection('protocol', 'only administrators, nodes and components may use HTTP/2');
      // Destroy the socket later, because the server's other listeners still read the certificate from it.
      setImmediate(() => socket.destroy(refusal));
      return;
    }
    const disconnect = (): void => void socket.destroy(invalidCredentials());
    const close = (): void => void socket.destroy();
    const report = this.#options.drops.reporter(socket);
    const peer: Peer = { certificate, remoteAddress: clientAddress(socket), disconnect };
    const session = performServerHandshake(socket, sessionOptions);
    this.#sessions.add(session);
    socket.once('close', () => this.#sessions.delete(session));
    // Destroy the socket, or a closed session would wait for the client's side to close, which a frozen client
    // never does.
    socket.once('finish', close);
    session.on('error', report).on('error', close);
    session.setTimeout(this.#options.idleMs, () => session.close());
    session.on('stream', (stream, headers) => {
      const request = requestOf(stream, headers as ApiRequest['headers'], peer);
      stream.on('error', report);
      this.#answer(stream, request).catch((error: unknown) => stream.destroy(responseFailed(error)));
    });
  }

  async #answer(stream: ServerHttp2Stream, request: ApiRequest): Promise<void> {
    const isRead = request.method === 'GET' && stream.endAfterHeaders;
    const { status, headers, body } = isRead ? await this.#options.handle(request) : onlyReads();
    if (stream.closed) return;
    stream.respond({ ...headers, [constants.HTTP2_HEADER_STATUS]: status });
    for await (const chunk of Buffer.isBuffer(body) ? [body] : body) {
      if (stream.closed) return;
      if (!stream.write(chunk)) await drained(stream, stream, this.#options);
    }
    stream.end();
  }
}

function requestOf(stream: ServerHttp2Stream, all: ApiRequest['headers'], peer: Peer): ApiRequest {
  const { ':method': method = '', ':path': url = '/', ':authority': host, ':scheme': _, ...headers } = all;
  const closed = new AbortController();
  stream.once('close', () => closed.abort());
  return { ...peer, method, url, headers: { host, ...headers }, body: noBody, signal: closed.signal };
}

function onlyReads(): ApiResponse {
  const error = new ApiError(
    'MethodNotAllowed',
    'HTTP/2 serves only GET requests without a body; use HTTP/1.1',
  );
  return jsonResponse(405, error.toStatus());
}
