// @module-tag ci
/** Tests migration from the embedded store to etcd. */
import { mkdtemp, rm } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { afterAll, afterEach, beforeAll, beforeEach, describe, expect, test } from 'vitest';
import { EtcdStore } from '../../../api/store/etcd-store.ts';
import { MigratedStore } from '../../../api/store/migrated-store.ts';
import { openStore } from '../../../api/store/open-store.ts';
import type { ListOptions, Store } from '../../../api/store/store.ts';
import { moveStore } from '../../../cluster/etcd/move-store.ts';
import { sleep, systemClock } from '../../../lib/clock.ts';
import { silentLogger } from '../../../lib/logger.ts';
import { compareAndPut, keysOf, put, remove, write } from '../../api/store/backend.ts';
import { storeContract } from '../../api/store/contract.ts';
import { WatchRecorder } from '../../api/store/watch-recorder.ts';
import { TestEtcd } from '../../kit/etcd.ts';

const options = { clock: systemClock, logger: silentLogger };
let etcd: TestEtcd;
beforeAll(async () => {
  etcd = await TestEtcd.start();
});
afterAll(() => etcd?.stop());

describe('a migrated store', () => {
  let directory: string;
  let from: Store;
  let url: string;
  let count = 0;
  beforeEach(async () => {
    directory = await mkdtemp(join(tmpdir(), 'gantry-move-'));
    from = await openStore(`embedded:${directory}`, options);
    url = `etcd://${etcd.endpoint}?prefix=/move-${++count}/`;
  });
  afterEach(async () => {
    await from.close();
    await rm(directory, { recursive: true });
  });

  async function moved(): Promise<Store> {
    const target = await openStore(url, { ...options, isMoveTarget: true });
    await moveStore(from, target);
    await target.close();
    return openStore(url, options);
  }

  test('has every key, with revisions higher than any in the source store', async () => {
    for (let at = 0; at < 150; at++) await write(from, put(`/a/${at}`, `${at}`));
    await write(from, put('/large', Buffer.alloc(1_400_000)), remove('/a/0'));
    const lease = await from.grantLease(60);
    const last = await write(from, put('/passing', 'x', lease));
    const to = await moved();
    expect(await keysOf(to, '/')).toEqual(await keysOf(from, '/'));
    const { kv } = await to.get('/a/7');
    expect(kv?.value.toString()).toBe('7');
    expect(kv?.modRevision).toBeGreaterThan(last);
    expect((await to.get('/passing')).kv?.leaseId).not.toBe(0);
    await to.close();
  });

  test('rejects revisions from before the migration', async () => {
    const old = await write(from, put('/a', '1'));
    const to = await moved();
    expect(await compareAndPut(to, '/a', old, '2')).toMatchObject({ succeeded: false });
    const { kv } = await to.get('/a');
    expect(await compareAndPut(to, '/a', kv!.modRevision, '2')).toMatchObject({ succeeded: true });
    await expect(to.get('/a', { revision: old })).rejects.toMatchObject({ reason: 'Expired' });
    const recorder = new WatchRecorder();
    to.watch('/', old, recorder);
    await expect.poll(() => recorder.error).toMatchObject({ reason: 'Expired' });
    await to.close();
  });

  test('is unavailable after an interrupted migration, which can be rerun', async () => {
    await write(from, put('/a', '1'));
    let lists = 0;
    const list = async (prefix: string, asked: ListOptions) => {
      if (++lists === 3) throw new Error('power cut');
      return { ...(await from.list(prefix, asked)), more: true };
    };
    const cut = { list, status: () => from.status() } as unknown as Store;
    const target = await openStore(url, { ...options, isMoveTarget: true });
    await expect(moveStore(cut, target)).rejects.toThrow('power cut');
    await target.close();
    const opened = await openStore(url, options);
    await expect(opened.get('/a')).rejects.toMatchObject({ reason: 'ServiceUnavailable' });
    await opened.close();
    const to = await moved();
    expect(await keysOf(to, '/')).toEqual(['/a']);
    await expect(moveStore(from, to)).rejects.toMatchObject({ reason: 'Conflict' });
    await to.close();
  });
});

describe('a store with a revision offset', () => {
  let stores = 0;
  storeContract(
    async () => {
      const prefix = `/continued-${++stores}/`;
      const inner = new EtcdStore({ endpoints: [etcd.endpoint], prefix, ...options });
      const store = new MigratedStore(inner, async () => 1_000_000);
      return { store, passTime: (ms) => sleep(systemClock, ms), close: () => store.close() };
    },
    { durable: false },
  );
});
