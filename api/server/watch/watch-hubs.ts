/** Holds one WatchHub per watched kind, and runs the loop that sends bookmarks. */

import type { Clock } from '../../../lib/clock.ts';
import type { Logger } from '../../../lib/logger.ts';
import { Loop } from '../../../lib/loop.ts';
import type { AnyKind } from '../../kinds/define-kind.ts';
import { kindId } from '../objects/keys.ts';
import type { ServedKind } from '../objects/kind-table.ts';
import type { WatchCache } from './watch-cache.ts';
import { WatchHub } from './watch-hub.ts';

const bookmarkIntervalMs = 10_000;

/**
 * Returns the key that identifies a kind's WatchHub, which sends events to the kind's watchers. Each API
 * version has its own hub, because each version serializes events differently. For the same reason, a kind
 * that is derived from another kind (Pod from Task) has its own hub.
 */
function hubId({ group, plural, version }: AnyKind): string {
  return `${kindId({ group, plural })}/${version}`;
}

export class WatchHubs {
  readonly #cache: WatchCache;
  readonly #clock: Clock;
  readonly #hubs = new Map<string, WatchHub>();
  readonly #bookmarks: Loop;

  constructor({ cache, clock, logger }: { cache: WatchCache; clock: Clock; logger: Logger }) {
    this.#cache = cache;
    this.#clock = clock;
    this.#bookmarks = new Loop({
      name: 'watch-bookmarks',
      step: async () => {
        for (const hub of this.#hubs.values()) await hub.bookmark(cache);
      },
      intervalMs: bookmarkIntervalMs,
      clock,
      logger,
    });
  }

  start(): void {
    this.#bookmarks.start();
  }

  of(served: ServedKind): WatchHub {
    const id = hubId(served.kind);
    let hub = this.#hubs.get(id);
    if (!hub) this.#hubs.set(id, (hub = new WatchHub(served, this.#cache.kind(served.kind), this.#clock)));
    return hub;
  }

  /** How many watches of each kind are open. */
  *counts(): Generator<[kind: AnyKind, watchers: number]> {
    for (const hub of this.#hubs.values()) yield [hub.kind, hub.watchers];
  }

  /** Closes all watches on a kind, after that kind was removed or redefined. */
  end(kind: AnyKind): void {
    const id = hubId(kind);
    this.#hubs.get(id)?.close();
    this.#hubs.delete(id);
  }

  /** Closes all watches gracefully and stops sending bookmarks. */
  async close(): Promise<void> {
    for (const hub of this.#hubs.values()) hub.close();
    await this.#bookmarks.stop();
  }
}
