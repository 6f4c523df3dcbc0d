/**
 * A rate limiter with one token bucket per source: it allows a burst, and then one token per refill interval.
 * Memory use is bounded.
 */
import type { Clock } from './clock.ts';
import { RecentMap } from './recent-map.ts';

interface Bucket {
  tokens: number;
  atMs: number;
}

const maxBuckets = 4096;

export class TokenBuckets {
  readonly #clock: Clock;
  readonly #burst: number;
  readonly #refillMs: number;
  readonly #buckets = new RecentMap<string, Bucket>(maxBuckets);

  constructor({ clock, burst, refillMs }: { clock: Clock; burst: number; refillMs: number }) {
    this.#clock = clock;
    this.#burst = burst;
    this.#refillMs = refillMs;
  }

  /** Takes a token from the source's bucket. Returns false if the bucket is empty. */
  take(source: string, count = 1): boolean {
    const nowMs = this.#clock.monotonicMs();
    const { tokens, atMs } = this.#buckets.get(source) ?? { tokens: this.#burst, atMs: nowMs };
    const available = Math.min(this.#burst, tokens + (nowMs - atMs) / this.#refillMs);
    const taken = available >= count;
    this.#buckets.set(source, { tokens: taken ? available - count : available, atMs: nowMs });
    return taken;
  }
}
