/**
 * Provides store leases for objects with a TTL, such as Events. Objects created within the same minute share
 * a lease.
 */

import type { Clock } from '../../../lib/clock.ts';
import { ApiError, hasReason } from '../../meta/api-error.ts';
import type { Store } from '../../store/store.ts';
import type { WriteStore } from './transaction-batcher.ts';

const bucketMs = 60_000;
/**
 * Objects with the same TTL share one store lease if they are created in the same time window. The window's
 * length is the TTL divided by this constant, but at least one minute.
 */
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

  /**
   * Returns a store lease that lasts at least `ttlSeconds` from now. Leases are shared between objects, so it
   * may last longer. The extra time is at most one minute or a thousandth of the TTL, whichever is greater.
   */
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

  /**
   * Wraps `store` so that a write can be retried successfully after failing on a missing lease.
   *
   * The store expires an object with a TTL, such as an Event, by attaching it to a lease (as in etcd). This
   * class caches lease IDs, but a cached lease may no longer exist, for example after the store is restored
   * from a backup. When a write fails for that reason, the wrapper clears the cache and throws
   * ServiceUnavailable. The client's retry then gets a new lease.
   */
  over(store: WriteStore): WriteStore {
    return {
      get: (key, options) => store.get(key, options),
      transact: async (transaction) => {
        try {
          return await store.transact(transaction);
        } catch (error) {
          if (!hasReason(error, 'NotFound')) throw error;
          this.#buckets.clear();
          throw new ApiError(
            'ServiceUnavailable',
            'cannot write the object, because the storage lease that implements its time to live (TTL) no longer exists; try again, which creates a new lease',
            {},
            error,
          );
        }
      },
    };
  }
}
