import { expect, it } from 'vitest';
import { KeyedQueue } from '../../lib/keyed-queue.ts';

it('a call waits for the earlier calls of its key, even one that fails, and for no other', async () => {
  const queue = new KeyedQueue();
  const started: string[] = [];
  const start = (name: string) => async () => void started.push(name);
  let fail: (error: Error) => void = () => {};
  const first = queue.run('a', () => new Promise((_resolve, reject) => (fail = reject)));
  const later = [queue.run('a', start('second')), queue.run('a', start('third'))];
  await queue.run('b', start('other'));
  expect(started).toEqual(['other']);
  fail(new Error('failed'));
  await expect(first).rejects.toThrow('failed');
  await Promise.all(later);
  expect(started).toEqual(['other', 'second', 'third']);
});
