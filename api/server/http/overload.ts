/**
 * Limits the number of in-flight requests, so that overload results in status 429 instead of a crash.
 * Requests are divided into classes (`Lane`), such as reads and writes, and each class has its own limit.
 * access/request-limits.ts decides which class and which client a request belongs to.
 *
 * Invariant: a request is admitted only if its client holds fewer slots in the class than are still free
 * (dynamic thresholds: Choudhury and Hahne, 1998). For example, with a limit of 400, a single client can have
 * 200 requests in flight. With n busy clients, each gets 1/(n + 1) of the limit, and the same share stays
 * free for a new client. As an exception, a client's first two requests may use a reserve above the limit.
 */
import { ApiError } from '../../meta/api-error.ts';
import type { Metrics } from '../metrics.ts';

/** The maximum number of in-flight requests of each type, across all tenants. */
export interface Capacities {
  reads: number;
  writes: number;
  /**
   * The maximum number of concurrent long-running requests: watches, logs, proxied requests and requests to
   * aggregated API servers.
   */
  longRunning: number;
  /**
   * The maximum number of upgraded connections, such as exec and port-forward. The listener enforces this
   * limit for all users, including administrators.
   */
  streams: number;
}

export const defaultCapacities: Capacities = { reads: 400, writes: 200, longRunning: 10_000, streams: 1000 };

function laneCapacities({ reads, writes, longRunning, streams }: Capacities) {
  return {
    read: reads,
    write: writes,
    'long-running': longRunning,
    // The API server limits the total number of open streams. Ordinary users together may use two thirds of
    // that limit. Beyond that point, only a user with few open streams may open another, and only until five
    // sixths of the limit are in use. The rest stays available to administrators.
    stream: Math.ceil((streams * 2) / 3),
    dashboard: 2000,
    'admin-read': 400,
    'admin-write': 200,
    'component-read': 400,
    'component-write': 200,
    event: 200,
    system: 400,
    leader: 400,
  };
}

export type Lane = keyof ReturnType<typeof laneCapacities>;

/**
 * The classes of requests that spend most of their time waiting, such as watches. As in Kubernetes, these
 * requests are not counted in the metric for in-flight requests.
 */
const waitingLanes: readonly string[] = ['long-running', 'stream', 'dashboard'] satisfies Lane[];

const guaranteedSlots = 2;
/**
 * The fraction by which a class of requests may exceed its in-flight limit. This extra capacity is only for
 * clients that have fewer than `guaranteedSlots` requests in flight.
 */
const reserve = 0.25;
const retryAfterSeconds = 1;

export class InFlightLimits {
  readonly #lanes: Record<Lane, LaneUse>;
  readonly #metrics: Metrics;

  constructor(metrics: Metrics, capacities: Capacities = defaultCapacities) {
    this.#metrics = metrics;
    const lanes = Object.entries(laneCapacities(capacities)).map(
      ([lane, capacity]) => [lane, new LaneUse(capacity)] as const,
    );
    this.#lanes = Object.fromEntries(lanes) as Record<Lane, LaneUse>;
    const working = lanes.filter(([lane]) => !waitingLanes.includes(lane));
    metrics.observeInFlight(() => working.map(([lane, { total }]) => [lane, total]));
  }

  hasCapacity(lane: Lane, owner: string): boolean {
    const use = this.#lanes[lane];
    // Heartbeats and leader elections have no per-client limit, because one process may renew the leases of
    // many nodes.
    if (lane === 'system' || lane === 'leader') return use.free > 0;
    const held = use.of(owner);
    return held < use.free || (held < guaranteedSlots && use.free > -Math.floor(use.capacity * reserve));
  }

  /**
   * Counts a request as in flight. Returns a function that must be called exactly once, when the request
   * ends. `owner` names the client in the error, for example `user "ann"`. Throws ApiError TooManyRequests if
   * the request class is at its limit, or if the client has reached its own limit within that class.
   */
  enter(lane: Lane, owner: string): () => void {
    const use = this.#lanes[lane];
    if (!this.hasCapacity(lane, owner)) throw this.#refusal(lane, owner);
    use.add(owner);
    return () => use.remove(owner);
  }

  #refusal(lane: Lane, owner: string): ApiError {
    const use = this.#lanes[lane];
    const isFull = use.free <= 0;
    this.#metrics.rejected(lane, isFull ? 'full' : 'share');
    const count = isFull ? `${use.total} in total` : `${use.of(owner)} from ${owner}`;
    const message = `too many ${lane} requests in flight (${count}), please try again later`;
    return new ApiError('TooManyRequests', message, { retryAfterSeconds });
  }
}

class LaneUse {
  readonly capacity: number;
  total = 0;
  readonly #byOwner = new Map<string, number>();

  constructor(capacity: number) {
    this.capacity = capacity;
  }

  /**
   * The number of additional requests that fit within the concurrency limit. The number can be negative,
   * because a client that has few requests in flight is admitted even when the limit is reached.
   */
  get free(): number {
    return this.capacity - this.total;
  }

  of(owner: string): number {
    return this.#byOwner.get(owner) ?? 0;
  }

  add(owner: string): void {
    this.total++;
    this.#byOwner.set(owner, this.of(owner) + 1);
  }

  remove(owner: string): void {
    this.total--;
    const left = this.of(owner) - 1;
    if (left > 0) this.#byOwner.set(owner, left);
    else this.#byOwner.delete(owner);
  }
}
