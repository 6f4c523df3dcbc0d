/**
 * Limits how many requests are in flight, so that overload ends in status 429 and not in a crash. Each class of
 * request has a lane with its own capacity; access/request-limits.ts chooses the lane.
 *
 * Invariant: an owner gets another slot only while it holds fewer than are free (dynamic thresholds: Choudhury and
 * Hahne, 1998). One owner gets half of an empty lane, n greedy ones get 1/(n + 1) each, and as much stays free for
 * the next. The only exception is the first two slots of an owner, which may come from a reserve above the capacity.
 */
import { ApiError } from '../../meta/api-error.ts';
import type { Metrics } from '../metrics.ts';

/** How many requests all tenants together may have open. */
export interface Capacities {
  reads: number;
  writes: number;
  /** Watches, logs, proxied and aggregated requests. */
  longRunning: number;
  /** Upgraded connections, those of administrators included: the listener enforces this total. */
  streams: number;
}

export const defaultCapacities: Capacities = { reads: 400, writes: 200, longRunning: 10_000, streams: 1000 };

function laneCapacities({ reads, writes, longRunning, streams }: Capacities) {
  return {
    read: reads,
    write: writes,
    'long-running': longRunning,
    // With the reserve, tenants reach five sixths of the total. The rest is for administrators.
    stream: Math.ceil((streams * 2) / 3),
    dashboard: 2000,
    'admin-read': 400,
    'admin-write': 200,
    'component-read': 400,
    'component-write': 200,
    event: 200,
    system: 400,
  };
}

export type Lane = keyof ReturnType<typeof laneCapacities>;

/** Their requests mostly wait, so the gauge of requests in flight leaves them out, as in Kubernetes. */
const waitingLanes: readonly string[] = ['long-running', 'stream', 'dashboard'] satisfies Lane[];

const guaranteedSlots = 2;
/** As a fraction of the capacity. */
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

  hasRoom(lane: Lane, owner: string): boolean {
    const use = this.#lanes[lane];
    // Heartbeats and elections have no shares: one process may renew the leases of many nodes.
    if (lane === 'system') return use.free > 0;
    const held = use.of(owner);
    return held < use.free || (held < guaranteedSlots && use.free > -Math.floor(use.capacity * reserve));
  }

  /**
   * Takes a slot and returns the function that releases it, to be called once. `owner` appears in the error:
   * `user "ann"`. Throws ApiError TooManyRequests when the lane is full or the owner has its share.
   */
  enter(lane: Lane, owner: string): () => void {
    const use = this.#lanes[lane];
    if (!this.hasRoom(lane, owner)) throw this.#refusal(lane, owner);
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

  /** Negative while the reserve is in use. */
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
