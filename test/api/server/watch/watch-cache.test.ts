/** The watch cache stays correct with stores that lag, fail, go back in revision or are shared. */

import { expect, it, vi } from 'vitest';
import { CertificateExpiryTracker } from '../../../../api/server/access/certificate-expiry.ts';
import { Metrics } from '../../../../api/server/metrics.ts';
import { CachedObject } from '../../../../api/server/objects/cached-object.ts';
import { KindCache } from '../../../../api/server/watch/kind-cache.ts';
import { WatchCache } from '../../../../api/server/watch/watch-cache.ts';
import type { WatchHubs } from '../../../../api/server/watch/watch-hubs.ts';
import { openMemoryStore } from '../../../../api/store/memory-store.ts';
import type { Store, WatchHandler } from '../../../../api/store/store.ts';
import { systemClock, VirtualClock } from '../../../../lib/clock.ts';
import { silentLogger } from '../../../../lib/logger.ts';
import { patience } from '../../../kit/eventually.ts';

const configMaps = { group: '', plural: 'configmaps' };

function put(store: Store, key: string, text = ''): ReturnType<Store['transact']> {
  const name = key.split('/').at(-1);
  const value = Buffer.from(
    JSON.stringify({ apiVersion: 'v1', kind: 'ConfigMap', metadata: { name }, data: { text } }),
  );
  return store.transact({ compares: [], operations: [{ type: 'put', key, value }] });
}

/** Returns a memory store with some methods replaced. */
function storeWith(replace: (store: Store) => Partial<Store>): Store {
  const store = openMemoryStore();
  const replaced = replace(store);
  return new Proxy(store, {
    get(target, property) {
      const own = (replaced as Record<PropertyKey, unknown>)[property];
      const value = own ?? Reflect.get(target, property, target);
      return typeof value === 'function' ? value.bind(target) : value;
    },
  });
}

async function started(store: Store): Promise<WatchCache> {
  const cache = new WatchCache({ store, clock: systemClock, logger: silentLogger });
  await cache.start();
  return cache;
}

it('the cache drops events that are not newer than its revision', async () => {
  let handler: WatchHandler | undefined;
  const store = storeWith((inner) => ({
    watch(prefix, from, given) {
      handler = given;
      return inner.watch(prefix, from, given);
    },
  }));
  const cache = await started(store);
  await put(store, '/registry/core/configmaps/default/a', 'old');
  const { kv: old } = await store.get('/registry/core/configmaps/default/a');
  await put(store, '/registry/core/configmaps/default/a', 'new');
  const revision = await cache.waitUntilCurrent();
  const events: string[] = [];
  cache
    .kind(configMaps)
    .subscribe({ onEvent: ({ type }) => events.push(type), onReset: () => events.push('reset') });
  handler!.onEvents([{ type: 'put', kv: old! }], old!.modRevision);
  expect(events).toEqual([]);
  expect(cache.revision).toBe(revision);
  expect(cache.kind(configMaps).get('default/a')?.parse()['data']).toEqual({ text: 'new' });
  await cache.stop();
});

it("the cache shows its own server's write once the event arrives, and never over a later write", async () => {
  let handler: WatchHandler | undefined;
  const store = storeWith((inner) => ({
    watch(prefix, from, given) {
      handler = given;
      return inner.watch(prefix, from, { onEvents() {}, onError() {} });
    },
  }));
  const cache = await started(store);
  const key = '/registry/core/configmaps/default/a';
  const kvAfterPut = async (text: string) => {
    await put(store, key, text);
    return (await store.get(key)).kv!;
  };
  const [ours, theirs] = [await kvAfterPut('ours'), await kvAfterPut('theirs')];
  const shown = () => cache.kind(configMaps).get('default/a');
  const written = cache.wrote(configMaps, 'default/a', ours);
  expect(shown()).toBeUndefined();
  handler!.onEvents([{ type: 'put', kv: ours }], ours.modRevision);
  expect(shown()).toBe(written);
  handler!.onEvents([{ type: 'put', kv: theirs }], theirs.modRevision);
  // The response to a write may arrive after its watch event.
  cache.wrote(configMaps, 'default/a', ours);
  expect(shown()?.parse()['data']).toEqual({ text: 'theirs' });
  expect(cache.wrote(configMaps, 'default/a', theirs)).toBe(shown());
  await cache.stop();
});

it('the cache relists and resets its watchers when its watch breaks', async () => {
  const handlers: WatchHandler[] = [];
  const store = storeWith((inner) => ({
    watch(prefix, from, handler) {
      handlers.push(handler);
      return inner.watch(prefix, from, handlers.length === 1 ? { onEvents() {}, onError() {} } : handler);
    },
  }));
  const cache = await started(store);
  const resets: string[] = [];
  cache
    .kind(configMaps)
    .subscribe({ onEvent: () => resets.push('event'), onReset: () => resets.push('reset') });
  await put(store, '/registry/core/configmaps/default/missed');
  handlers[0]!.onError(new Error('broken'));
  await cache.waitUntilCurrent();
  expect(resets).toEqual(['reset']);
  expect(cache.kind(configMaps).get('default/missed')).toBeDefined();
  expect(cache.kind(configMaps).eventsAfter(0)).toBeUndefined();
  await cache.stop();
});

it('the cache relists when the revision of the store goes back', async () => {
  let lie = 0;
  const store = storeWith((inner) => ({
    async get(key, options) {
      const result = await inner.get(key, options);
      return { ...result, revision: result.revision - lie };
    },
  }));
  await put(store, '/registry/core/configmaps/default/a');
  const cache = await started(store);
  const reset = new Promise<void>((resolve) => {
    cache.kind(configMaps).subscribe({ onEvent() {}, onReset: resolve });
  });
  lie = 1;
  await expect(cache.waitUntilCurrent()).rejects.toMatchObject({ reason: 'ServiceUnavailable' });
  lie = 0;
  await reset;
  await cache.stop();
});

it('the cache serves consistent reads on a shared store that sends no progress notifications', async () => {
  const store = storeWith((inner) => ({
    watch: (prefix, from, handler) =>
      inner.watch(prefix, from, {
        onEvents: (events, revision) => handler.onEvents(events, revision),
        onError: (error) => handler.onError(error),
      }),
  }));
  const cache = await started(store);
  await store.transact({
    compares: [],
    operations: [{ type: 'put', key: '/elsewhere', value: Buffer.from('x') }],
  });
  const { revision } = await store.get('/elsewhere');
  expect(await cache.waitUntilCurrent()).toBeGreaterThan(revision);
  await cache.stop();
});

it('the cache serves consistent reads at once if the store sends progress notifications', async () => {
  const clock = new VirtualClock();
  const store = openMemoryStore({ clock });
  const cache = new WatchCache({ store, clock, logger: silentLogger });
  await cache.start();
  const operation = { type: 'put', key: '/elsewhere', value: Buffer.from('x') } as const;
  const { revision } = await store.transact({ compares: [], operations: [operation] });
  // The clock never advances, so the read cannot depend on a timer.
  expect(await cache.waitUntilCurrent()).toBe(revision);
  await cache.stop();
});

it('concurrent consistent reads share one request to the store', async () => {
  let questions = 0;
  const store = storeWith((inner) => ({
    get(key, options) {
      questions++;
      return inner.get(key, options);
    },
  }));
  const cache = await started(store);
  await Promise.all(Array.from({ length: 100 }, () => cache.waitUntilCurrent()));
  expect(questions).toBeLessThanOrEqual(2);
  await cache.stop();
});

const auditIntervalMs = 5 * 60_000;
const key = (name: string): string => `/registry/core/configmaps/default/${name}`;

it.each<[string, (cache: WatchCache) => void, number]>([
  ['lost an object', (cache) => cache.kind(configMaps).remove('default/a', cache.revision), 1],
  [
    'has an object that is not in the store',
    (cache) => {
      const kv = {
        value: Buffer.from('{"apiVersion":"v1","kind":"ConfigMap","metadata":{"name":"x"}}'),
        modRevision: 1,
      };
      cache.kind(configMaps).put(CachedObject.fromStore('default/x', kv));
    },
    1,
  ],
  [
    'has old states of two objects',
    (cache) => {
      for (const name of ['a', 'b']) {
        const kv = {
          value: Buffer.from(`{"apiVersion":"v1","kind":"ConfigMap","metadata":{"name":"${name}"}}`),
          modRevision: 1,
        };
        cache.kind(configMaps).put(CachedObject.fromStore(`default/${name}`, kv));
      }
    },
    2,
  ],
])('a cache that %s detects the drift, reports it in a metric and relists', async (_what, corrupt, drift) => {
  const clock = new VirtualClock();
  const store = openMemoryStore({ clock, logger: silentLogger });
  for (const name of ['a', 'b']) await put(store, key(name), name);
  const cache = new WatchCache({ store, clock, logger: silentLogger });
  await cache.start();
  const metrics = new Metrics();
  const hubs = { counts: () => [] } as unknown as WatchHubs;
  metrics.observeState({ cache, hubs, certificates: new CertificateExpiryTracker(clock) });
  const text = async (): Promise<string> =>
    /^store_cache_drift_total (\d+)$/m.exec(await metrics.text())?.[1] ?? '';

  await clock.advance(auditIntervalMs);
  expect(await text()).toBe('0');
  const reset = vi.fn();
  cache.kind(configMaps).subscribe({ onEvent() {}, onReset: reset });
  corrupt(cache);
  await clock.advance(auditIntervalMs);
  expect(await text()).toBe(String(drift));
  await clock.advance(1000);
  expect(reset).toHaveBeenCalledTimes(1);
  expect([...cache.kind(configMaps).keys]).toEqual(['default/a', 'default/b']);
  expect(cache.kind(configMaps).get('default/b')?.parse()['data']).toEqual({ text: 'b' });
  await clock.advance(2 * auditIntervalMs);
  expect(await text()).toBe(String(drift));
  await cache.stop();
});

it('a watch can resume for two minutes, for ten from the last 1,000 changes, and later from the last 100', async () => {
  const [store, clock] = [openMemoryStore(), new VirtualClock()];
  const cache = new WatchCache({ store, clock, logger: silentLogger });
  await cache.start();
  const [kind, first] = [cache.kind(configMaps), cache.revision];
  await clock.advance(14_000);
  await Promise.all(Array.from({ length: 1500 }, () => put(store, '/registry/core/configmaps/default/a')));
  await clock.advance(120_000);
  expect(kind.eventsAfter(first)).toHaveLength(1500);
  await clock.advance(480_000);
  expect(kind.eventsAfter(first)).toBeUndefined();
  expect(kind.eventsAfter(kind.oldestRevision)).toHaveLength(1000);
  await clock.advance(30_000);
  expect(kind.eventsAfter(kind.oldestRevision)).toHaveLength(100);
  await cache.stop();
});

it('a watch cannot resume inside a revision that has lost an event', () => {
  const kind = new KindCache(0);
  const bytes = Buffer.alloc(1 << 20);
  for (let at = 0; at < 9; at++) kind.put(new CachedObject(`default/${at}`, Math.max(at, 2), bytes));
  expect(kind.eventsAfter(2)).toBeUndefined();
  expect(kind.eventsAfter(3)).toHaveLength(5);
});

it.each([
  [1, 8],
  [16_384, 16],
  [40_000, 32],
])('a kind with %i objects keeps %i MiB of changes', (count, mebibytes) => {
  const kind = new KindCache(0);
  const bytes = Buffer.alloc(1 << 20);
  for (let at = 1; at <= count + 40; at++) kind.put(new CachedObject(`default/${at % count}`, at, bytes));
  expect(kind.eventsAfter(kind.oldestRevision)).toHaveLength(mebibytes);
});

it('the audit of a large cache compares one page at a time, and reaches the last', async () => {
  const clock = new VirtualClock();
  const store = openMemoryStore({ clock, logger: silentLogger });
  const cache = new WatchCache({ store, clock, logger: silentLogger });
  await cache.start();
  for (let at = 10_000; at < 15_002; at++) await put(store, key(`c${at}`), 'c');
  await vi.waitFor(() => expect(cache.kind(configMaps).size).toBe(5002), patience);
  cache.kind(configMaps).remove('default/c15001', cache.revision);
  const list = vi.spyOn(store, 'list');
  await clock.advance(auditIntervalMs);
  expect(list).toHaveBeenCalledTimes(1);
  for (let step = 0; step < 100 && cache.driftTotal === 0; step++) await clock.advance(5000);
  expect(cache.driftTotal).toBe(1);
  await cache.stop();
});
