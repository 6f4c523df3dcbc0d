/** Group commit: transactions are sent to the store in batches, but each has its own outcome. */
import { expect, it } from 'vitest';
import { ApiError } from '../../../../api/meta/api-error.ts';
import { TransactionBatcher } from '../../../../api/server/transactions/transaction-batcher.ts';
import { openMemoryStore } from '../../../../api/store/memory-store.ts';
import type { Transaction, TransactionResult } from '../../../../api/store/store.ts';
import { VirtualClock } from '../../../../lib/clock.ts';

const create = (key: string, text = key): Transaction => ({
  compares: [{ key, modRevision: 0 }],
  operations: [{ type: 'put', key, value: Buffer.from(text) }],
});

/**
 * Returns a store that records its transactions, responds one event loop iteration later, and can be made to
 * fail.
 */
function slowStore(): {
  sent: Transaction[];
  fail: { with?: Error };
  transact: (t: Transaction) => Promise<TransactionResult>;
  store: ReturnType<typeof openMemoryStore>;
} {
  const store = openMemoryStore();
  const sent: Transaction[] = [];
  const fail: { with?: Error } = {};
  return {
    store,
    sent,
    fail,
    async transact(transaction) {
      sent.push(transaction);
      await new Promise<void>((resolve) => setImmediate(resolve));
      if (fail.with) throw fail.with;
      return store.transact(transaction);
    },
  };
}

it('sends concurrent transactions in one batch', async () => {
  const slow = slowStore();
  const batcher = new TransactionBatcher(slow, new VirtualClock());
  const results = await Promise.all(Array.from({ length: 64 }, (_, n) => batcher.transact(create(`/k${n}`))));
  expect(results.every(({ succeeded }) => succeeded)).toBe(true);
  expect(slow.sent).toHaveLength(1);
  expect((await slow.store.list('/k')).items).toHaveLength(64);
});

it('keeps to 128 operations after the store has rejected a larger batch', async () => {
  const store = openMemoryStore();
  const sizes: number[] = [];
  const transact = async (transaction: Transaction): Promise<TransactionResult> => {
    sizes.push(transaction.operations.length);
    if (transaction.operations.length > 128) throw new ApiError('BadRequest', 'too many operations');
    return store.transact(transaction);
  };
  const batcher = new TransactionBatcher({ transact }, new VirtualClock());
  for (const prefix of ['/a', '/b'])
    await Promise.all(Array.from({ length: 200 }, (_, n) => batcher.transact(create(`${prefix}${n}`))));
  expect(sizes).toEqual([200, 128, 72, 128, 72]);
  expect((await store.list('/')).count).toBe(400);
});

it('fails only the member whose compare does not hold, and returns the current value', async () => {
  const slow = slowStore();
  await slow.store.transact(create('/k7', 'there before'));
  const batcher = new TransactionBatcher(slow, new VirtualClock());
  const results = await Promise.all(Array.from({ length: 32 }, (_, n) => batcher.transact(create(`/k${n}`))));
  expect(results.flatMap(({ succeeded }, n) => (succeeded ? [] : [n]))).toEqual([7]);
  const lost = results[7] as Extract<TransactionResult, { succeeded: false }>;
  expect(lost.current.map((kv) => kv?.value.toString())).toEqual(['there before']);
});

it('lets exactly one of many creators of the same key win', async () => {
  const slow = slowStore();
  const batcher = new TransactionBatcher(slow, new VirtualClock());
  const results = await Promise.all(
    Array.from({ length: 40 }, (_, n) => batcher.transact(create(`/k${n % 4}`, `${n}`))),
  );
  expect(results.filter(({ succeeded }) => succeeded)).toHaveLength(4);
});

it('rejects every member if the outcome of its batch is unknown', async () => {
  const slow = slowStore();
  slow.fail.with = new Error('no answer');
  const batcher = new TransactionBatcher(slow, new VirtualClock());
  const results = await Promise.allSettled(
    Array.from({ length: 16 }, (_, n) => batcher.transact(create(`/k${n}`))),
  );
  expect(results.every(({ status }) => status === 'rejected')).toBe(true);
});

it('rejects the transactions that were queued behind a batch that timed out', async () => {
  const clock = new VirtualClock();
  const transact = (): Promise<never> =>
    new Promise((_resolve, reject) => {
      clock.after(2000, () => reject(new ApiError('Timeout', 'no answer')));
    });
  const batcher = new TransactionBatcher({ transact }, clock);
  const writes = Promise.allSettled(Array.from({ length: 500 }, () => batcher.transact(create('/k'))));
  await new Promise((resolve) => setImmediate(resolve));
  await clock.advance(2000);
  const reasons = (await writes).map((outcome) => outcome.status === 'rejected' && outcome.reason.reason);
  expect(new Set(reasons.slice(1))).toEqual(new Set(['ServiceUnavailable']));
});

it('isolates the error of one member from the others', async () => {
  const slow = slowStore();
  const batcher = new TransactionBatcher(slow, new VirtualClock());
  const lost: Transaction = {
    compares: [],
    operations: [{ type: 'put', key: '/event', value: Buffer.alloc(0), leaseId: 4711 }],
  };
  const results = await Promise.allSettled([
    ...Array.from({ length: 8 }, (_, n) => batcher.transact(create(`/k${n}`))),
    batcher.transact(lost),
  ]);
  expect(results.pop()).toMatchObject({ status: 'rejected', reason: { reason: 'NotFound' } });
  expect(results).toEqual(results.map(() => ({ status: 'fulfilled', value: expect.anything() })));
  expect((await slow.store.list('/k')).items).toHaveLength(8);
});
