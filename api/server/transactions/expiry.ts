/** Objects that go by themselves (events): leases of the store, shared by all objects of one minute. */

import type { Clock } from '../../../lib/clock.ts';
import { ApiError, hasReason } from '../../meta/api-error.ts';
import type { Store } from '../../store/store.ts';
import type { WriteStore } from './transaction-batcher.ts';

const bucketMs = 60_000;
/** Objects that stay for long share a lease with more others. */
const bucketsPerLife = 1000;

interface Bucket {
  startMs: number;
  lease: Promise<number>;
}

export class Expiry {
  readonly #store: Store;
  readonly #clock: Clock;
  readonly #buckets = new Map<number, Bucket>();

  constructor(store: Store, clock: Clock) {
    this.#store = store;
    this.#clock = clock;
  }

  /** A lease that ends `ttlSeconds` from now, or up to a minute or a thousandth of that time later. */
  async lease(ttlSeconds: number): Promise<number> {
    const nowMs = this.#clock.monotonicMs();
    const lengthMs = Math.max(bucketMs, (ttlSeconds * 1000) / bucketsPerLife);
    let bucket = this.#buckets.get(ttlSeconds);
    if (!bucket || nowMs - bucket.startMs >= lengthMs) {
      bucket = { startMs: nowMs, lease: this.#store.grantLease(ttlSeconds + lengthMs / 1000) };
      this.#buckets.set(ttlSeconds, bucket);
    }
    try {
      return await bucket.lease;
    } catch (error) {
      if (this.#buckets.get(ttlSeconds) === bucket) this.#buckets.delete(ttlSeconds);
      throw error;
    }
  }

  /** `store`, for writers that use these leases: one that is gone, as after a restore, fails a write and is forgotten. */
  over(store: WriteStore): WriteStore {
    return {
      get: (key, options) => store.get(key, options),
      transact: async (transaction) => {
        try {
          return await store.transact(transaction);
        } catch (error) {
          if (!hasReason(error, 'NotFound')) throw error;
          this.#buckets.clear();
          throw new ApiError('ServiceUnavailable', 'the store has lost a lease; please try again', {}, error);
        }
      },
    };
  }
}
