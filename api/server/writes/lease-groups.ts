/**
 * Lets the Lease renewals of a large cluster's nodes start together, so that they share one commit of the store and one
 * delivery to each watcher (design 0092).
 *
 * Invariant: each renewal still passes admission, and is durable before its response. The wait cannot break R4, because
 * an agent counts its deadline from the time at which it sent the renewal.
 */
import type { Clock } from '../../../lib/clock.ts';
import { names } from '../../kinds/names.ts';
import { smallClusterNodes } from '../../kinds/nodes/agent-spread.ts';
import { kindId } from '../objects/keys.ts';
import { nodeNameOf, type User } from '../user.ts';
import type { WatchCache } from '../watch/watch-cache.ts';

const gatherMs = 200;
/** A waiting renewal counts against the nodes' limit of 400 concurrent requests. */
const maxGroupSize = 100;

export class LeaseGroups {
  readonly #cache: WatchCache;
  readonly #clock: Clock;
  readonly #waiting: (() => void)[] = [];
  #timer: ReturnType<Clock['after']> | undefined;

  constructor(cache: WatchCache, clock: Clock) {
    this.#cache = cache;
    this.#clock = clock;
  }

  /** Resolves when the update may start. Returns undefined for an update that need not wait. */
  join(kind: Parameters<typeof kindId>[0], user: User): Promise<void> | undefined {
    if (nodeNameOf(user) === undefined || kindId(kind) !== kindId(names.Lease)) return undefined;
    if (this.#cache.kind(names.Node).size <= smallClusterNodes) return undefined;
    return new Promise((resolve) => {
      const size = this.#waiting.push(resolve);
      if (size === 1) this.#timer = this.#clock.after(gatherMs, () => this.#release());
      else if (size === maxGroupSize) this.#release();
    });
  }

  #release(): void {
    this.#timer?.cancel();
    for (const resolve of this.#waiting.splice(0)) resolve();
  }
}
