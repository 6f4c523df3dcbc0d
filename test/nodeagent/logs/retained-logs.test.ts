import { mkdirSync, mkdtempSync, readdirSync, rmSync, utimesSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { afterEach, beforeEach, expect, it } from 'vitest';
import { VirtualClock } from '../../../lib/clock.ts';
import { silentLogger } from '../../../lib/logger.ts';
import { RetainedLogs } from '../../../nodeagent/logs/retained-logs.ts';
import type { TaskRecord } from '../../../nodeagent/task/task-record.ts';

const now = Date.parse('2030-01-07T12:00:00Z');
const hour = 3_600_000;
let logDirectory: string;
beforeEach(() => {
  logDirectory = mkdtempSync(join(tmpdir(), 'gantry-test-logs-'));
});
afterEach(() => rmSync(logDirectory, { recursive: true }));

function keeping(keepMs: number, keepBytes: number): RetainedLogs {
  const clock = new VirtualClock(now);
  return new RetainedLogs({ logDirectory, keepMs, keepBytes, clock, logger: silentLogger });
}

async function keptLogs(keepMs = 24 * hour): Promise<RetainedLogs> {
  const kept = keeping(keepMs, 2500);
  for (const [uid, bytes, hours] of [
    ['old', 1000, 25],
    ['middle', 1000, 3],
    ['large', 1000, 2],
    ['new', 900, 1],
    ['silent', 0, 1],
  ] as const) {
    mkdirSync(join(logDirectory, uid, 'main'), { recursive: true });
    if (bytes > 0) writeFileSync(join(logDirectory, uid, 'main/0.log'), 'x'.repeat(bytes));
    await kept.keep({ uid } as TaskRecord);
    const seconds = (now - hours * hour) / 1000;
    if (readdirSync(logDirectory).includes(uid))
      utimesSync(join(logDirectory, uid, 'task.json'), seconds, seconds);
  }
  mkdirSync(join(logDirectory, 'running'));
  return kept;
}

it('logs of deleted tasks are retained within an age and size limit, newest first; running tasks are unaffected', async () => {
  const kept = await keptLogs();
  expect(readdirSync(logDirectory).sort()).toEqual(['large', 'middle', 'new', 'old', 'running']);
  expect(await kept.find('old')).toEqual({ uid: 'old' });
  expect(await kept.find('../old')).toBeUndefined();
  await kept.loop().start().stop();
  expect(readdirSync(logDirectory).sort()).toEqual(['large', 'new', 'running']);
  await keeping(24 * hour, 0)
    .loop()
    .start()
    .stop();
  expect(readdirSync(logDirectory)).toEqual(['running']);
});

it('the logs of a deleted task can be found while its record is being written', async () => {
  mkdirSync(join(logDirectory, 'gone'));
  writeFileSync(join(logDirectory, 'gone/0.log'), 'x');
  const kept = keeping(hour, 2500);
  const writing = kept.keep({ uid: 'gone' } as TaskRecord);
  expect(await kept.find('gone')).toEqual({ uid: 'gone' });
  await writing;
});

it('logs are deleted with their task if retention is disabled', async () => {
  await keptLogs(0);
  expect(readdirSync(logDirectory)).toEqual(['running']);
});

it('logs stay long enough to be archived even if retention is disabled', async () => {
  const clock = new VirtualClock(Date.now());
  const place = { logDirectory, clock, logger: silentLogger };
  const kept = new RetainedLogs({ ...place, keepMs: 0, keepBytes: 2500, areCopied: true });
  mkdirSync(join(logDirectory, 'gone'));
  writeFileSync(join(logDirectory, 'gone/0.log'), 'x');
  await kept.keep({ uid: 'gone' } as TaskRecord);
  await clock.advance(60_000);
  await kept.loop().start().stop();
  expect(readdirSync(logDirectory)).toEqual(['gone']);
  await clock.advance(600_000);
  await kept.loop().start().stop();
  expect(readdirSync(logDirectory)).toEqual([]);
});
