import { expect, it, onTestFinished } from 'vitest';
import { names } from '../../../../api/kinds/names.ts';
import { MeasurementRecorder } from '../../../../api/server/journal/measurements.ts';
import { storeKey } from '../../../../api/server/objects/keys.ts';
import { WatchCache } from '../../../../api/server/watch/watch-cache.ts';
import { openStore } from '../../../../api/store/open-store.ts';
import { VirtualClock } from '../../../../lib/clock.ts';
import { silentLogger } from '../../../../lib/logger.ts';
import { seededRandom } from '../../../../lib/random.ts';

it('in a large cluster, only one of the servers that begin a sample together asks the agents', async () => {
  const parts = { clock: new VirtualClock(), logger: silentLogger, random: seededRandom(1) };
  const store = await openStore('memory', parts);
  const operations = Array.from({ length: 101 }, (_, at) => ({
    type: 'put' as const,
    key: storeKey(names.Node, `n${at}`),
    value: Buffer.from(JSON.stringify({ metadata: { name: `n${at}` }, status: {} })),
  }));
  await store.transact({ compares: [], operations });
  const cache = new WatchCache({ store, ...parts });
  onTestFinished(() => cache.stop().then(() => store.close()));
  await cache.start();
  let asked = 0;
  const summaries = { of: async () => void asked++ };
  const measure = () => new MeasurementRecorder({ ...parts, store, cache, summaries } as never).measure();
  await Promise.all([measure(), measure()]);
  expect(asked).toBe(101);
});
