/**
 * Manages the connections to etcd members and sends calls over them.
 *
 * The etcd3 package is used only for RPC, with its retries and its circuit breaker disabled. Measurements
 * showed that its retries apply writes twice, and that its circuit breaker makes unrelated calls fail.
 *
 * All calls go to one member until that member fails, and then to the next. A write is retried only if it
 * provably never left this process. A read is also retried after a broken connection.
 */
import { type CallOptions, status as grpcStatus, InterceptingCall, type Interceptor } from '@grpc/grpc-js';
import { Etcd3 } from 'etcd3';
import type { Clock } from '../../lib/clock.ts';
import { InFlightLimit } from '../../lib/in-flight-limit.ts';
import { ApiError } from '../meta/api-error.ts';
import { LivenessMonitor } from '../meta/streams/liveness-monitor.ts';
import { clientOptions, type EtcdTls } from './etcd-client-options.ts';
import { type CallRecord, etcdError, isConnectionError } from './etcd-errors.ts';
import { storeClosed } from './store-errors.ts';

export interface EndpointOptions {
  /** The `host:port` of each etcd member. */
  endpoints: readonly string[];
  tls?: EtcdTls | undefined;
  clock: Clock;
  /** The timeout of a unary gRPC call, in milliseconds. Defaults to 2000. */
  deadlineMs?: number;
  /** Returns the likely cause or remedy to add to the error when etcd does not respond. */
  explainOutage?: () => string | undefined;
}

/** The subset of a gRPC stream that the liveness check needs. */
interface MonitoredStream {
  on(event: 'data' | 'status', listener: () => void): unknown;
  cancel(): void;
}

interface Member {
  client: Etcd3;
  liveness: LivenessMonitor;
  streams: Set<MonitoredStream>;
  /**
   * The placeholder peer address that gRPC reports for a call to this etcd member while the call has no
   * connection. If a call reports this address, the call was never sent.
   */
  target: string;
}

const defaultDeadlineMs = 2000;
/**
 * If an etcd member sends nothing on its streams for this long, the client checks that the member is alive
 * with a status request. gRPC keepalive pings would detect a dead member too slowly, because they are sent
 * only every 10 seconds.
 */
const quietMs = 1000;
/**
 * The maximum number of concurrent calls to etcd. In measurements, the etcd3 client library reached its peak
 * throughput at about 64 concurrent calls. More calls only add latency.
 */
const maxInFlight = 128;

export class EtcdEndpoints {
  readonly endpoints: readonly string[];
  readonly #options: EndpointOptions;
  readonly #members: readonly Member[];
  readonly #clock: Clock;
  /** The timeout for a non-streaming gRPC call to etcd. */
  readonly deadlineMs: number;
  readonly #inFlight = new InFlightLimit(maxInFlight);
  readonly #memberOf = new WeakMap<MonitoredStream, Member>();
  #current = 0;
  #closed = false;

  constructor(options: EndpointOptions) {
    const { endpoints, tls, clock, deadlineMs = defaultDeadlineMs } = options;
    this.endpoints = endpoints;
    this.#options = options;
    this.#clock = clock;
    this.deadlineMs = deadlineMs;
    this.#members = endpoints.map((endpoint) => this.#member(endpoint, tls));
  }

  read<T>(call: (client: Etcd3, options: CallOptions) => Promise<T>): Promise<T> {
    return this.#attempt(call, false);
  }

  write<T>(call: (client: Etcd3, options: CallOptions) => Promise<T>): Promise<T> {
    return this.#attempt(call, true);
  }

  /**
   * Runs `use` with a temporary connection to the single etcd member at `endpoint`, and then closes that
   * connection.
   */
  at<T>(endpoint: string, use: (member: EtcdEndpoints) => Promise<T>): Promise<T> {
    const member = new EtcdEndpoints({ ...this.#options, endpoints: [endpoint] });
    return use(member).finally(() => member.close());
  }

  /**
   * Opens a gRPC stream to the current etcd member. If that member loses its leader, the stream fails with
   * UNAVAILABLE instead of stalling.
   */
  openStream<T>(open: (client: Etcd3, options: CallOptions) => Promise<T>): Promise<T> {
    this.#assertOpen();
    return open(this.#members[this.#current]!.client, { interceptors: [requireLeader] });
  }

  /**
   * Opens a long-lived gRPC stream, as `openStream` does. In addition, cancels the stream if the etcd member
   * that serves it stops responding.
   */
  async follow<T extends MonitoredStream>(
    open: (client: Etcd3, options: CallOptions) => Promise<T>,
  ): Promise<T> {
    const member = this.#members[this.#current]!;
    const { streams, liveness } = member;
    const stream = await this.openStream(open);
    this.#memberOf.set(stream, member);
    // Skip the liveness check if there is no other member to fail over to. gRPC's keepalive timeout is then
    // sufficient.
    if (this.#members.length === 1) return stream;
    streams.add(stream);
    liveness.begin();
    stream.on('data', () => liveness.recordContact());
    // Stop tracking the stream when it emits `status`, which is the last event that gRPC emits on any stream.
    stream.on('status', () => {
      if (streams.delete(stream)) liveness.end();
    });
    return stream;
  }

  /**
   * Makes the next call use a different etcd member than the one that serves this stream. Has no effect if
   * there is only one member.
   */
  leave(stream: MonitoredStream): void {
    if (this.#members[this.#current] === this.#memberOf.get(stream)) this.#failOver();
  }

  #failOver(): void {
    this.#current = (this.#current + 1) % this.#members.length;
  }

  #member(endpoint: string, tls: EtcdTls | undefined): Member {
    const client = new Etcd3(clientOptions(endpoint, tls));
    const streams = new Set<MonitoredStream>();
    const liveness = new LivenessMonitor({
      clock: this.#clock,
      // Set the gRPC deadline later than the probe timeout. That way the liveness monitor, rather than gRPC,
      // decides when the probe has failed.
      probe: () => client.maintenance.status({ deadline: this.deadline() + this.deadlineMs }),
      timeoutMs: this.deadlineMs,
      quietMs: () => quietMs,
      onUnresponsive: () => {
        for (const stream of [...streams]) stream.cancel();
      },
    });
    return { client, liveness, streams, target: `dns:${endpoint}` };
  }

  /** Returns the deadline for a call that starts now, in Unix milliseconds. */
  deadline(): number {
    return this.#clock.now() + this.deadlineMs;
  }

  close(): void {
    this.#closed = true;
    for (const { client } of this.#members) client.close();
  }

  /**
   * Sends a call to etcd. If too many calls are in flight, the call first waits in a local queue. A call that
   * times out in this queue was never sent, so it certainly had no effect. If calls waited in gRPC's own
   * queue instead, a timeout would leave it unknown whether a write was applied.
   */
  #attempt<T>(call: (client: Etcd3, options: CallOptions) => Promise<T>, mutates: boolean): Promise<T> {
    const arrivedAtMs = this.#clock.monotonicMs();
    return this.#inFlight.run(async () => {
      if (this.#clock.monotonicMs() - arrivedAtMs <= this.deadlineMs) return this.#send(call, mutates);
      throw new ApiError('ServiceUnavailable', 'etcd is overloaded: the request was not sent');
    });
  }

  async #send<T>(call: (client: Etcd3, options: CallOptions) => Promise<T>, mutates: boolean): Promise<T> {
    const deadline = this.deadline();
    // Try each etcd member once, plus one extra attempt. Another failing call may have reset the connection
    // to a healthy member, which then needs a second try.
    for (let left = this.#members.length; ; left--) {
      this.#assertOpen();
      const at = this.#current;
      const { client, target } = this.#members[at]!;
      const record: CallRecord = { sent: false };
      try {
        return await call(client, { deadline, interceptors: [recordInto(record, target)] });
      } catch (error) {
        if (isConnectionError(record) && at === this.#current) this.#failOver();
        const mayResend = !record.sent || (!mutates && isConnectionError(record));
        if (!mayResend || left === 0 || this.#clock.now() >= deadline) {
          throw this.#explained(etcdError(error, record, mutates), record);
        }
      }
    }
  }

  #explained(error: ApiError, record: CallRecord): ApiError {
    // Count UNKNOWN as an outage too: an etcd member without a leader reports its own timeout with that code.
    const isOutage = isConnectionError(record) || record.code === grpcStatus.UNKNOWN;
    const explanation = isOutage && this.#options.explainOutage?.();
    return explanation ? new ApiError(error.reason, `${explanation} (${error.message})`, {}, error) : error;
  }

  #assertOpen(): void {
    if (this.#closed) throw storeClosed();
  }
}

function recordInto(record: CallRecord, target: string): Interceptor {
  return (options, nextCall) => {
    const call = nextCall(options);
    return new InterceptingCall(call, {
      start: (metadata, _listener, next) =>
        next(metadata, {
          onReceiveStatus: (status, nextStatus) => {
            record.code = status.code;
            record.sent = call.getPeer() !== target;
            nextStatus(status);
          },
        }),
    });
  };
}

const requireLeader: Interceptor = (options, nextCall) =>
  new InterceptingCall(nextCall(options), {
    start: (metadata, listener, next) => {
      metadata.set('hasleader', 'true');
      next(metadata, listener);
    },
  });
