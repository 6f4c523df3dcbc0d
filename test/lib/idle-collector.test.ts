/** When the idle collector collects, for a simulated process. */
import { execa } from 'execa';
import { expect, test } from 'vitest';
import { VirtualClock } from '../../lib/clock.ts';
import { idleCollector } from '../../lib/idle-collector.ts';

/** Returns the minutes, of the first 15, at which a process is collected and shrunk. */
async function collections({
  liveMib = 0,
  garbageMibPerMinute = 1,
  cpuMsAt = (minute: number) => minute * 600,
}) {
  const clock = new VirtualClock(0);
  const minute = () => clock.monotonicMs() / 60_000;
  const [collected, shrunk]: [number[], number[]] = [[], []];
  const target = {
    cpuMs: () => cpuMsAt(minute()),
    oldSpaceBytes: () => (liveMib + (minute() - (collected.at(-1) ?? 0)) * garbageMibPerMinute) * 2 ** 20,
    collect: () => collected.push(minute()),
    shrink: () => shrunk.push(minute()),
  };
  const loop = idleCollector(target, clock).start();
  await clock.advance(900_000);
  await loop.stop();
  return { collected, shrunk };
}

test('an idle process is collected after five minutes, and whenever it has grown by 4 MiB', async () => {
  expect(await collections({ liveMib: 25 })).toEqual({ collected: [5, 9, 13], shrunk: [5, 9, 13] });
});

test('a busy process is not collected', async () => {
  expect((await collections({ liveMib: 25, cpuMsAt: (minute) => minute * 6000 })).collected).toEqual([]);
});

test('a process is shrunk after a burst whose garbage V8 has collected', async () => {
  const cpuMsAt = (minute: number) => (minute < 7 ? 0 : 10_000);
  expect((await collections({ liveMib: 25, garbageMibPerMinute: 0, cpuMsAt })).shrunk).toEqual([5, 12]);
});

test('a small heap with much garbage is shrunk', async () => {
  expect((await collections({ liveMib: 25, garbageMibPerMinute: 20 })).shrunk[0]).toBe(5);
});

test('a heap with many live objects is collected only once, and a large one never', async () => {
  expect(await collections({ liveMib: 100 })).toEqual({ collected: [5], shrunk: [] });
  expect((await collections({ liveMib: 200 })).collected).toEqual([]);
});

test('the collector does not keep a process alive', async () => {
  const script = "import { collectWhenIdle } from './lib/idle-collector.ts'; collectWhenIdle();";
  const args = ['--expose-gc', '--import', 'tsx', '--input-type=module', '--eval', script];
  expect((await execa(process.execPath, args, { timeout: 60_000 })).exitCode).toBe(0);
});
