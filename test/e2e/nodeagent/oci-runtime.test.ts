// @module-tag ci
/** Tests the intermediate states of runc and conmon that a restarted agent may find. */
import { randomBytes } from 'node:crypto';
import { mkdtempSync, readFileSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { afterEach, beforeEach, expect, test } from 'vitest';
import { silentLogger } from '../../../lib/logger.ts';
import { type Cgroups, detectCgroups } from '../../../nodeagent/cgroup/cgroups.ts';
import { OciRuntime } from '../../../nodeagent/runtime/oci/oci-runtime.ts';
import { identify, isRunning, type ProcessId } from '../../../nodeagent/runtime/process-id.ts';
import { eventually } from '../../kit/eventually.ts';
import { tracesOf } from './machine-traces.ts';

const marker = `gantry-test-${randomBytes(3).toString('hex')}`;
const runDirectory = `/run/${marker}`;
const cid = 'c-0';
let rootDirectory: string;
let runtime: OciRuntime;
let cgroups: Cgroups;

beforeEach(async () => {
  rootDirectory = mkdtempSync(join(tmpdir(), `${marker}-`));
  runtime = new OciRuntime({ rootDirectory, runDirectory, logger: silentLogger });
  cgroups = (await detectCgroups()) as Cgroups;
});
afterEach(async () => {
  await runtime.delete(cid);
  await runtime.close();
  await cgroups.killAll(`/${marker}`);
  await cgroups.remove(`/${marker}`);
  for (const directory of [rootDirectory, runDirectory]) rmSync(directory, { recursive: true, force: true });
  expect(tracesOf(marker)).toEqual([]);
});

async function createUnderFrozenConmon(...args: string[]): Promise<{ place: string; conmon: ProcessId }> {
  const refusal = await runtime.create({
    cid,
    cgroupPath: `/${marker}/task`,
    logPath: join(rootDirectory, 'log'),
    hostname: 'web-0-0',
    args,
    env: ['PATH=/bin:/usr/bin'],
    workingDir: '/',
    user: { uid: 0, gid: 0 },
    root: { from: 'host' },
    readOnlyRoot: false,
    mounts: [],
    limits: { cpuShares: 100, pids: 64, oomScoreAdj: 0 },
  });
  expect(refusal).toBeUndefined();
  const place = join(runDirectory, 'c', cid);
  const conmon = identify(Number(readFileSync(join(place, 'conmon.pid'), 'utf8')));
  process.kill(conmon.pid, 'SIGSTOP');
  return { place, conmon };
}

test('a container that ran is not mistaken for a half-created one, and reports its exit even if conmon was frozen', async () => {
  const { place } = await createUnderFrozenConmon('sh', '-c', 'exit 3');
  await runtime.start(cid);
  const known = join(place, 'process.json');
  const first: ProcessId = JSON.parse(readFileSync(known, 'utf8'));
  await eventually('it has ended', () => !isRunning(first));
  // Simulate an agent that was killed before it recorded the container's process.
  rmSync(known);
  expect((await runtime.state(cid)).status).toMatch(/running|exited/);
  await eventually('its end is known', async () => (await runtime.state(cid)).status === 'exited');
  expect(await runtime.state(cid)).toMatchObject({ exitCode: 3 });
});

test('a frozen conmon is killed when its container is deleted', async () => {
  const { conmon } = await createUnderFrozenConmon('sleep', '600');
  await runtime.start(cid);
  await runtime.delete(cid);
  await eventually('it is gone', () => !isRunning(conmon));
});
