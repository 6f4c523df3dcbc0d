/** The memory store and a real etcd, for running the same test on both with `it.each`. */

import { openMemoryStore } from '../../api/store/memory-store.ts';
import { openStore } from '../../api/store/open-store.ts';
import type { Store } from '../../api/store/store.ts';
import { systemClock } from '../../lib/clock.ts';
import { silentLogger } from '../../lib/logger.ts';
import { TestEtcd } from './etcd.ts';

export interface OpenedStore {
  store: Store;
  stop: () => Promise<void>;
}

export const stores: [name: string, open: () => Promise<OpenedStore>][] = [
  ['the memory store', async () => ({ store: openMemoryStore(), stop: async () => {} })],
  [
    'etcd',
    async () => {
      const etcd = await TestEtcd.start();
      const store = await openStore(`etcd://${etcd.endpoint}`, { clock: systemClock, logger: silentLogger });
      return { store, stop: () => etcd.stop() };
    },
  ],
];
