import { type ChildProcess, spawn } from 'node:child_process';
import { mkdirSync, mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { afterEach, beforeEach, expect, it, vi } from 'vitest';
import { VirtualClock } from '../../../lib/clock.ts';
import { silentLogger } from '../../../lib/logger.ts';
import { OciRuntime } from '../../../nodeagent/runtime/oci/oci-runtime.ts';
import { identify } from '../../../nodeagent/runtime/process-id.ts';
import { UnconfinedRuntime } from '../../../nodeagent/runtime/unconfined-runtime.ts';
import { patience } from '../../kit/eventually.ts';

let directory: string;
/**
 * Stands in for an unkillable process. It is not a process group leader, and the runtime's runc is a no-op.
 */
let undying: ChildProcess;
beforeEach(() => {
  undying = spawn('sleep', ['600']);
  directory = mkdtempSync(join(tmpdir(), 'gantry-undying-'));
});
afterEach(() => {
  undying.kill();
  rmSync(directory, { recursive: true });
});

function leave(place: string): void {
  mkdirSync(join(directory, place), { recursive: true });
  writeFileSync(join(directory, place, 'process.json'), JSON.stringify(identify(undying.pid ?? 0)));
}

it("a container that cannot be killed stays in the runtime's list", async () => {
  leave('run/c/stuck');
  const place = { rootDirectory: directory, runDirectory: join(directory, 'run') };
  const runtime = new OciRuntime({ ...place, logger: silentLogger, runc: 'false' });
  await expect(runtime.delete('stuck')).rejects.toThrow('failed to kill container stuck');
  expect(await runtime.list()).toEqual(['stuck']);
});

it("deleting an unkillable unconfined process times out, and it stays in the runtime's list", async () => {
  leave('p/stuck');
  const clock = new VirtualClock();
  const place = { rootDirectory: directory, runDirectory: directory };
  const runtime = new UnconfinedRuntime({ ...place, logger: silentLogger, clock });
  const outcome = runtime.delete('stuck').catch((error: Error) => error.message);
  await vi.waitFor(async () => {
    await clock.advance(5000);
    expect(await Promise.race([outcome, undefined])).toContain('is still running after SIGKILL');
  }, patience);
  expect(await runtime.list()).toContain('stuck');
});
