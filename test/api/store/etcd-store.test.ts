// @module-tag ci
import { randomBytes } from 'node:crypto';
import { setTimeout as sleep } from 'node:timers/promises';
import { afterAll, beforeAll, describe, expect, it } from 'vitest';
import { EtcdStore } from '../../../api/store/etcd-store.ts';
import { systemClock } from '../../../lib/clock.ts';
import { silentLogger } from '../../../lib/logger.ts';
import { TestEtcd } from '../../kit/etcd.ts';
import { put, write } from './backend.ts';
import { storeContract } from './contract.ts';

describe('the etcd store', () => {
  let etcd: TestEtcd;
  let stores = 0;
  beforeAll(async () => {
    etcd = await TestEtcd.start();
  });
  afterAll(() => etcd?.stop());

  storeContract(
    async () => {
      const open = (): EtcdStore =>
        new EtcdStore({
          endpoints: [etcd.endpoint],
          prefix: `/test-${stores}/`,
          clock: systemClock,
          logger: silentLogger,
        });
      stores++;
      let store = open();
      return {
        store,
        passTime: (ms) => sleep(ms),
        restart: async () => {
          await store.close();
          await etcd.kill();
          await etcd.launch();
          store = open();
          return store;
        },
        close: () => store.close(),
      };
    },
    { durable: true },
  );

  it('names the required flag when etcd allows too few operations per transaction', async () => {
    const store = new EtcdStore({ endpoints: [etcd.endpoint], clock: systemClock, logger: silentLogger });
    const put = (at: number) => ({ type: 'put' as const, key: `/gang/${at}`, value: Buffer.from('x') });
    const operations = Array.from({ length: 129 }, (_, at) => put(at));
    await expect(store.transact({ compares: [], operations })).rejects.toMatchObject({
      reason: 'BadRequest',
      message: expect.stringContaining('start etcd with --max-txn-ops=10000'),
    });
    await store.close();
  });

  it('reports that etcd has reached its storage quota, and how to recover', async () => {
    const full = await TestEtcd.start({ arguments: ['--quota-backend-bytes', String(8 << 20)] });
    const store = new EtcdStore({ endpoints: [full.endpoint], clock: systemClock, logger: silentLogger });
    expect(await store.shortage()).toBeUndefined();
    const fill = async (): Promise<void> => {
      // etcd checks its size only periodically, so fast writes can overshoot the quota.
      for (let at = 0; at < 500; at++) await write(store, put(`k${at}`, randomBytes(1_000_000)));
    };
    const message = expect.stringMatching(
      /^etcd has reached its storage quota .* 'etcdctl compact \d+', 'etcdctl defrag'/,
    );
    await expect(fill()).rejects.toMatchObject({ reason: 'InsufficientStorage', message });
    expect(await store.shortage()).toEqual(message);
    await store.close();
    await full.stop();
  });

  it('reads a long list in few pages, and uses smaller pages for large values', async () => {
    const store = new EtcdStore({
      endpoints: [etcd.endpoint],
      prefix: '/long/',
      // This test counts pages. On a busy machine, a large one can miss the default deadline.
      deadlineMs: 60_000,
      clock: systemClock,
      logger: silentLogger,
    });
    const rangesOf = async (prefix: string, expected: number): Promise<number> => {
      const before = await rangesServed(etcd);
      expect((await store.list(prefix)).items).toHaveLength(expected);
      return (await rangesServed(etcd)) - before;
    };
    const value = randomBytes(1_000_000);
    for (let at = 0; at < 96; at++) await write(store, put(`large/${at}`, value));
    for (let at = 0; at < 1000; at += 100)
      await write(store, ...Array.from({ length: 100 }, (_, key) => put(`small/${at + key}`, '')));
    expect(await rangesOf('small/', 1000)).toBe(3);
    expect(await rangesOf('large/', 96)).toBe(3);
    await store.close();
  });
});

async function rangesServed({ endpoint }: TestEtcd): Promise<number> {
  const metrics = await (await fetch(`http://${endpoint}/metrics`)).text();
  return Number(/^grpc_server_started_total\{grpc_method="Range".*\} (\d+)$/m.exec(metrics)?.[1]);
}
