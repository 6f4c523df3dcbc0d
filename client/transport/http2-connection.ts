/**
 * One HTTP/2 connection to an API server, which carries the watches and requests of a component (design 0091).
 *
 * Invariants: a write is handed back for HTTP/1.1 only if the server certainly has not processed it (R1). If a request
 * is abandoned after the connection has gone silent, its retry uses another connection.
 */
import {
  type ClientHttp2Session,
  type ClientHttp2Stream,
  connect,
  constants,
  type OutgoingHttpHeaders,
} from 'node:http2';
import { isIP } from 'node:net';
import { connect as connectTls, type SecureContext, type TLSSocket } from 'node:tls';
import { ApiError } from '../../api/meta/api-error.ts';
import type { Clock } from '../../lib/clock.ts';
import { messageOf } from '../../lib/errors.ts';
import { bareHost } from '../../lib/ip-address.ts';
import { ignore } from '../../lib/logger.ts';
import { connectOptions } from '../../lib/outbound/connect-options.ts';
import type { ConnectOptions } from '../access/connector.ts';
import { ResponseLost, ServerUnresponsive } from './https-exchange.ts';
import type { TransportAnswer, TransportHead, TransportStream } from './transport.ts';

export type TlsOptions = Omit<ConnectOptions, 'agent' | 'headers'>;

export type CallType = 'watch' | 'page' | 'probe' | 'read' | 'write';

export interface Http2Call {
  /** Includes the method and the path. */
  headers: OutgoingHttpHeaders;
  body: string | Buffer | undefined;
  signal: AbortSignal | undefined;
  /** The timeout for the whole response, or for the headers of a watch. */
  deadlineMs: number;
  type: CallType;
}

/** A connection without data for this long may be dead. Longer than the bookmark interval, shorter than timeouts. */
const silentMs = 25_000;
/** A request that is abandoned after this long without any data makes later requests avoid the connection. */
const suspectMs = 1000;
/** A connection is replaced long before it runs out of stream IDs, which would fail its open requests. */
const maxCalls = 1_000_000;
/** The flow-control window. With the default of 64 KiB, a page of a list would take many round trips. */
const windowBytes = 4 * 1024 * 1024;
/** The same as in Node's HTTP/1.1 pool. Keep-alive probes detect that the server's machine has restarted. */
const tcpKeepAliveMs = 1000;

export class Http2Connection {
  readonly secureContext: SecureContext;
  readonly #host: string;
  readonly #clock: Clock;
  readonly #socket: TLSSocket;
  readonly #session: ClientHttp2Session;
  #phase: 'connecting' | 'negotiating' | 'open' = 'connecting';
  #failure: NodeJS.ErrnoException | undefined;
  #isClosedByClient = false;
  #streams = 0;
  #pages = 0;
  #calls = 0;
  #serverWindowBytes = 0;
  #lastDataMs: number;

  constructor(server: URL, tls: TlsOptions, clock: Clock) {
    const host = bareHost(server.hostname);
    const address = { host, port: Number(server.port || 443), ...(isIP(host) ? {} : { servername: host }) };
    this.secureContext = tls.secureContext;
    this.#host = host;
    this.#clock = clock;
    this.#lastDataMs = clock.monotonicMs();
    this.#socket = connectTls({ ...connectOptions, ...address, ...tls, ALPNProtocols: ['h2'] });
    this.#socket.once('secureConnect', () => {
      this.#phase = 'negotiating';
      this.#socket.setKeepAlive(true, tcpKeepAliveMs);
    });
    this.#socket.on('error', (error) => (this.#failure ??= error));
    this.#session = connect(server.origin, {
      createConnection: () => this.#socket,
      settings: { enablePush: false, initialWindowSize: windowBytes },
      maxSessionMemory: 1000,
      // As in HTTP/1.1. Each warning about a write is a header.
      maxHeaderListPairs: 2000,
    });
    this.#session.on('error', (error) => (this.#failure ??= error));
    this.#session.once('remoteSettings', ({ initialWindowSize = 0 }) => {
      this.#serverWindowBytes = initialWindowSize;
      this.#phase = 'open';
      if (this.isUsable) this.#session.setLocalWindowSize(windowBytes);
    });
  }

  get isUsable(): boolean {
    return (
      !this.#session.closed && !this.#session.destroyed && !this.#socket.destroyed && this.#calls < maxCalls
    );
  }

  /** Whether a page of a list is being read, so that a small response could have to wait behind it. */
  get isBusy(): boolean {
    return this.#pages > 0;
  }

  /**
   * Returns whether the connection is ready for any request with a body of this size. A server of an earlier release
   * serves only GET, and keeps the default window. A body above the window would delay the other requests.
   */
  accepts(bodyBytes: number): boolean {
    const neededBytes = Math.max(bodyBytes, constants.DEFAULT_SETTINGS_INITIAL_WINDOW_SIZE);
    return this.#serverWindowBytes > neededBytes && this.isUsable;
  }

  /** Sends a request and buffers the response. Resolves to undefined if the request must use HTTP/1.1 instead. */
  request(call: Http2Call): Promise<TransportAnswer | undefined> {
    return new Promise((resolve, reject) => {
      const stream = this.#open(call);
      const chunks: Buffer[] = [];
      let head: TransportHead | undefined;
      stream.on('response', (headers) => {
        head = { status: headers[':status'] ?? 0, headers };
      });
      stream.on('data', (chunk: Buffer) => {
        this.#lastDataMs = this.#clock.monotonicMs();
        chunks.push(chunk);
      });
      stream.on('error', ignore).on('close', () => {
        if (head && stream.readableEnded && !stream.rstCode && !stream.errored && !this.#failure)
          resolve({ ...head, body: chunks.length === 1 ? chunks[0]! : Buffer.concat(chunks) });
        else if (!head && this.#mayResend(stream, call.type)) resolve(undefined);
        else reject(this.#explain(stream.errored ?? new Error('the connection was closed'), call.type));
      });
    });
  }

  /** Resolves when the response headers arrive, or to undefined if the request must use HTTP/1.1 instead. */
  async stream(call: Http2Call): Promise<TransportStream | undefined> {
    const stream = this.#open(call);
    try {
      return { ...(await headOf(stream)), chunks: this.#chunksOf(stream) };
    } catch (error) {
      if (this.#mayResend(stream, call.type)) return undefined;
      throw this.#explain(error, call.type);
    }
  }

  onClose(listener: () => void): void {
    this.#socket.once('close', listener);
  }

  /** Closes the connection once its open requests have finished. */
  close(): void {
    this.#isClosedByClient = true;
    this.#session.close();
  }

  destroy(): void {
    this.#isClosedByClient = true;
    this.#socket.destroy();
  }

  /** After a request has failed, whether the reason is that the server does not speak HTTP/2 with this client. */
  get isRefused(): boolean {
    if (this.#isClosedByClient) return false;
    // With an expired certificate, fall back to HTTP/1.1, whose transport reports the expiry date.
    return (
      this.#phase === 'negotiating' ||
      /NO_APPLICATION_PROTOCOL|CERT_HAS_EXPIRED/.test(this.#failure?.code ?? '')
    );
  }

  #open({ headers, body, signal, deadlineMs, type }: Http2Call): ClientHttp2Stream {
    const stream = this.#session.request(headers, { endStream: body === undefined });
    if (body !== undefined) stream.end(body);
    const startMs = this.#clock.monotonicMs();
    const giveUp = (why: ApiError): void => {
      stream.destroy(why);
      const nowMs = this.#clock.monotonicMs();
      const unansweredMs = nowMs - Math.max(startMs, this.#lastDataMs);
      if (nowMs - this.#lastDataMs >= silentMs) this.destroy();
      else if (type !== 'watch' && unansweredMs >= suspectMs) this.close();
    };
    const onAbort = (): void => giveUp(abortError(signal?.reason, type));
    const deadline = this.#clock.after(deadlineMs, () =>
      giveUp(new ApiError('Timeout', `no response from ${this.#host} in ${deadlineMs} ms`)),
    );
    signal?.addEventListener('abort', onAbort);
    this.#calls++;
    if (this.#streams++ === 0) this.#socket.ref();
    if (type === 'page') this.#pages++;
    stream.on('response', () => {
      this.#lastDataMs = this.#clock.monotonicMs();
      if (type === 'watch') deadline.cancel();
    });
    return stream.on('close', () => {
      if (type === 'page') this.#pages--;
      deadline.cancel();
      signal?.removeEventListener('abort', onAbort);
      if (--this.#streams > 0) return;
      // If every request failed, the connection may be dead.
      if (stream.errored) this.#socket.destroy();
      else this.#socket.unref();
    });
  }

  /** Returns whether a request that got no response should be sent again over HTTP/1.1. */
  #mayResend(stream: ClientHttp2Stream, type: CallType): boolean {
    if (stream.errored instanceof ApiError) return false;
    // The server has not processed such a stream (RFC 9113, 8.7). The streams that a GOAWAY excludes also get this code.
    if (stream.rstCode === constants.NGHTTP2_REFUSED_STREAM) return true;
    if (type === 'write') return false;
    // As on a keep-alive connection, a read gets a second attempt, because the server may only have restarted.
    return type === 'read' ? !this.#isClosedByClient : this.isRefused;
  }

  async *#chunksOf(stream: ClientHttp2Stream): AsyncGenerator<Buffer> {
    try {
      for await (const chunk of stream) {
        this.#lastDataMs = this.#clock.monotonicMs();
        yield chunk as Buffer;
      }
      // Node.js reports no error on a stream whose connection closes, so check for that here.
      if (stream.rstCode || this.#failure) throw new Error('the connection was closed');
    } catch (error) {
      throw this.#explain(error, 'watch');
    }
  }

  #explain(error: unknown, type: CallType): ApiError {
    if (error instanceof ApiError) return error;
    const cause = this.#failure ?? error;
    if (type === 'write') {
      const lost = `the connection to ${this.#host} was lost before the response arrived (${messageOf(cause)})`;
      return new ResponseLost('Timeout', `${lost}; the request may have taken effect`, {}, cause);
    }
    return new ApiError('ServiceUnavailable', `cannot reach ${this.#host}: ${messageOf(cause)}`, {}, cause);
  }
}

function headOf(stream: ClientHttp2Stream): Promise<TransportHead> {
  return new Promise((resolve, reject) => {
    stream.once('response', (headers) => resolve({ status: headers[':status'] ?? 0, headers }));
    stream.on('error', reject).once('close', () => reject(new Error('the connection was closed')));
  });
}

function abortError(reason: unknown, type: CallType): ApiError {
  if (!(reason instanceof ServerUnresponsive)) return new ApiError('Timeout', 'the request was canceled');
  return type === 'write'
    ? new ResponseLost('Timeout', `${reason.message}; the request may have taken effect`)
    : new ApiError('ServiceUnavailable', reason.message);
}
