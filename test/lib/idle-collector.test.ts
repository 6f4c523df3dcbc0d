/** When the idle collector collects, for a simulated process. */
import { execa } from 'execa';
import { expect, test } from 'vitest';
import { VirtualClock } from '../../lib/clock.ts';
import { idleCollector } from '../../lib/idle-collector.ts';

/** Returns the minutes, of the first ten, at which a process with 1 MiB of garbage a minute is collected. */
async function collections({ cpuShare, liveMib }: { cpuShare: number; liveMib: number }): Promise<number[]> {
  const clock = new VirtualClock(0);
  const minute = (): number => clock.monotonicMs() / 60_000;
  const minutes: number[] = [];
  const target = {
    cpuMs: () => clock.monotonicMs() * cpuShare,
    oldSpaceBytes: () => (liveMib + minute() - (minutes.at(-1) ?? 0)) * 2 ** 20,
    collect: () => void minutes.push(minute()),
  };
  const loop = idleCollector(target, clock).start();
  await clock.advance(600_000);
  await loop.stop();
  return minutes;
}

test('an idle process is collected after five minutes, and whenever it has grown by 4 MiB', async () => {
  expect(await collections({ cpuShare: 0.01, liveMib: 25 })).toEqual([5, 9]);
});

test('a busy process is not collected', async () => {
  expect(await collections({ cpuShare: 0.1, liveMib: 25 })).toEqual([]);
});

test('a large heap is not collected', async () => {
  expect(await collections({ cpuShare: 0.01, liveMib: 100 })).toEqual([]);
});

test('the collector does not keep a process alive', async () => {
  const script = "import { collectWhenIdle } from './lib/idle-collector.ts'; collectWhenIdle();";
  const args = ['--expose-gc', '--import', 'tsx', '--input-type=module', '--eval', script];
  expect((await execa(process.execPath, args, { timeout: 60_000 })).exitCode).toBe(0);
});
