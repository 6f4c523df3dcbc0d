import { expect, test } from 'vitest';
import { JointTransaction } from '../../../../api/server/transactions/joint-transaction.ts';
import { TransactionBatcher } from '../../../../api/server/transactions/transaction-batcher.ts';
import { openMemoryStore } from '../../../../api/store/memory-store.ts';
import { VirtualClock } from '../../../../lib/clock.ts';

test("a writer's stale precondition fails, even if another writer has read the same key later", async () => {
  const store = openMemoryStore();
  const put = (key: string) => [{ type: 'put' as const, key, value: Buffer.from('x') }];
  const change = async () => [
    {
      key: 'shared',
      modRevision: (await store.transact({ compares: [], operations: put('shared') })).revision,
    },
  ];
  const [stale, fresh] = [await change(), await change()];
  const batcher = new TransactionBatcher(store, new VirtualClock());
  const joint = new JointTransaction(
    { get: (key) => store.get(key), transact: (each) => batcher.transact(each) },
    2,
  );
  const first = joint.transact({ compares: stale, operations: put('a') });
  const second = joint.transact({ compares: fresh, operations: put('b') });
  expect(await first).toMatchObject({ succeeded: false, current: fresh });
  expect(await joint.transact({ compares: fresh, operations: put('a') })).toMatchObject({ succeeded: true });
  expect(await second).toMatchObject({ succeeded: true });
  await store.close();
});
