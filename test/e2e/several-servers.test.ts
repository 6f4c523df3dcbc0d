// @module-tag ci
/**
 * Tests a cluster of three servers: it survives the loss of one, recovers from the loss of two, follows a
 * change of address, lets the first leave, and is restored onto new machines.
 */
import { X509Certificate } from 'node:crypto';
import { existsSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { afterAll, beforeAll, describe, expect, it } from 'vitest';
import type { Lease } from '../../api/kinds/resources.ts';
import { profileAnnotation } from '../../scheduler/scheduler-lease.ts';
import { eventuallyPasses } from '../kit/eventually.ts';
import type { SeparateMachine } from '../kit/world/separate-machine.ts';
import { separateMachines } from '../kit/world/world.ts';

let first: SeparateMachine;
let second: SeparateMachine;
let third: SeparateMachine;
let remove: (() => Promise<void>) | undefined;

const ranges = ['--cluster-cidr', '172.20.0.0/16', '--service-cidr', '172.21.0.0/20'];

beforeAll(async () => {
  const made = await separateMachines('s1', 's2', 's3');
  ({ s1: first, s2: second, s3: third } = made.machines);
  remove = made.remove;
  await first.run(
    'server',
    '--node-name',
    's1',
    '--no-agent',
    ...ranges,
    '--scheduler',
    'default-scheduler=spread',
  );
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
const status = async (machine: SeparateMachine): Promise<string> =>
  (await machine.tryGantry('status')).stdout;

it("joining servers use the first server's address ranges", () => {
  const commandOf = (name: string): string =>
    readFileSync(`/proc/${third.parts[name]}/cmdline`, 'utf8').replaceAll('\0', ' ');
  expect(commandOf('apiserver')).toContain('--service-cidr 172.21.0.0/20');
  expect(commandOf('controllers')).toContain('--cluster-cidr 172.20.0.0/16');
  const certificate = new X509Certificate(readFileSync(`${third.directory}/config/pki/apiserver.crt`));
  expect(certificate.checkIP('172.21.0.1')).toBe('172.21.0.1');
});

/** Returns the profile that the leader of each scheduler has published. */
async function profiles(machine: SeparateMachine): Promise<unknown[]> {
  const { stdout } = await machine.gantry('get', 'leases', '-n', 'kube-system', '-o', 'json');
  const { items } = JSON.parse(stdout) as { items: Lease[] };
  return items
    .flatMap(({ metadata }) => metadata.annotations?.[profileAnnotation] ?? [])
    .map((text) => JSON.parse(text));
}

it('one server sets the schedulers of all, and refuses an invalid profile before it changes anything', async () => {
  await expect(second.run('server', '--scheduler', 'default-scheduler=sprad')).rejects.toThrow(
    'unknown scheduler profile',
  );
  expect(await profiles(third)).toEqual([{ extends: 'spread' }]);
  const [profile, plugins] = [`${second.directory}/profile.yaml`, `${second.directory}/plugins.cjs`];
  writeFileSync(profile, 'plugins: plugins.cjs');
  writeFileSync(plugins, "exports.default = { name: 'Even', score: () => 50 };");
  await second.run('server', '--scheduler', 'default-scheduler=spread', '--scheduler', `even=${profile}`);
  expect(await profiles(third)).toMatchObject([
    { extends: 'spread' },
    { plugins: expect.stringContaining('plugins.cjs@') },
  ]);
  for (const file of [profile, plugins]) rmSync(file);
  await third.run('server', '--scheduler', 'default-scheduler=hybrid');
  expect(await profiles(first)).toEqual([{ extends: 'hybrid' }]);
});

it('a write through one server is readable through the others, even while one is down', async () => {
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
  // If etcd's leader was on that server, the others refuse writes until they have elected a new one.
  await eventuallyPasses(() => write(second, 'two'));
  // The local server is down, so the client falls back to the other servers in its kubeconfig.
  expect(await read(first, 'two')).toBe('configmap/two');
  await eventuallyPasses(async () => expect(await status(second)).toMatch(/^API server s1 +NOT WORKING/m));
  await first.run('server');
  expect(await profiles(first)).toEqual([{ extends: 'hybrid' }]);
});

describe('after a loss or a change', { tags: ['release'] }, () => {
  it('a lost server can be replaced under the same name', async () => {
    await third.lose();
    // Creating a join token is a write, which fails while the others elect a new leader of etcd.
    await eventuallyPasses(() => write(second, 'elected'));
    await join(third, second);
    expect(await read(third, 'two')).toBe('configmap/two');
  });

  it('the survivor of three recovers the quorum with every write, and the cluster grows back to three', async () => {
    const recover = () => first.run('server', '--recover-quorum');
    await expect(recover()).rejects.toThrow('still has a quorum');
    await write(third, 'last');
    // The read makes sure that the survivor knows that the write is committed.
    expect(await read(first, 'last')).toBe('configmap/last');
    await Promise.all([second.kill(), third.lose()]);
    // The first row of the status shows the error that every request returns.
    expect(await status(first)).toMatch(/^API server +NOT WORKING .* 'gantry server --recover-quorum'/m);

    const [, copy = ''] = /before the recovery is in (\S+);/.exec((await recover()).stdout) ?? [];
    expect(existsSync(`${copy}/member/snap/db`)).toBe(true);
    rmSync(copy, { recursive: true });
    const { stdout } = await first.gantry('get', 'configmap', 'one', 'two', 'last', '-o', 'name');
    expect(stdout).toBe('configmap/one\nconfigmap/two\nconfigmap/last');

    // The second server still has its old data, but must not start from it.
    await expect(second.run('server')).rejects.toThrow('server s2 was removed from the etcd');
    await join(second);
    await join(third);
    expect(await read(third, 'last')).toBe('configmap/last');
    expect(await status(second)).toContain('3 of 3 voting members healthy; tolerates 1 failure');
  }, 300_000);

  it('a server with a new address updates its etcd peer URL', async () => {
    await third.changeAddress(33);
    await third.run('server', '--address', third.address);
    await eventuallyPasses(async () => {
      const rows = await status(second);
      expect(rows).toMatch(new RegExp(`^etcd s3 +ok +https://${third.address}:2380`, 'm'));
      expect(rows).toContain('3 of 3 voting members healthy');
    });
  });

  it('the first server can leave, and the others keep working', async () => {
    await first.run('leave');
    expect(first.traces()).toEqual([]);
    await write(second, 'three');
    expect(await read(third, 'three')).toBe('configmap/three');
  });

  it('a server can join a new cluster that was restored from a backup', async () => {
    const [backup, keys] = [`${second.directory}/today.backup`, `${second.directory}/cluster.keys`];
    await second.gantry('backup', backup);
    await second.gantry('key', 'save', keys);
    await Promise.all([second.kill(), third.lose()]);

    await first.run('server', '--node-name', 's1', '--no-agent', ...ranges);
    await first.gantry('key', 'add', keys);
    await first.gantry('restore', backup, '--yes');
    await join(third);
    expect(await read(third, 'three')).toBe('configmap/three');
  });

  it('removing a lost server removes its etcd member', async () => {
    await third.lose();
    expect((await first.gantry('remove', 'node/s3')).stdout).toContain('etcd member s3 removed');
    expect(await status(first)).toContain('1 of 1 voting members healthy');
  });

  it('a server without an agent runs a Probe of a task that has its own address', async () => {
    const { stdout } = await first.gantry('token', 'create');
    const [token = ''] = /[\w-]+\.[\w-]+\.[\w-]+/.exec(stdout) ?? [];
    await third.run('join', first.address, '--token', token, '--node-name', 's4');
    const metadata = { name: 'web', labels: { app: 'web' } };
    const containers = [{ name: 'main', command: ['busybox', 'httpd', '-f', '-p', '8080', '-h', '/tmp'] }];
    const items = [
      { kind: 'Task', spec: { hostNetwork: false, terminationGracePeriodSeconds: 0, containers } },
      { apiVersion: 'v1', kind: 'Service', spec: { selector: metadata.labels, ports: [{ port: 8080 }] } },
      { kind: 'Probe', spec: { tcp: { host: 'web', port: 8080 }, periodSeconds: 5 } },
    ].map((item) => ({ apiVersion: 'gantry.dev/v1', metadata, ...item }));
    const file = `${first.directory}/probe.json`;
    writeFileSync(file, JSON.stringify({ apiVersion: 'v1', kind: 'List', items }));
    await first.gantry('apply', '-f', file);
    await eventuallyPasses(async () =>
      expect((await first.gantry('get', 'probe', 'web')).stdout).toMatch(/^web +Up /m),
    );
  });
});
