import { describe, expect, onTestFinished, test } from 'vitest';
import { openMemoryStore } from '../../../api/store/memory-store.ts';
import { openStore } from '../../../api/store/open-store.ts';
import { startCompaction } from '../../../api/store/periodic-compaction.ts';
import { VirtualClock } from '../../../lib/clock.ts';
import { silentLogger } from '../../../lib/logger.ts';
import { put, write } from './backend.ts';

const fiveMinutesMs = 300_000;

describe('periodic compaction', () => {
  const setup = () => {
    const clock = new VirtualClock();
    const store = openMemoryStore({ clock });
    const loop = startCompaction(store, { everySeconds: 300, clock, logger: silentLogger });
    const writeMany = async (count: number): Promise<void> => {
      for (let at = 0; at < count; at++) await write(store, put('a', String(at)));
    };
    return { clock, store, loop, writeMany };
  };

  test('retains five minutes of history, however much is written', async () => {
    const { clock, store, loop, writeMany } = setup();
    await clock.advance(1);
    await writeMany(5_000);
    await clock.advance(fiveMinutesMs);
    expect((await store.status()).compactRevision).toBe(1);
    await writeMany(5_000);
    await clock.advance(fiveMinutesMs);
    expect((await store.status()).compactRevision).toBe(5_001);
    await loop.stop();
    await store.close();
  });

  test('retains the last 1,000 revisions, however old they are', async () => {
    const { clock, store, loop, writeMany } = setup();
    await writeMany(1_200);
    for (let turn = 0; turn < 5; turn++) await clock.advance(fiveMinutesMs);
    expect(await store.status()).toMatchObject({ revision: 1_201, compactRevision: 201 });
    await loop.stop();
    await store.close();
    expect(clock.pendingTimers).toBe(0);
  });
});

test("an API server's memory store forgets all but its last 1,000 revisions", async () => {
  const clock = new VirtualClock(0);
  const store = await openStore('memory', { clock, logger: silentLogger });
  onTestFinished(() => store.close());
  for (let at = 0; at < 1200; at++)
    await store.transact({
      compares: [],
      operations: [{ type: 'put', key: '/a', value: Buffer.from(`${at}`) }],
    });
  await clock.advance(600_000);
  expect(await store.status()).toMatchObject({ revision: 1201, compactRevision: 201 });
});
