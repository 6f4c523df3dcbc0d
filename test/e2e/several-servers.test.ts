/** Three servers made with one command each: any of them may be lost, and the first may leave. */
import { afterAll, beforeAll, expect, it } from 'vitest';
import { type SeparateMachine, separateMachines } from './separate-machines.ts';

let first: SeparateMachine;
let second: SeparateMachine;
let third: SeparateMachine;
let remove: (() => Promise<void>) | undefined;

beforeAll(async () => {
  const made = await separateMachines('s1', 's2', 's3');
  ({ s1: first, s2: second, s3: third } = made.machines);
  remove = made.remove;
  await first.run('server', '--node-name', 's1', '--no-agent');
  await join(second);
  await join(third);
});
afterAll(() => remove?.());

async function join(machine: SeparateMachine, by = first): Promise<void> {
  const { stdout } = await by.gantry('token', 'create', '--server');
  const [token = ''] = /[\w-]+\.[\w-]+\.[\w-]+/.exec(stdout) ?? [];
  await machine.run(
    'join',
    by.address,
    '--server',
    '--token',
    token,
    '--node-name',
    machine.name,
    '--no-agent',
  );
}

const write = (machine: SeparateMachine, name: string): Promise<void> =>
  machine.apply({ apiVersion: 'v1', kind: 'ConfigMap', metadata: { name } });
const read = async (machine: SeparateMachine, name: string): Promise<string> =>
  (await machine.gantry('get', 'configmap', name, '-o', 'name')).stdout;

it('what was written through one is read through each, also while one is dead', async () => {
  await write(first, 'one');
  expect(await read(third, 'one')).toBe('configmap/one');
  expect(Object.keys(first.parts).sort()).toEqual([
    'apiserver',
    'controllers',
    'dashboard',
    'etcd',
    'scheduler',
  ]);
  await first.kill();
  await write(second, 'two');
  // Its own server is gone, and its kubeconfig knows the others.
  expect(await read(first, 'two')).toBe('configmap/two');
  await first.run('server');
});

it('a server whose machine is lost is replaced under its name', async () => {
  await third.lose();
  await join(third, second);
  expect(await read(third, 'two')).toBe('configmap/two');
});

it('the first leaves, and the others go on', async () => {
  await first.run('leave');
  expect(first.traces()).toEqual([]);
  await write(second, 'three');
  expect(await read(third, 'three')).toBe('configmap/three');
});
