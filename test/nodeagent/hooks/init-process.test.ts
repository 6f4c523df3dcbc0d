import { once } from 'node:events';
import { execa } from 'execa';
import { expect, it } from 'vitest';
import { fetchHook } from '../../../nodeagent/hooks/fetch.ts';
import type { Start } from '../../../nodeagent/hooks/hook.ts';
import { initCommand } from '../../../nodeagent/hooks/init-process.ts';
import { linux, needs, root } from '../../kit/prerequisites.ts';

const startOf = (command: string, spec: object = {}) =>
  ({
    node: { cgroups: {}, programs: { node: process.execPath, directory: '/dist' } },
    root: { from: 'host' },
    container: { command: [command] },
    spec: { args: [command], ...spec },
  }) as unknown as Start;

const init = initCommand(startOf(''));
const underInit = (script: string) => [...init.slice(1), process.execPath, '-e', script];

it.each(['gantry-deploy', 'gantry-build', 'gantry-fetch', 'gantry-ingress', 'gantry-storage'])(
  '%s runs under an init process, whatever job it belongs to',
  async (command) => {
    const start = startOf(command);
    await fetchHook(start);
    expect(start.spec.args?.slice(0, 4)).toEqual(['/bin/sh', '-c', init[2], 'init']);
  },
);

it('a container that shares a PID namespace gets no second init process', () => {
  expect(initCommand(startOf('', { sharedProcesses: {} }))).toEqual([]);
});

it('orphans of the program do not remain as zombies', needs(linux, root), async () => {
  const script = `const orphan = Number(require('child_process').execSync('(true & echo $!)'));
    setInterval(() => require('fs').existsSync('/proc/' + orphan) || process.exit(7), 10);`;
  const isolated = ['--pid', '--kill-child', '--mount-proc', init[0]!, ...underInit(script)];
  expect(
    await execa('unshare', isolated, { reject: false, timeout: 20_000, killSignal: 'SIGKILL' }),
  ).toMatchObject({
    exitCode: 7,
  });
});

it('the program gets the input and the signals, and its exit code is that of the container', async () => {
  const script = `process.stdin.pipe(process.stdout);
    process.on('SIGHUP', () => console.log('reloaded'));
    process.on('SIGTERM', () => process.exit(5));`;
  const child = execa(init[0]!, underInit(script), { reject: false });
  child.stdin.write('input\n');
  await once(child.stdout, 'data');
  child.kill('SIGHUP');
  await once(child.stdout, 'data');
  child.kill('SIGTERM');
  expect(await child).toMatchObject({ exitCode: 5, stdout: 'input\nreloaded', stderr: '' });
});
