/**
 * A transport over node:https with keep-alive connections. It avoids `fetch`, which slows process startup.
 *
 * Invariant: a mutating request is sent at most once. A read is retried once if its keep-alive connection
 * turns out to be closed.
 */
import type { IncomingMessage } from 'node:http';
import { request as httpsRequest } from 'node:https';
import { ApiError } from '../../api/meta/api-error.ts';
import { type Clock, systemClock } from '../../lib/clock.ts';
import { bareHost } from '../../lib/ip-address.ts';
import type { ClusterConfig } from '../access/cluster-config.ts';
import { Connector } from '../access/connector.ts';
import { DeadConnection, HttpsExchange } from './https-exchange.ts';
import type {
  Transport,
  TransportAnswer,
  TransportHead,
  TransportRequest,
  TransportStream,
} from './transport.ts';

export interface HttpsTransportOptions {
  config: ClusterConfig;
  /** The URL of the API server to use instead of `config.server`. */
  server?: string;
  /** The timeout for a response, or for the response headers of a stream. Defaults to 30 s. */
  deadlineMs?: number;
  /** The maximum number of concurrent connections. Further requests are queued. Defaults to 256. */
  maxConnections?: number;
  clock?: Clock;
}

export const defaultDeadlineMs = 30_000;

export class HttpsTransport implements Transport {
  readonly #connector: Connector;
  readonly #base: URL;
  readonly #deadlineMs: number;
  readonly #clock: Clock;

  constructor({
    config,
    server = config.server,
    deadlineMs = defaultDeadlineMs,
    maxConnections = 256,
    clock = systemClock,
  }: HttpsTransportOptions) {
    this.#base = serverUrl(server);
    const [maxSockets, maxFreeSockets] = [maxConnections, maxConnections];
    const pooling = { keepAlive: true, maxSockets, maxFreeSockets, scheduling: 'lifo' } as const;
    this.#connector = new Connector(config, clock, pooling);
    this.#deadlineMs = deadlineMs;
    this.#clock = clock;
  }

  async request(request: TransportRequest): Promise<TransportAnswer> {
    try {
      return await this.#requestOnce(request);
    } catch (error) {
      if (!(error instanceof DeadConnection)) throw error;
      return this.#requestOnce(request);
    }
  }

  async stream(request: TransportRequest): Promise<TransportStream> {
    const exchange = await this.#send(request);
    try {
      const incoming = await exchange.head;
      exchange.cancelDeadline();
      return { ...this.#headOf(incoming), chunks: chunksOf(incoming, exchange) };
    } catch (error) {
      exchange.release();
      throw exchange.explain(error);
    }
  }

  close(): void {
    this.#connector.close();
  }

  async #requestOnce(request: TransportRequest): Promise<TransportAnswer> {
    const exchange = await this.#send(request);
    try {
      const incoming = await exchange.head;
      return { ...this.#headOf(incoming), body: await bodyOf(incoming) };
    } catch (error) {
      throw exchange.explain(error);
    } finally {
      exchange.release();
    }
  }

  async #send(request: TransportRequest): Promise<HttpsExchange> {
    const { method, path, headers, body, signal, deadlineMs = this.#deadlineMs } = request;
    const { headers: identity, ...connection } = await this.#connector.options();
    if (signal?.aborted) throw new ApiError('Timeout', 'the request was canceled');
    const length = body === undefined ? {} : { 'content-length': Buffer.byteLength(body) };
    const outgoing = httpsRequest({
      ...connection,
      host: bareHost(this.#base.hostname),
      port: this.#base.port || 443,
      path: this.#base.pathname.replace(/\/$/, '') + path,
      method,
      headers: { ...headers, ...identity, ...length },
    });
    return new HttpsExchange(outgoing, { body, signal, deadlineMs, clock: this.#clock });
  }

  #headOf({ statusCode: status = 0, headers }: IncomingMessage): TransportHead {
    if (status === 401) this.#connector.refused();
    return { status, headers };
  }
}

function bodyOf(incoming: IncomingMessage): Promise<Buffer> {
  return new Promise((resolve, reject) => {
    const chunks: Buffer[] = [];
    incoming.on('data', (chunk: Buffer) => chunks.push(chunk));
    incoming.once('end', () => resolve(chunks.length === 1 ? chunks[0]! : Buffer.concat(chunks)));
    incoming.once('error', reject);
  });
}

/** Yields the response body with backpressure. Ending the iteration early closes the connection. */
async function* chunksOf(incoming: IncomingMessage, exchange: HttpsExchange): AsyncGenerator<Buffer> {
  try {
    for await (const chunk of incoming) yield chunk as Buffer;
  } catch (error) {
    throw exchange.explain(error);
  } finally {
    exchange.release();
    exchange.destroy();
  }
}

function serverUrl(server: string): URL {
  const url = URL.canParse(server) ? new URL(server) : undefined;
  if (url?.protocol !== 'https:') {
    throw new ApiError('BadRequest', `server must be an https URL, not ${JSON.stringify(server)}`);
  }
  return url;
}
