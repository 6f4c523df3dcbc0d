/**
 * Serves HTTP/2, so that the watches and requests of a node or component share one connection (design 0091).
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
import { type Clock, systemClock } from '../../../lib/clock.ts';
import { type ClientCertificate, certificateOf } from '../../meta/certificates/client-connections.ts';
import {
  DroppedConnection,
  invalidCredentials,
  responseFailed,
  shuttingDown,
} from '../../meta/dropped-connection.ts';
import { limitHttp2BodyTime } from './body-timeout.ts';
import type { DropLog } from './drop-log.ts';
import { type Http2Peer, Http2Request } from './http2-request.ts';
import { type ApiRequest, type ApiResponse, clientAddress } from './request.ts';
import { inGroups } from './request-groups.ts';
import { drained } from './response-writer.ts';

export interface Http2SessionsOptions {
  handle: (request: ApiRequest) => Promise<ApiResponse>;
  isAllowed: (certificate: ClientCertificate) => boolean;
  /** Returns whether the client of a request should move to another process afterwards (design 0123). */
  isShed: () => boolean;
  clock: Clock;
  drops: DropLog;
  /** How long a client may take to send a request body. */
  requestMs: number;
  /** How long a client may stop reading a response. */
  readMs: number;
  /** How long a connection stays open without traffic. */
  idleMs: number;
}

type Serve = (request: Http2Request, stream: ServerHttp2Stream) => void;

const sessionOptions = {
  settings: {
    // Allow many streams, because the controllers watch every kind, custom ones included, on one connection.
    maxConcurrentStreams: 10_000,
    maxHeaderListSize: 16 * 1024,
    // Clients write over HTTP/2 only if this exceeds the default, which releases that serve only GET have.
    initialWindowSize: 256 * 1024,
  },
  // In megabytes. Unsent responses count, so with the default of 10, a few lists would make new requests fail.
  maxSessionMemory: 1000,
};
/** The flow-control window for all request bodies of a connection. */
const connectionWindowBytes = 4 * 1024 * 1024;

export class Http2Sessions {
  readonly #options: Http2SessionsOptions;
  readonly #sessions = new Set<ServerHttp2Session>();
  #isClosed = false;

  constructor(options: Http2SessionsOptions) {
    this.#options = options;
  }

  /** Takes over the connections that negotiate HTTP/2. Call it before adding `secureConnection` listeners. */
  attach(server: Server): void {
    const serve: Serve = inGroups(server, systemClock, (request, stream) => {
      this.#answer(request, stream).catch((error: unknown) => stream.destroy(responseFailed(error)));
    });
    const http1 = server.listeners('secureConnection');
    server.removeAllListeners('secureConnection').on('secureConnection', (socket) => {
      if (socket.alpnProtocol === 'h2') this.#accept(socket, serve);
      else for (const listener of http1) listener.call(server, socket);
    });
  }

  /** Closes each connection once its open requests have finished. */
  close(): void {
    this.#isClosed = true;
    for (const session of this.#sessions) session.close();
  }

  #accept(socket: TLSSocket, serve: Serve): void {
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
    const peer: Http2Peer = { certificate, remoteAddress: clientAddress(socket), disconnect };
    const session = performServerHandshake(socket, sessionOptions);
    session.setLocalWindowSize(connectionWindowBytes);
    this.#sessions.add(session);
    socket.once('close', () => this.#sessions.delete(session));
    // Destroy the socket, or a closed session would wait for the client's side to close, which a frozen client
    // never does.
    socket.once('finish', close);
    session.on('error', report).on('error', close);
    session.setTimeout(this.#options.idleMs, () => session.close());
    session.on('stream', (stream, headers) => {
      stream.on('error', report);
      serve(new Http2Request(stream, headers as ApiRequest['headers'], peer), stream);
    });
  }

  async #answer(request: Http2Request, stream: ServerHttp2Stream): Promise<void> {
    const { handle, isShed, requestMs } = this.#options;
    if (stream.closed) return void stream.destroy();
    if (request.method !== 'GET' && !stream.session?.closed && isShed()) stream.session?.close();
    if (!request.hasArrived) limitHttp2BodyTime(stream, { clock: systemClock, limitMs: requestMs });
    const { status, headers, body } = await handle(request);
    // Discard what the handler has not read, because Node.js frees a stream only at the end of its body.
    if (!stream.endAfterHeaders) stream.resume();
    if (stream.closed) return;
    stream.respond({ ...headers, [constants.HTTP2_HEADER_STATUS]: status });
    // Node.js has already ended a response that may have no body, such as that to HEAD.
    if (stream.writableEnded) return;
    if (Buffer.isBuffer(body) && body.length < stream.writableHighWaterMark) return void stream.end(body);
    for await (const chunk of Buffer.isBuffer(body) ? [body] : body) {
      if (stream.closed) return;
      if (!stream.write(chunk)) await drained(stream, stream, this.#options);
    }
    stream.end();
  }
}
