import { Readable } from 'node:stream';
import { expect, it } from 'vitest';
import { readBounded, readUpTo } from '../../lib/read-all.ts';

const stream = (...chunks: string[]): Readable => Readable.from(chunks.map((chunk) => Buffer.from(chunk)));

it('a bounded read accepts a stream of exactly the limit, and fails on a longer one', async () => {
  const tooLarge = (): Error => new Error('too large');
  expect(String(await readBounded(stream('ab', 'cd'), 4, tooLarge))).toBe('abcd');
  await expect(readBounded(stream('ab', 'cde'), 4, tooLarge)).rejects.toThrow('too large');
});

it('a partial read returns the start of a stream and destroys the stream', async () => {
  const long = stream('ab', 'cd', 'ef');
  expect(String(await readUpTo(long, 3))).toBe('abc');
  expect(long.destroyed).toBe(true);
});
