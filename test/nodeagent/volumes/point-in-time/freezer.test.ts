/** A frozen task always thaws. An ordinary file stands in for the cgroup's; test/e2e/local-volumes/snapshots.suite.ts uses real ones. */
import { mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { execa } from 'execa';
import { afterAll, beforeEach, expect, it } from 'vitest';
import { systemClock as clock } from '../../../../lib/clock.ts';
import { PauseTooLong, whileFrozen } from '../../../../nodeagent/volumes/point-in-time/freezer.ts';
import { eventually } from '../../../kit/eventually.ts';

const directory = mkdtempSync(join(tmpdir(), 'gantry-freezer-'));
const file = join(directory, 'cgroup.freeze');
const state = (): string => readFileSync(file, 'utf8').trim();
const freezers = [{ file, frozen: '1', thawed: '0', isFrozen: () => state() === '1' }];
beforeEach(() => writeFileSync(file, '0'));
afterAll(() => rmSync(directory, { recursive: true }));

it('tasks are frozen during the work, and thaw even if it fails', async () => {
  const work = () => Promise.reject(new Error(`failed in state ${state()}`));
  await expect(whileFrozen({ freezers, maxSeconds: 600, clock }, work)).rejects.toThrow('failed in state 1');
  expect(state()).toBe('0');
});

it('work that outlasts the limit is aborted and does not count as done', async () => {
  const work = (thawed: AbortSignal) =>
    new Promise<void>((resolve) => thawed.addEventListener('abort', () => resolve()));
  await expect(whileFrozen({ freezers, maxSeconds: 0.2, clock }, work)).rejects.toThrow(PauseTooLong);
  expect(state()).toBe('0');
});

it('tasks thaw when the process that froze them is killed', async () => {
  const module = new URL('../../../../nodeagent/volumes/point-in-time/freezer.ts', import.meta.url);
  const clockModule = new URL('../../../../lib/clock.ts', import.meta.url);
  const script = `const { whileFrozen } = await import(${JSON.stringify(module)});
    const { systemClock: clock } = await import(${JSON.stringify(clockModule)});
    const freezers = [{ file: ${JSON.stringify(file)}, frozen: '1', thawed: '0', isFrozen: () => true }];
    await whileFrozen({ freezers, maxSeconds: 600, clock }, () => new Promise(() => {}));`;
  const agent = execa(process.execPath, ['--input-type=module', '-e', script], {
    reject: false,
  });
  await eventually('the tasks are frozen', () => state() === '1').finally(() => agent.kill('SIGKILL'));
  expect((await agent).signal).toBe('SIGKILL');
  expect(await eventually('the tasks thaw', () => state() === '0')).toBe(true);
});
