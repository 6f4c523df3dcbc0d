import { mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { afterEach, beforeEach, expect, test } from 'vitest';
import { type Clock, sleep, systemClock } from '../../lib/clock.ts';
import { Heartbeat, readHeartbeat } from '../../lib/heartbeat.ts';
import { WorkTracer } from '../../lib/work-tracer.ts';

let directory: string;
let tracer: WorkTracer;
let culprits: string[];
let [nowMs, cpuMs, freeBytes] = [0, 0, 0];
const clock: Clock = { ...systemClock, monotonicMs: () => nowMs };
const heartbeat = () => readHeartbeat(join(directory, 'heartbeat'), process.pid)!;

beforeEach(() => {
  freeBytes = 2 ** 32;
  directory = mkdtempSync(join(tmpdir(), 'gantry-tracer-'));
  tracer = new WorkTracer({
    heartbeat: new Heartbeat(join(directory, 'heartbeat')),
    clock,
    cpuMs: () => cpuMs,
    freeBytes: () => freeBytes,
  }).start();
  culprits = [];
  tracer.onCulprit(({ culprit }) => culprits.push(culprit.id));
});

afterEach(async () => {
  await tracer.stop();
  rmSync(directory, { recursive: true });
});

/** Runs work that takes `ms` after an await. Returns the work that the heartbeat named meanwhile. */
function work(id: string, ms: number, usedMs = ms): Promise<string | undefined> {
  return tracer.run(
    () => ({ id }),
    async () => {
      await sleep(systemClock, 1);
      nowMs += ms;
      cpuMs += usedMs;
      return heartbeat().work?.id;
    },
  );
}

test('a long series of short pieces of work has a heartbeat, although the event loop does not turn', () => {
  const before = heartbeat().beats;
  for (let count = 0; count <= 600; count++)
    tracer.run(
      () => expect.unreachable(),
      () => [(nowMs += 100), (cpuMs += 100)],
    );
  expect(heartbeat().beats - before).toBe(30);
});

test('work is traced for ten minutes after a stall', async () => {
  expect(await work('slow', 10_000)).toBeUndefined();
  expect(await Promise.all([work('a', 0), work('b', 0)])).toEqual(['a', 'b']);
  nowMs += 600_000;
  expect(await work('a', 0)).toBeUndefined();
});

test('work that keeps stalling the process is blamed, although it ends each time', async () => {
  for (const id of ['slow', 'slow', 'once', 'slow']) await Promise.all([work(id, 12_000), work('quick', 1)]);
  await sleep(systemClock, 1);
  expect(culprits).toEqual(['slow']);
});

test('work is not blamed for time in which the process did not run', async () => {
  await work('slow', 10_000);
  for (let count = 0; count < 3; count++) expect(await work('starved', 60_000, 500)).toBe('starved');
  await sleep(systemClock, 1);
  expect(culprits).toEqual([]);
});

test('work is not blamed if the machine was already short of memory', async () => {
  await work('slow', 10_000);
  freeBytes = 2 ** 20;
  for (let count = 0; count < 3; count++) expect(await work('swapped', 12_000)).toBeUndefined();
  await sleep(systemClock, 1);
  expect(culprits).toEqual([]);
});
