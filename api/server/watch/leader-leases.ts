/** Tracks when the leaders of the controllers and the scheduler last renewed their Leases. */
import type { Clock } from '../../../lib/clock.ts';
import type { Lease } from '../../kinds/control-plane/lease.ts';
import { names, systemNamespace } from '../../kinds/names.ts';
import type { KindCache } from './kind-cache.ts';
import type { WatchCache } from './watch-cache.ts';

/** The key of each leader's Lease, by the name of the component in Kubernetes. */
export const leaderLeaseKeys = {
  'controller-manager': `${systemNamespace}/gantry-controllers`,
  scheduler: `${systemNamespace}/gantry-scheduler`,
};

export class LeaderLeases {
  readonly #leases: KindCache;
  readonly #clock: Clock;
  /** The monotonic time at which this server saw each Lease change. */
  readonly #seenMs = new Map<string, number>();

  constructor(cache: Pick<WatchCache, 'kind'>, clock: Clock) {
    const keys = Object.values(leaderLeaseKeys);
    this.#leases = cache.kind(names.Lease);
    this.#clock = clock;
    this.#leases.subscribe({
      onEvent: ({ type, object: { key } }) => {
        if (type === 'MODIFIED' && keys.includes(key)) this.#seenMs.set(key, clock.monotonicMs());
        else this.#seenMs.delete(key);
      },
      onReset: () => this.#seenMs.clear(),
    });
  }

  get(key: string): Lease | undefined {
    return this.#leases.get(key)?.parse<Lease>();
  }

  /**
   * Returns the time since the last renewal, or NaN if there was none. The leader's clock may be wrong, so its
   * timestamp counts only until this server has seen a renewal.
   */
  ageMs(key: string): number {
    const seenMs = this.#seenMs.get(key);
    return seenMs === undefined
      ? this.#clock.now() - Date.parse(this.get(key)?.spec.renewTime ?? '')
      : this.#clock.monotonicMs() - seenMs;
  }
}
