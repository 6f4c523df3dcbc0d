/**
 * Compacts the store at a fixed interval. Compaction always retains the history of the last interval, and at
 * least the last `keepRevisions` revisions. A watcher that has fallen no further behind than that can resume
 * without relisting.
 */
import type { Clock } from '../../lib/clock.ts';
import type { Logger } from '../../lib/logger.ts';
import { Loop } from '../../lib/loop.ts';
import type { Revision, Store } from './store.ts';

export interface CompactionOptions {
  everySeconds: number;
  clock: Clock;
  logger: Logger;
}

export const defaultCompactEverySeconds = 300;
const keepRevisions = 1000;

/** Starts the compaction loop. The caller must stop it before closing the store. */
export function startCompaction(store: Store, { everySeconds, clock, logger }: CompactionOptions): Loop {
  let oneIntervalAgo: Revision = 0;
  return new Loop({
    name: 'store-compaction',
    intervalMs: everySeconds * 1000,
    clock,
    logger,
    step: async () => {
      const { revision, compactRevision } = await store.status();
      const target = Math.min(oneIntervalAgo, revision - keepRevisions);
      oneIntervalAgo = revision;
      if (target > compactRevision) await store.compact(target);
    },
  }).start();
}
