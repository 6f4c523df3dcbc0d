/**
 * The transport of Gantry's own components. The lists and watches of their informers share one HTTP/2 connection,
 * instead of needing a TLS handshake each (design 0091). Other requests use HTTP/1.1, and so do all requests
 * through a proxy or to a server of an earlier release.
 */
import { ApiError } from '../../api/meta/api-error.ts';
import { type Clock, systemClock } from '../../lib/clock.ts';
import { readAll } from '../../lib/read-all.ts';
import type { ClusterConfig } from '../access/cluster-config.ts';
import { Connector } from '../access/connector.ts';
import { Http2Connection, type ReadType, type TlsOptions } from './http2-connection.ts';
import { defaultDeadlineMs, HttpsTransport, type HttpsTransportOptions } from './https-transport.ts';
import type { Transport, TransportAnswer, TransportRequest, TransportStream } from './transport.ts';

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
    const isPage = request.method === 'GET' && /[?&]limit=/.test(request.path);
    return isPage ? this.#buffered(request, 'page') : this.#http1.request(request);
  }

  async stream(request: TransportRequest): Promise<TransportStream> {
    const isWatch = request.method === 'GET' && /[?&]watch=true/.test(request.path);
    return (isWatch && (await this.#get(request, 'watch'))) || this.#http1.stream(request);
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

  async #buffered(request: TransportRequest, type: ReadType): Promise<TransportAnswer> {
    const response = await this.#get(request, type);
    if (!response) return this.#http1.request(request);
    return { status: response.status, headers: response.headers, body: await readAll(response.chunks) };
  }

  /** Resolves to undefined if the request must use HTTP/1.1. */
  async #get(request: TransportRequest, type: ReadType): Promise<TransportStream | undefined> {
    if (this.#clock.monotonicMs() < this.#refusedUntilMs) return undefined;
    const { agent: _, headers: identity, ...tls } = await this.#connector.options();
    const { signal, deadlineMs = this.#deadlineMs } = request;
    if (signal?.aborted) throw new ApiError('Timeout', 'the request was canceled');
    const path = this.#base.pathname.replace(/\/$/, '') + request.path;
    const headers = { ...request.headers, ...identity };
    const connection = type === 'probe' ? this.#latest.get(this.#base.href) : this.#connection(tls);
    if (!connection?.isUsable) return undefined;
    const response = await connection.get({ path, headers, signal, deadlineMs, type });
    if (!response) this.#refusedUntilMs = this.#clock.monotonicMs() + refusalMs;
    if (response?.status === 401) this.#connector.refused();
    return response;
  }

  #connection(tls: TlsOptions): Http2Connection {
    // A renewed certificate has another TLS context, and needs another connection.
    if (this.#current?.isUsable && this.#current.secureContext === tls.secureContext) return this.#current;
    this.#current?.close();
    const connection = new Http2Connection(this.#base, tls, this.#clock);
    this.#connections.add(connection);
    connection.onClose(() => this.#connections.delete(connection));
    this.#current = connection;
    this.#latest.set(this.#base.href, connection);
    return connection;
  }
}
