/** Stores whose data can be copied and restored, as in disaster recovery. Intended for `it.each`. */
import { cp, mkdtemp, rm } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { openStore } from '../../api/store/open-store.ts';
import type { Store } from '../../api/store/store.ts';
import { systemClock } from '../../lib/clock.ts';
import { silentLogger } from '../../lib/logger.ts';
import { TestEtcd } from './etcd.ts';

export interface BackedUpStore {
  open(): Promise<Store>;
  /** Call `save` and `restore` only while the store is closed. */
  save(): Promise<void>;
  restore(): Promise<void>;
  remove(): Promise<void>;
}

const options = { clock: systemClock, logger: silentLogger };

export const backedUpStores: [name: string, make: () => Promise<BackedUpStore>][] = [
  [
    'the embedded store',
    async () => {
      const directory = await mkdtemp(join(tmpdir(), 'gantry-backup-'));
      const [data, copy] = [join(directory, 'data'), join(directory, 'copy')];
      return {
        open: () => openStore(`embedded:${data}`, options),
        save: () => cp(data, copy, { recursive: true }),
        restore: async () => {
          await rm(data, { recursive: true });
          await cp(copy, data, { recursive: true });
        },
        remove: () => rm(directory, { recursive: true, force: true }),
      };
    },
  ],
  [
    'etcd',
    async () => {
      const [etcd, copy] = [await TestEtcd.start(), await mkdtemp(join(tmpdir(), 'gantry-backup-'))];
      return {
        open: () => openStore(`etcd://${etcd.endpoint}`, options),
        save: async () => {
          await etcd.save(copy);
          await etcd.launch();
        },
        restore: async () => {
          await etcd.restore(copy);
          await etcd.launch();
        },
        remove: async () => {
          await etcd.stop();
          await rm(copy, { recursive: true, force: true });
        },
      };
    },
  ],
];
