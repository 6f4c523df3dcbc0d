/** When the idle collector collects, for a simulated process. */
import { execa } from 'execa';
import { expect, test } from 'vitest';
import { VirtualClock } from '../../lib/clock.ts';
import { idleCollector } from '../../lib/idle-collector.ts';

/** Returns the minutes, of the first 15, at which a process is collected. By default, it is busy for one minute. */
async function collections({
  liveMib = 0,
  garbageMibPerMinute = 1,
  youngMib = 0,
  cpuMsAt = (minute: number) => minute * 600 + (minute < 1 ? minute * 6000 : 6000),
}) {
  const clock = new VirtualClock(0);
  const minute = () => clock.monotonicMs() / 60_000;
  const [collected, shrunk, scavenged]: [number[], number[], number[]] = [[], [], []];
  const target = {
    cpuMs: () => cpuMsAt(minute()),
    oldSpaceBytes: () => (liveMib + (minute() - (collected.at(-1) ?? 0)) * garbageMibPerMinute) * 2 ** 20,
    collect: () => collected.push(minute()),
    youngBytes: () => youngMib * 2 ** 20,
    scavenge: () => scavenged.push(minute()),
    shrink: () => shrunk.push(minute()),
  };
  const loop = idleCollector(target, clock).start();
  await clock.advance(900_000);
  await loop.stop();
  return { collected, shrunk, scavenged };
}

test('an idle process is shrunk after five minutes, and collected whenever it has grown by 4 MiB', async () => {
  expect(await collections({ liveMib: 25 })).toEqual({ collected: [6, 10, 14], shrunk: [6], scavenged: [] });
});

test('the garbage of the start is returned within the first minute', async () => {
  const cpuMsAt = (minute: number) => Math.min(minute, 0.5) * 60_000;
  expect((await collections({ liveMib: 25, cpuMsAt })).shrunk).toEqual([40 / 60]);
});

test('the young generation is emptied only while the process is idle', async () => {
  const { scavenged } = await collections({ liveMib: 25, youngMib: 2 });
  expect(scavenged.slice(0, 2)).toEqual([370 / 60, 380 / 60]);
});

test('a busy process is not collected', async () => {
  expect((await collections({ liveMib: 25, cpuMsAt: (minute) => minute * 6000 })).collected).toEqual([]);
});

test('a process is shrunk after a burst whose garbage V8 has collected', async () => {
  const cpuMsAt = (minute: number) => (minute < 7 ? 0 : 10_000);
  expect((await collections({ liveMib: 25, garbageMibPerMinute: 0, cpuMsAt })).shrunk).toEqual([40 / 60, 12]);
});

test('a small heap with much garbage is shrunk', async () => {
  expect((await collections({ liveMib: 25, garbageMibPerMinute: 20 })).shrunk[0]).toBe(6);
});

test('a heap with many live objects is collected only once, and a large one never', async () => {
  expect(await collections({ liveMib: 100 })).toEqual({ collected: [6], shrunk: [], scavenged: [] });
  expect((await collections({ liveMib: 200 })).collected).toEqual([]);
});

test('the collector does not keep a process alive', async () => {
  const script = "import { collectWhenIdle } from './lib/idle-collector.ts'; collectWhenIdle();";
  const args = ['--expose-gc', '--input-type=module', '--eval', script];
  expect((await execa(process.execPath, args, { timeout: 60_000 })).exitCode).toBe(0);
});
