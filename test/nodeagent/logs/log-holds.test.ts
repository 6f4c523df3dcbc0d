/** Tests rotation together with readers. The test plays conmon, with small limits. */
import { appendFileSync, linkSync, mkdirSync, mkdtempSync, renameSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { dirname, join } from 'node:path';
import * as fc from 'fast-check';
import { expect, it, onTestFinished } from 'vitest';
import { outputReaderAnnotation } from '../../../api/kinds/tasks/script-annotations.ts';
import { decodeFrames, outputHoldMs } from '../../../api/meta/streams/log-frames.ts';
import { systemClock } from '../../../lib/clock.ts';
import { silentLogger } from '../../../lib/logger.ts';
import { sha256Hex } from '../../../lib/sha256.ts';
import { logPaths } from '../../../nodeagent/logs/log-files.ts';
import { LogHolds } from '../../../nodeagent/logs/log-holds.ts';
import { formatEntries } from '../../../nodeagent/logs/log-lines.ts';
import { frameLog, printLog } from '../../../nodeagent/logs/log-output.ts';
import { LogRotation } from '../../../nodeagent/logs/log-rotation.ts';
import { segmentsOf } from '../../../nodeagent/logs/log-segments.ts';
import { readStarts } from '../../../nodeagent/logs/log-starts.ts';
import { record, task } from '../../kit/nodeagent-objects.ts';

const maxBytes = 1000;
const maxUnreadBytes = 20_000;

function node({ isHeld = true } = {}) {
  const logDirectory = mkdtempSync(join(tmpdir(), 'gantry-holds-'));
  onTestFinished(() => rmSync(logDirectory, { recursive: true }));
  const annotations = isHeld ? { [outputReaderAnnotation]: sha256Hex('token') } : {};
  const life = { state: 'running', cid: 'c', pid: 1, startedAtMs: 0 } as const;
  const own = record(task({ metadata: { annotations } }), {}, { life, starts: 1 });
  const log = { record: own, container: own.containers[0]! };
  const path = logPaths(logDirectory, own.uid, 'main').current(0);
  mkdirSync(dirname(path), { recursive: true });
  writeFileSync(path, '');
  const state = { nowMs: 0, isPaused: false, written: '', received: '', losses: 0, reopened: 0, offset: 0 };
  const runtime = {
    logRotation: 'reopen' as const,
    reopenLog: async () => {
      state.reopened++;
      writeFileSync(path, '');
    },
    pauseOutput: (_cid: string, isPaused: boolean) => void (state.isPaused = isPaused),
  };
  const startAgent = () => {
    const holds = new LogHolds({ ...systemClock, monotonicMs: () => state.nowMs });
    const options = { runtime, records: () => [own], logDirectory, logger: silentLogger };
    return { holds, rotation: new LogRotation({ ...options, holds, maxBytes, maxUnreadBytes }) };
  };
  let agent = startAgent();
  const { signal } = new AbortController();
  const entriesFrom = (offset: number) =>
    readStarts(
      log,
      { start: 0, restarts: false, offset },
      { place: { runtime, logDirectory }, signal, clock: systemClock },
    );
  return {
    state,
    path,
    log,
    restartAgent: () => void (agent = startAgent()),
    tick: () => agent.rotation.limitAll(),
    size: () => segmentsOf(path).reduce((sum, { from, to }) => sum + to - from, 0),
    write(lines: number) {
      const text = Array.from({ length: lines }, (_, at) => `${state.written.length}.${at}\n`).join('');
      appendFileSync(
        segmentsOf(path).at(-1)!.path,
        formatEntries(Buffer.from(text), { stream: 'stdout', timeMs: 0 }),
      );
      state.written += text;
    },
    /** Reads at most so many frames, as a client does before it loses its connection. */
    async read(frames = Number.POSITIVE_INFINITY, token = 'token') {
      let left = frames;
      for await (const { position, parts, loss } of decodeFrames(
        frameLog(entriesFrom(state.offset), {}, signal),
      )) {
        state.received += parts.map(({ bytes }) => bytes).join('');
        state.losses += Number(loss !== undefined);
        state.offset = position!.offset;
        if (--left < 0) break;
      }
      agent.holds.renew(log, token, { start: 0, offset: state.offset });
    },
    async text() {
      let text = '';
      for await (const bytes of printLog(entriesFrom(0), {})) text += bytes;
      return text;
    },
  };
}

it('a reader gets every byte once if it holds the log, and otherwise learns of each gap', async () => {
  const step = fc.oneof(fc.integer({ min: 1, max: 400 }), fc.constantFrom('tick', 'tick', 'read', 'restart'));
  await fc.assert(
    fc.property(fc.boolean(), fc.array(step, { minLength: 10, maxLength: 30 }), async (isHeld, steps) => {
      const { state, write, tick, read, restartAgent, size, text } = node({ isHeld });
      for (const each of steps)
        if (typeof each === 'number') write(each);
        else await { tick, read: () => read(1), restart: restartAgent }[each]();
      await read();
      expect(state.received === state.written).toBe(state.losses === 0);
      if (isHeld) expect(state.losses).toBe(0);
      await tick();
      await tick();
      expect(size()).toBeLessThanOrEqual(6 * maxBytes);
      const shown = await text();
      const kept = shown.replace(/^gantry: .* missing here.*\n/, '');
      expect(state.written.endsWith(kept)).toBe(true);
      expect(kept === state.written).toBe(kept === shown);
    }),
    { numRuns: 40 },
  );
});

it('pauses the output while the reader is far behind, but not while the task stops', async () => {
  const { state, write, tick, read, log, restartAgent } = node();
  write(1000);
  await tick();
  expect(state.isPaused).toBe(true);
  await read();
  await tick();
  expect(state.isPaused).toBe(false);
  write(1000);
  await tick();
  log.record.stop = { sinceMs: 0, graceSeconds: 30 };
  restartAgent();
  await tick();
  expect(state.isPaused).toBe(false);
});

it('a hold ends if the client stays away, also for the next agent, and another token cannot renew it', async () => {
  const { state, write, tick, read, size, restartAgent } = node();
  await tick();
  state.nowMs += 10 * outputHoldMs;
  write(1000);
  await tick();
  state.nowMs += outputHoldMs - 1;
  await read(0, 'guess');
  await tick();
  expect(state.isPaused).toBe(true);
  state.nowMs++;
  await tick();
  expect([state.isPaused, size() <= 6 * maxBytes]).toEqual([false, true]);
  restartAgent();
  write(1000);
  await tick();
  expect(state.isPaused).toBe(false);
  await read();
  expect(state.losses).toBe(1);
});

it('offsets stay right if the agent is killed between recording a deletion and making it', async () => {
  const { state, write, tick, read, path } = node({ isHeld: false });
  for (let files = 0; files < 5; files++) {
    write(22);
    if (files === 4) linkSync(`${path}.4`, `${path}.saved`);
    await tick();
  }
  renameSync(`${path}.saved`, `${path}.5`);
  await read();
  expect(state).toMatchObject({ losses: 0, received: state.written });
});

it('asks for the log to be reopened again only when conmon has gone on writing to the renamed file', async () => {
  const { state, write, tick, path } = node({ isHeld: false });
  renameSync(path, `${path}.1`);
  for (const lines of [1, 100, 1]) {
    write(lines);
    await tick();
  }
  expect(state.reopened).toBe(0);
  write(2000);
  await tick();
  expect(state.reopened).toBe(1);
});

it('a container that has run, and whose log is gone, does not look silent', async () => {
  const { path, log, text } = node();
  rmSync(path);
  log.container.life = {
    state: 'ended',
    termination: { cid: 'c', exitCode: 0, reason: 'Completed', startedAtMs: 0, finishedAtMs: 1 },
  };
  expect(await text()).toMatch(/^gantry: output is missing here/);
});
