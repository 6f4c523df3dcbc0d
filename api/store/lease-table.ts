/**
 * The leases of the memory and embedded stores, with their deadlines and attached keys.
 *
 * TTLs use the monotonic clock. When a lease expires, the table reports this through a callback. The lease
 * can then no longer be renewed, but it stays in the table until the store has committed its revocation.
 */
import type { Clock, Timer } from '../../lib/clock.ts';
import type { Random } from '../../lib/random.ts';
import type { LeaseRecord } from './revision-log.ts';

interface Lease {
  ttlMs: number;
  deadlineMs: number;
  keys: Set<string>;
  /** The timer that expires the lease. Undefined once the lease has expired. */
  timer: Timer | undefined;
}

/**
 * Returns a lease ID that is a safe integer. IDs are random so that a client with a stale ID never hits
 * another client's lease.
 */
export function newLeaseId(random: Random): number {
  return 1 + Math.floor(random.next() * 2 ** 52);
}

export class LeaseTable {
  readonly #leases = new Map<number, Lease>();
  readonly #clock: Clock;
  readonly #onExpired: (id: number) => void;

  constructor(clock: Clock, onExpired: (id: number) => void) {
    this.#clock = clock;
    this.#onExpired = onExpired;
  }

  has(id: number): boolean {
    return this.#leases.has(id);
  }

  keysOf(id: number): readonly string[] {
    return [...(this.#leases.get(id)?.keys ?? [])];
  }

  add({ id, ttlSeconds }: LeaseRecord): void {
    const lease: Lease = { ttlMs: ttlSeconds * 1000, deadlineMs: 0, keys: new Set(), timer: undefined };
    this.#leases.set(id, lease);
    this.#arm(id, lease);
  }

  /** Renews a lease. Returns false if it does not exist or has expired. */
  keepAlive(id: number): boolean {
    const lease = this.#leases.get(id);
    if (lease?.timer === undefined) return false;
    lease.deadlineMs = this.#clock.monotonicMs() + lease.ttlMs;
    return true;
  }

  /** Resets the lease's remaining time to its full TTL, even if the lease has already expired. */
  rearm(id: number): void {
    const lease = this.#leases.get(id);
    if (lease) this.#arm(id, lease);
  }

  remove(id: number): void {
    this.#leases.get(id)?.timer?.cancel();
    this.#leases.delete(id);
  }

  attach(key: string, id: number): void {
    this.#leases.get(id)?.keys.add(key);
  }

  detach(key: string, id: number): void {
    this.#leases.get(id)?.keys.delete(key);
  }

  close(): void {
    for (const id of [...this.#leases.keys()]) this.remove(id);
  }

  #arm(id: number, lease: Lease): void {
    lease.timer?.cancel();
    lease.deadlineMs = this.#clock.monotonicMs() + lease.ttlMs;
    this.#wait(id, lease);
  }

  /**
   * Sets the timer that expires the lease. Renewing the lease moves its deadline but does not reset the
   * timer. When the timer fires, it therefore checks the deadline again.
   */
  #wait(id: number, lease: Lease): void {
    const leftMs = lease.deadlineMs - this.#clock.monotonicMs();
    lease.timer = this.#clock.after(leftMs, () => {
      if (lease.deadlineMs > this.#clock.monotonicMs()) return this.#wait(id, lease);
      lease.timer = undefined;
      this.#onExpired(id);
    });
  }
}
