import { mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { expect, it, onTestFinished } from 'vitest';
import { createMachineHome, machineHome } from '../../../cluster/install/machine-home.ts';
import { superviseMachine } from '../../../cluster/install/supervised-machine.ts';
import { readComponents } from '../../../cluster/supervisor.ts';
import { systemClock } from '../../../lib/clock.ts';
import { silentLogger } from '../../../lib/logger.ts';

it('starts after a reboot has removed the run directory', async () => {
  const scratch = mkdtempSync(join(tmpdir(), 'gantry-reboot-'));
  const home = machineHome({ config: scratch, data: scratch, run: join(scratch, 'run/gantry') });
  await createMachineHome(home);
  rmSync(home.run, { recursive: true });
  const machine = superviseMachine(home, {
    installation: { node: process.execPath, dist: scratch },
    isRoot: false,
    hasLogs: true,
    clock: systemClock,
    logger: silentLogger,
  });
  onTestFinished(async () => {
    await machine.handOver();
    rmSync(scratch, { recursive: true });
  });
  await machine.start();
  expect((await readComponents(home)).supervisor?.pid).toBe(process.pid);
});
