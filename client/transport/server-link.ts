/**
 * Tracks the in-flight requests to one of the cluster's API servers. If the server sends nothing while
 * requests are pending, the client probes the server's /livez endpoint. The probe detects a frozen or
 * disconnected server. Without it, requests would hang until they time out, and watches would hang forever.
 */

import { LivenessMonitor } from '../../api/meta/streams/liveness-monitor.ts';
import { type Clock, systemClock } from '../../lib/clock.ts';
import { aborted, LinkedAbort } from '../../lib/linked-abort.ts';
import { ServerUnresponsive } from './https-exchange.ts';
import { HttpsTransport, type HttpsTransportOptions } from './https-transport.ts';
import type { ProbeTimeout } from './probe-timeout.ts';
import type { Transport, TransportAnswer, TransportRequest, TransportStream } from './transport.ts';

const quietMs = 1_000;
/**
 * How long an API server may stay silent before the client checks its health, if only streams such as watches
 * are open. Silence is normal on a stream, so this is longer than the 1 s that applies while a request awaits
 * its response.
 *
 * The delay is still short enough that a hung stream moves to another server within 5 s, including the time
 * for the health check.
 */
const quietStreamMs = 2_000;
/** The idle time before probing the only server. It exceeds the 10 s between bookmarks, which replace the probes. */
const onlyServerQuietMs = 12_000;
/** A server that has answered no request for this long may be one that the client has just failed over to. */
const inUseMs = 60_000;
/** Together with the 30 s of silence before the probe, this equals an informer's watch timeout of 45 s. */
const longestPatientProbeMs = 15_000;

export interface ServerLinkOptions extends HttpsTransportOptions {
  server: string;
  /**
   * Decides how long to wait for the API server to answer a health check (`GET /livez`). A client uses one
   * instance for all of its API servers. That lets the instance notice when every server is slow, and
   * lengthen the wait so that the client stops switching between servers.
   */
  probeTimeout: ProbeTimeout;
  /** Returns the period over which the agents of a large cluster spread their probes (design 0091). */
  spreadMs?: () => number;
  /** Creates the underlying transport. Defaults to HttpsTransport. */
  openTransport?: (options: HttpsTransportOptions) => Transport;
  /**
   * Called when the API server does not respond to a liveness probe. By the time of the call, all in-flight
   * requests have been aborted.
   */
  onUnresponsive: () => void;
}

export class ServerLink {
  readonly #transport: Transport;
  /** A separate transport for liveness probes, because all connections of the other one may be busy. */
  readonly #probeTransport: Transport;
  readonly #clock: Clock;
  readonly #probeTimeout: ProbeTimeout;
  readonly #liveness: LivenessMonitor;
  readonly #exchanges = new Set<LinkedAbort>();
  /**
   * The number of requests that are waiting for a response. A watch or other stream stops counting once it is
   * established. While this is above 0, the client checks the health of a silent server sooner.
   */
  #waiting = 0;
  #answeredMs = Number.NEGATIVE_INFINITY;

  constructor(options: ServerLinkOptions) {
    const { clock = systemClock, probeTimeout, openTransport = (each) => new HttpsTransport(each) } = options;
    this.#clock = clock;
    this.#probeTimeout = probeTimeout;
    this.#transport = openTransport(options);
    this.#probeTransport = openTransport({ ...options, maxConnections: 1 });
    const spreadMs = (): number => options.spreadMs?.() ?? 0;
    const patienceMs = (): number => this.#patienceMs(spreadMs());
    const streamMs = (): number => (probeTimeout.hasOneServer ? onlyServerQuietMs : quietStreamMs);
    this.#liveness = new LivenessMonitor({
      clock,
      // In a large cluster, skip the probe during the first request to a server. It would only queue behind it.
      probe: (signal) =>
        spreadMs() > 0 && this.#isConnecting()
          ? aborted(signal)
          : this.#timed(this.#probeTransport.request({ method: 'GET', path: '/livez', headers: {}, signal })),
      timeoutMs: () => Math.max(probeTimeout.nextMs(), Math.min(patienceMs(), longestPatientProbeMs)),
      quietMs: () => Math.max(this.#waiting === 0 ? streamMs() : quietMs, patienceMs()),
      onUnresponsive: () => {
        probeTimeout.missed();
        this.#answeredMs = Number.NEGATIVE_INFINITY;
        const silent = new ServerUnresponsive(`${new URL(options.server).host} is not responding`);
        for (const exchange of this.#exchanges) exchange.abort(silent);
        options.onUnresponsive();
      },
    });
  }

  async request(request: TransportRequest): Promise<TransportAnswer> {
    const exchange = this.#begin(request);
    try {
      return await this.#answered(this.#transport.request({ ...request, signal: exchange.signal }));
    } finally {
      this.#end(exchange);
    }
  }

  async stream(request: TransportRequest): Promise<TransportStream> {
    const exchange = this.#begin(request);
    try {
      const answer = await this.#answered(this.#transport.stream({ ...request, signal: exchange.signal }));
      return { ...answer, chunks: this.#follow(answer.chunks, exchange) };
    } catch (error) {
      this.#end(exchange);
      throw error;
    }
  }

  close(): void {
    this.#transport.close();
    this.#probeTransport.close();
  }

  /** Returns how long an agent of a large cluster waits before a probe, and then for the probe's response. */
  #patienceMs(spreadMs: number): number {
    if (this.#waiting === 0) return spreadMs;
    // Leave a frozen server before the node's lease expires. Wait longer for a new server, which is busy with the
    // handshakes of the other agents.
    return spreadMs / (this.#isConnecting() ? 2 : 10);
  }

  /** Returns whether a request waits for a server that the client has not used recently. */
  #isConnecting(): boolean {
    return this.#waiting > 0 && this.#clock.monotonicMs() - this.#answeredMs >= inUseMs;
  }

  async *#follow(chunks: AsyncIterable<Buffer>, exchange: LinkedAbort): AsyncGenerator<Buffer> {
    try {
      for await (const chunk of chunks) {
        this.#liveness.recordContact();
        yield chunk;
      }
    } finally {
      this.#end(exchange);
    }
  }

  #begin({ signal }: TransportRequest): LinkedAbort {
    const exchange = new LinkedAbort(signal);
    this.#exchanges.add(exchange);
    this.#liveness.begin();
    return exchange;
  }

  async #answered<T>(answer: Promise<T>): Promise<T> {
    this.#waiting++;
    try {
      const head = await this.#timed(answer);
      this.#liveness.recordContact();
      this.#answeredMs = this.#clock.monotonicMs();
      return head;
    } finally {
      this.#waiting--;
    }
  }

  async #timed<T>(answer: Promise<T>): Promise<T> {
    const startMs = this.#clock.monotonicMs();
    const head = await answer;
    this.#probeTimeout.responded(this.#clock.monotonicMs() - startMs);
    return head;
  }

  #end(exchange: LinkedAbort): void {
    exchange.release();
    if (this.#exchanges.delete(exchange)) this.#liveness.end();
  }
}
