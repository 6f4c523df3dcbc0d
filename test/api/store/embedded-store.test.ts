// @module-tag ci
import { chmod, mkdtemp, rm, stat } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { afterEach, beforeEach, describe, expect, test } from 'vitest';
import { openEmbeddedStore } from '../../../api/store/embedded-store.ts';
import type { Store } from '../../../api/store/store.ts';
import { VirtualClock } from '../../../lib/clock.ts';
import { silentLogger } from '../../../lib/logger.ts';
import { put, remove, write } from './backend.ts';
import { storeContract } from './contract.ts';

describe('the embedded store', () => {
  let directory: string;
  beforeEach(async () => {
    directory = await mkdtemp(join(tmpdir(), 'gantry-embedded-'));
  });
  afterEach(() => rm(directory, { recursive: true, force: true }));

  const open = (clock = new VirtualClock(), diskOnlyPrefixes: string[] = []): Promise<Store> =>
    openEmbeddedStore(directory, { clock, logger: silentLogger, diskOnlyPrefixes });

  describe.each([
    ['in memory', []],
    ['only on disk', ['']],
  ])('with values %s', (_where, prefixes) => {
    storeContract(
      async () => {
        const clock = new VirtualClock();
        let store = await open(clock, prefixes);
        return {
          store,
          passTime: async (ms) => {
            await clock.advance(ms);
          },
          restart: async () => {
            await store.close();
            store = await open(clock, prefixes);
            return store;
          },
          close: () => store.close(),
        };
      },
      { durable: true },
    );
  });

  test('holds no disk-only value in memory, and no more than the bytes of other values', async () => {
    const store = await open(undefined, ['past/']);
    const valueAt = async (key: string) => (await store.get(key)).kv!.value;
    for (const key of ['past/a', 'now/a']) await write(store, put(key, Buffer.alloc(8192).subarray(0, 100)));
    expect(await valueAt('past/a')).not.toBe(await valueAt('past/a'));
    expect(await valueAt('now/a')).toBe(await valueAt('now/a'));
    expect((await valueAt('now/a')).buffer.byteLength).toBe(100);
    const { items } = await store.list('past/', { keysOnly: true });
    expect(items.map(({ key, value }) => [key, value.length])).toEqual([['past/a', 0]]);
    await store.close();
  });

  test('makes its directory private, even if an earlier version left it readable', async () => {
    await chmod(directory, 0o755);
    await (await open()).close();
    expect((await stat(directory)).mode & 0o777).toBe(0o700);
  });

  test('cannot be opened twice, and reports that it is in use', async () => {
    const store = await open();
    await expect(open()).rejects.toMatchObject({
      reason: 'ServiceUnavailable',
      message: expect.stringContaining('in use by another process'),
    });
    await write(store, put('a', '1'));
    await store.close();
    const next = await open();
    expect((await next.get('a')).kv?.value.toString()).toBe('1');
    await next.close();
  });

  test('names the directory in the error if it cannot open it', async () => {
    await expect(
      openEmbeddedStore('/dev/null/store', { clock: new VirtualClock(), logger: silentLogger }),
    ).rejects.toMatchObject({
      reason: 'ServiceUnavailable',
      message: expect.stringContaining('/dev/null/store'),
    });
  });

  test('gives each of many concurrent writes its own revision', async () => {
    const store = await open();
    const results = await Promise.all(
      Array.from({ length: 1_000 }, (_, at) => write(store, put(`k${at}`, 'x'))),
    );
    expect(new Set(results).size).toBe(1_000);
    await store.close();
  });

  test('lets a transaction see earlier transactions of the same batch', async () => {
    const store = await open();
    const increments = Array.from({ length: 50 }, () =>
      store.transact({ compares: [{ key: 'a', modRevision: 0 }], operations: [put('a', '1')] }),
    );
    const results = await Promise.all(increments);
    expect(results.filter(({ succeeded }) => succeeded)).toHaveLength(1);
    expect(results[49]).toMatchObject({ current: [{ key: 'a' }] });
    await store.close();
  });

  test('reopens with intact data after being closed during a compaction', async () => {
    const store = await open();
    for (let at = 0; at < 3_000; at++) void write(store, put(`k${at % 10}`, String(at)));
    const last = await write(store, remove('k0'));
    const compaction = store.compact(last);
    await store.close();
    await compaction;
    const reopened = await open();
    expect((await reopened.list('')).count).toBe(9);
    expect((await reopened.status()).compactRevision).toBeLessThanOrEqual(last);
    await reopened.close();
  });

  test('deletes the keys of a large lease 10,000 per revision, without failing concurrent writes', async () => {
    const clock = new VirtualClock();
    const store = await open(clock);
    const leaseId = await store.grantLease(60);
    const keys = Array.from({ length: 65_537 }, (_, at) => `k${at}`);
    for (let at = 0; at < keys.length; at += 9_000)
      await write(store, ...keys.slice(at, at + 9_000).map((key) => put(key, '', leaseId)));
    const last = await write(store, put('other', '1'));
    const [, other] = await Promise.all([store.revokeLease(leaseId), write(store, put('other', '2'))]);
    expect(other).toBe(last + 8);
    expect((await store.list('')).items.map(({ key }) => key)).toEqual(['other']);
    await store.close();
  });

  test('discards the old revisions of large values on compaction', async () => {
    const store = await open();
    const value = Buffer.alloc(100_000);
    for (let at = 0; at < 200; at++) {
      value.writeUInt32BE((at * 2_654_435_761) >>> 0, at * 4);
      await write(store, put('a', value));
    }
    const { revision } = await store.status();
    await store.compact(revision);
    expect((await store.list('')).count).toBe(1);
    await expect(store.get('a', { revision: revision - 1 })).rejects.toMatchObject({ reason: 'Expired' });
    await store.close();
  });
});
