/**
 * One HTTP/2 connection to an API server, which carries the lists and watches of a component (design 0091).
 *
 * Invariant: if a request is abandoned after the connection has gone silent, its retry uses another connection.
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
import { connectOptions } from '../../lib/outbound/connect-options.ts';
import type { ConnectOptions } from '../access/connector.ts';
import type { Headers } from '../access/credentials.ts';
import { ServerUnresponsive } from './https-exchange.ts';
import type { TransportHead, TransportStream } from './transport.ts';

export type TlsOptions = Omit<ConnectOptions, 'agent' | 'headers'>;

export type ReadType = 'watch' | 'page' | 'probe';

interface Read {
  path: string;
  headers: Headers;
  signal: AbortSignal | undefined;
  /** The timeout for the whole response, or for the headers of a watch. */
  deadlineMs: number;
  type: ReadType;
}

/** A connection without data for this long may be dead. Longer than the bookmark interval, shorter than timeouts. */
const silentMs = 25_000;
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
  #lastDataMs: number;

  constructor(server: URL, tls: TlsOptions, clock: Clock) {
    const host = server.hostname.replace(/^\[|\]$/g, '');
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
    });
    this.#session.on('error', (error) => (this.#failure ??= error));
    this.#session.once('remoteSettings', () => {
      this.#phase = 'open';
      if (this.isUsable) this.#session.setLocalWindowSize(windowBytes);
    });
  }

  get isUsable(): boolean {
    return !this.#session.closed && !this.#session.destroyed && !this.#socket.destroyed;
  }

  /** Whether a page of a list is being read, so that a small response could have to wait behind it. */
  get isBusy(): boolean {
    return this.#pages > 0;
  }

  /** Sends a GET request. Resolves to undefined if the request must use HTTP/1.1 instead. */
  async get({ path, headers, signal, deadlineMs, type }: Read): Promise<TransportStream | undefined> {
    const stream = this.#session.request({
      ...(headers as OutgoingHttpHeaders),
      [constants.HTTP2_HEADER_PATH]: path,
    });
    const onAbort = (): void => this.#giveUp(stream, abortError(signal?.reason));
    const deadline = this.#clock.after(deadlineMs, () =>
      this.#giveUp(stream, new ApiError('Timeout', `no response from ${this.#host} in ${deadlineMs} ms`)),
    );
    signal?.addEventListener('abort', onAbort, { once: true });
    if (this.#streams++ === 0) this.#socket.ref();
    if (type === 'page') this.#pages++;
    stream.once('close', () => {
      if (type === 'page') this.#pages--;
      deadline.cancel();
      signal?.removeEventListener('abort', onAbort);
      if (--this.#streams > 0) return;
      // If every request failed, the connection may be dead.
      if (stream.errored) this.#socket.destroy();
      else this.#socket.unref();
    });
    try {
      const head = await headOf(stream);
      if (type === 'watch') deadline.cancel();
      this.#lastDataMs = this.#clock.monotonicMs();
      return { ...head, chunks: this.#chunksOf(stream) };
    } catch (error) {
      if (!(error instanceof ApiError) && this.#isRefused) return undefined;
      throw this.#explain(error);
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

  get #isRefused(): boolean {
    if (this.#isClosedByClient) return false;
    // With an expired certificate, fall back to HTTP/1.1, whose transport reports the expiry date.
    return (
      this.#phase === 'negotiating' ||
      /NO_APPLICATION_PROTOCOL|CERT_HAS_EXPIRED/.test(this.#failure?.code ?? '')
    );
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
      throw this.#explain(error);
    }
  }

  #giveUp(stream: ClientHttp2Stream, why: ApiError): void {
    stream.destroy(why);
    if (this.#clock.monotonicMs() - this.#lastDataMs >= silentMs) this.destroy();
  }

  #explain(error: unknown): ApiError {
    if (error instanceof ApiError) return error;
    const cause = this.#failure ?? error;
    return new ApiError('ServiceUnavailable', `cannot reach ${this.#host}: ${messageOf(cause)}`, {}, cause);
  }
}

function headOf(stream: ClientHttp2Stream): Promise<TransportHead> {
  return new Promise((resolve, reject) => {
    stream.once('response', (headers) => resolve({ status: headers[':status'] ?? 0, headers }));
    stream.on('error', reject).once('close', () => reject(new Error('the connection was closed')));
  });
}

function abortError(reason: unknown): ApiError {
  return reason instanceof ServerUnresponsive
    ? new ApiError('ServiceUnavailable', reason.message)
    : new ApiError('Timeout', 'the request was canceled');
}
