import { expect, test } from 'vitest';
import { sleep, VirtualClock } from '../../../lib/clock.ts';
import { withProgress } from '../../../lib/terminal/progress.ts';

/** Returns what is written to stderr during an operation that takes `seconds`. */
async function during(seconds: number, progressIsTerminal: boolean): Promise<string> {
  const clock = new VirtualClock();
  let err = '';
  const io = { err: (text: string) => void (err += text), progressIsTerminal };
  const startMs = clock.monotonicMs();
  const describe = () => `${(clock.monotonicMs() - startMs) / 1000} s`;
  const working = withProgress({ io, clock }, describe, () => sleep(clock, seconds * 1000));
  for (let step = 0; step < seconds * 2; step++) await clock.advance(500);
  await working;
  return err;
}

test('an operation that finishes within two seconds prints no progress', async () => {
  expect(await during(1, true)).toBe('');
  expect(await during(1, false)).toBe('');
});

test('without a terminal, a longer operation prints its progress periodically', async () => {
  expect(await during(15, false)).toBe('2 s\n12 s\n');
});

test('on a terminal, progress updates a single line and clears it at the end', async () => {
  expect(await during(3, true)).toBe('\r\u001b[K2 s\r\u001b[K2.5 s\r\u001b[K');
});
