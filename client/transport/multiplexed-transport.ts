/**
 * The transport of Gantry's own components (design 0091). The lists and watches of their informers open one HTTP/2
 * connection. While it is open, their other requests use it too, and those of one event loop turn share a socket write.
 * Otherwise requests use HTTP/1.1, as do large bodies and all requests through a proxy.
 *
 * Invariant: a client that only renews a lease keeps an HTTP/1.1 connection of its own, which no list can delay.
 */
import type { OutgoingHttpHeaders } from 'node:http2';
import { ApiError } from '../../api/meta/api-error.ts';
import { type Clock, systemClock } from '../../lib/clock.ts';
import type { ClusterConfig } from '../access/cluster-config.ts';
import { Connector } from '../access/connector.ts';
import { type CallType, type Http2Call, Http2Connection, type TlsOptions } from './http2-connection.ts';
import { defaultDeadlineMs, HttpsTransport, type HttpsTransportOptions } from './https-transport.ts';
import type {
  Transport,
  TransportAnswer,
  TransportHead,
  TransportRequest,
  TransportStream,
} from './transport.ts';

/** How long the client uses only HTTP/1.1 after a server has refused HTTP/2. The server may be upgraded meanwhile. */
const refusalMs = 60_000;

/** The latest connection to each server. Clients with the same configuration send their probes over it. */
const latestConnections = new WeakMap<ClusterConfig, Map<string, Http2Connection>>();

/** A value for the `openTransport` option of `connect`. */
export function multiplexed(options: HttpsTransportOptions): Transport {
  return options.config.proxyUrl === undefined
    ? new MultiplexedTransport(options)
    : new HttpsTransport(options);
}

class MultiplexedTransport implements Transport {
  readonly #http1: HttpsTransport;
  readonly #connector: Connector;
  readonly #base: URL;
  readonly #deadlineMs: number;
  readonly #clock: Clock;
  /** Includes earlier connections whose watches are still open. */
  readonly #connections = new Set<Http2Connection>();
  readonly #latest: Map<string, Http2Connection>;
  #current: Http2Connection | undefined;
  #refusedUntilMs = Number.NEGATIVE_INFINITY;

  constructor(options: HttpsTransportOptions) {
    const { config, server = config.server, deadlineMs = defaultDeadlineMs, clock = systemClock } = options;
    this.#http1 = new HttpsTransport(options);
    this.#connector = new Connector(config, clock);
    this.#base = new URL(server);
    this.#deadlineMs = deadlineMs;
    this.#clock = clock;
    this.#latest = latestConnections.get(config) ?? new Map();
    latestConnections.set(config, this.#latest);
  }

  request(request: TransportRequest): Promise<TransportAnswer> {
    if (request.path === '/livez') return this.#probe(request);
    const isRead = request.method === 'GET' || request.method === 'HEAD';
    if (isRead && /[?&]limit=/.test(request.path)) return this.#buffered(request, 'page');
    return this.#current?.isUsable
      ? this.#buffered(request, isRead ? 'read' : 'write')
      : this.#http1.request(request);
  }

  async stream(request: TransportRequest): Promise<TransportStream> {
    const isWatch = request.method === 'GET' && /[?&]watch=true/.test(request.path);
    const response = isWatch && (await this.#send(request, 'watch', (over, call) => over.stream(call)));
    return response || this.#http1.stream(request);
  }

  close(): void {
    this.#http1.close();
    for (const connection of this.#connections) connection.destroy();
  }

  /** Probes /livez, on an open connection if possible. A TLS handshake would add to the load of a slow server. */
  #probe(request: TransportRequest): Promise<TransportAnswer> {
    const connection = this.#latest.get(this.#base.href);
    if (!connection?.isUsable || connection.isBusy) return this.#http1.request(request);
    // A broken connection does not prove that the server is down, so probe again over HTTP/1.1.
    return this.#buffered(request, 'probe').catch(() => this.#http1.request(request));
  }

  async #buffered(request: TransportRequest, type: CallType): Promise<TransportAnswer> {
    return (
      (await this.#send(request, type, (over, call) => over.request(call))) ?? this.#http1.request(request)
    );
  }

  /** Resolves to undefined if the request must use HTTP/1.1. */
  async #send<Response extends TransportHead>(
    request: TransportRequest,
    type: CallType,
    send: (over: Http2Connection, call: Http2Call) => Promise<Response | undefined>,
  ): Promise<Response | undefined> {
    if (this.#clock.monotonicMs() < this.#refusedUntilMs) return undefined;
    const { agent: _, headers: identity, ...tls } = await this.#connector.options();
    const { method, body, signal, deadlineMs = this.#deadlineMs } = request;
    if (signal?.aborted) throw new ApiError('Timeout', 'the request was canceled');
    const path = this.#base.pathname.replace(/\/$/, '') + request.path;
    const headers: OutgoingHttpHeaders = {
      ':method': method,
      ':path': path,
      ...request.headers,
      ...identity,
    };
    const bodyBytes = Buffer.byteLength(body ?? '');
    if (body !== undefined) headers['content-length'] = bodyBytes;
    const connection = this.#connectionFor(type, tls, bodyBytes);
    if (!connection?.isUsable) return undefined;
    const response = await send(connection, { headers, body, signal, deadlineMs, type });
    if (!response && connection.isRefused) this.#refusedUntilMs = this.#clock.monotonicMs() + refusalMs;
    if (response?.status === 401) this.#connector.refused();
    return response;
  }

  #connectionFor(type: CallType, tls: TlsOptions, bodyBytes: number): Http2Connection | undefined {
    if (type === 'probe') return this.#latest.get(this.#base.href);
    // A renewed certificate has another TLS context, and needs another connection.
    const current = this.#current?.secureContext === tls.secureContext ? this.#current : undefined;
    if (type === 'read' || type === 'write') return current?.accepts(bodyBytes) ? current : undefined;
    return current?.isUsable ? current : this.#connect(tls);
  }

  #connect(tls: TlsOptions): Http2Connection {
    this.#current?.close();
    const connection = new Http2Connection(this.#base, tls, this.#clock);
    this.#connections.add(connection);
    connection.onClose(() => this.#connections.delete(connection));
    this.#current = connection;
    this.#latest.set(this.#base.href, connection);
    return connection;
  }
}
