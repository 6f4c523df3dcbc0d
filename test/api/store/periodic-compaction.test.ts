import { expect, onTestFinished, test } from 'vitest';
import { openStore } from '../../../api/store/open-store.ts';
import { VirtualClock } from '../../../lib/clock.ts';
import { silentLogger } from '../../../lib/logger.ts';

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
