// @module-tag release
/** Tests a cluster machine on which systemd runs Gantry's unit, as on most real machines. */

import { mkdirSync, rmSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { afterAll, beforeAll, describe, expect, it } from 'vitest';
import { eventually } from '../kit/eventually.ts';
import { needs, program } from '../kit/prerequisites.ts';
import { scratchPath } from '../kit/scratch-path.ts';
import { checkoutCommand } from './built-command.ts';
import { copyBuildAs } from './renamed-build.ts';
import { SystemdMachine } from './systemd-machine.ts';

/** Starting a process takes 50 ms of the guest's only core, so these tasks start none. */
const idleJob = {
  apiVersion: 'gantry.dev/v1',
  kind: 'Job',
  metadata: { name: 'idle' },
  spec: {
    type: 'Service',
    replicas: 3,
    template: {
      spec: {
        terminationGracePeriodSeconds: 1,
        tolerations: [{ key: 'gantry.dev/unconfined', operator: 'Exists' }],
        containers: [{ name: 'main', command: ['sleep', '3600'] }],
      },
    },
  },
};

describe('a machine with systemd', needs(program('systemctl'), program('linux.uml')), () => {
  const scratch = scratchPath('gantry-test-systemd-');
  let machine: SystemdMachine;
  const gantry = (...args: string[]): Promise<string> => machine.run(...checkoutCommand(...args));
  beforeAll(async () => {
    mkdirSync(scratch, { mode: 0o700 });
    machine = new SystemdMachine(scratch);
    await gantry('server', '--node-name', 's1', '--wait', '180s');
    const manifest = join(scratch, 'job.json');
    writeFileSync(manifest, JSON.stringify(idleJob));
    await gantry('apply', '-f', manifest, '--wait', '--timeout', '180s');
  });
  afterAll(async () => {
    await machine?.powerOff();
    rmSync(scratch, { recursive: true, force: true });
  });

  const property = async (name: string): Promise<string> =>
    machine.run('systemctl', 'show', 'gantry', '--value', '--property', name);
  // While the components start on the guest's only core, the API server can be too slow for the client.
  const whenResponding = (...args: string[]): Promise<string> =>
    eventually('the server responds', () => gantry(...args));
  const tasks = async (): Promise<string[]> =>
    [...(await whenResponding('get', 'tasks', '-o', 'json')).matchAll(/"pid": \d+/g)].map(([pid]) => pid);
  const isHealthy = (): Promise<unknown> =>
    eventually(
      'the node is ready',
      async () => {
        // A command that fails would take CPU time from the components that are starting.
        await machine.run('bash', '-c', ': < /dev/tcp/127.0.0.1/6443');
        const wait = ['wait', 'node/s1', '--for=condition=Ready', '--timeout=20s'];
        return (await machine.try(...checkoutCommand(...wait))) === 0;
      },
      180_000,
    );

  it('has a unit that starts at boot and logs to the journal', async () => {
    expect(await property('UnitFileState')).toBe('enabled');
    expect(await property('ActiveState')).toBe('active');
    expect(await machine.run('journalctl', '-u', 'gantry', '--no-pager')).toContain('started container main');
  });

  it('keeps its tasks running when the unit restarts', async () => {
    const before = await tasks();
    expect(before).toHaveLength(3);
    await machine.run('systemctl', 'restart', 'gantry');
    await isHealthy();
    expect(await tasks()).toEqual(before);
  });

  it('restarts a killed supervisor without restarting the components', async () => {
    // Take the oldest match, because a child of a component has the same command line until it starts its program.
    const others = async (): Promise<string> => {
      const pids = [];
      for (const component of ['api', 'controllers', 'scheduler', 'nodeagent'])
        pids.push(await machine.run('pgrep', '--oldest', '-f', `dist/${component}/.*main.js`));
      return pids.join();
    };
    const [before, supervisor] = [await others(), await property('MainPID')];
    await machine.run('kill', '-KILL', supervisor);
    await eventually('another one runs', async () => !['0', supervisor].includes(await property('MainPID')));
    expect(await others()).toBe(before);
  });

  it('runs the new build after an upgrade', async () => {
    const before = await tasks();
    await gantry('upgrade', '--to', copyBuildAs('ccccccc', scratch));
    expect(await property('ExecStart')).toContain('+ccccccc/dist/cluster/machines/main.js');
    expect(await property('ActiveState')).toBe('active');
    expect(await tasks()).toEqual(before);
  });

  it('keeps the new build when the unit restarts', async () => {
    await machine.run('systemctl', 'restart', 'gantry');
    await isHealthy();
    expect(await whenResponding('version')).toContain('.ccccccc');
  });

  it('removes the unit when the machine leaves', async () => {
    await gantry('leave', '--force', '--timeout', '1s');
    expect(await property('LoadState')).toBe('not-found');
    expect(await machine.try('pgrep', '-f', 'dist/(api|controllers|scheduler|nodeagent|cluster)/')).toBe(1);
  });
});
