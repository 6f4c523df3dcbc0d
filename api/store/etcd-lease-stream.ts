/** Renews etcd leases over a single gRPC stream, which is opened on demand and reopened after a failure. */
import type { Etcd3, IDuplexStream, ILeaseKeepAliveRequest, ILeaseKeepAliveResponse } from 'etcd3';
import type { Clock } from '../../lib/clock.ts';
import { ApiError } from '../meta/api-error.ts';
import type { EtcdEndpoints } from './etcd-endpoints.ts';
import { storeClosed } from './store-errors.ts';

type Stream = IDuplexStream<ILeaseKeepAliveRequest, ILeaseKeepAliveResponse>;

interface Waiter {
  resolve(isAlive: boolean): void;
  reject(error: Error): void;
}

export class EtcdLeaseStream {
  readonly #endpoints: EtcdEndpoints;
  readonly #clock: Clock;
  #current: KeepAliveSession | undefined;
  #opening: Promise<KeepAliveSession> | undefined;

  constructor(endpoints: EtcdEndpoints, clock: Clock) {
    this.#endpoints = endpoints;
    this.#clock = clock;
  }

  /** Renews a lease. Returns false if it does not exist in etcd. */
  async keepAlive(leaseId: number): Promise<boolean> {
    const session = await this.#currentSession();
    const timer = this.#clock.after(this.#endpoints.deadlineMs, () => {
      session.end(new ApiError('Timeout', 'etcd did not respond to a lease keepalive'));
    });
    try {
      return await session.keepAlive(String(leaseId));
    } finally {
      timer.cancel();
    }
  }

  close(): void {
    this.#current?.end(storeClosed());
  }

  async #currentSession(): Promise<KeepAliveSession> {
    if (this.#current && !this.#current.ended) return this.#current;
    this.#opening ??= this.#open().finally(() => {
      this.#opening = undefined;
    });
    return this.#opening;
  }

  async #open(): Promise<KeepAliveSession> {
    if (this.#current) this.#endpoints.leave(this.#current.stream);
    const stream = await this.#endpoints.follow((client: Etcd3, options) =>
      client.leaseClient.leaseKeepAlive(options),
    );
    this.#current = new KeepAliveSession(stream);
    return this.#current;
  }
}

/** A keepalive stream and its pending requests. */
class KeepAliveSession {
  ended = false;
  readonly stream: Stream;
  /**
   * The pending keepalive requests of each lease, in the order in which they were sent. etcd responds in the
   * same order.
   */
  readonly #waiters = new Map<string, Waiter[]>();

  constructor(stream: Stream) {
    this.stream = stream;
    stream.on('data', ({ ID, TTL }) => this.#handleResponse(ID, Number(TTL) > 0));
    stream.on('error', (cause) => this.end(lost(cause)));
    stream.on('end', () => this.end(lost()));
  }

  keepAlive(id: string): Promise<boolean> {
    return new Promise((resolve, reject) => {
      if (this.ended) return reject(lost());
      this.#waiters.set(id, [...(this.#waiters.get(id) ?? []), { resolve, reject }]);
      this.stream.write({ ID: id });
    });
  }

  /** Cancels the stream and rejects all pending requests. */
  end(error: ApiError): void {
    if (this.ended) return;
    this.ended = true;
    this.stream.cancel();
    for (const waiter of [...this.#waiters.values()].flat()) waiter.reject(error);
  }

  #handleResponse(id: string, isAlive: boolean): void {
    const [first, ...rest] = this.#waiters.get(id) ?? [];
    if (rest.length > 0) this.#waiters.set(id, rest);
    else this.#waiters.delete(id);
    first?.resolve(isAlive);
  }
}

function lost(cause?: Error): ApiError {
  return new ApiError('ServiceUnavailable', 'the connection to etcd was lost', {}, cause);
}
