// @module-tag ci
/**
 * Tests what node add-ons need from the container runtime: host namespaces, host paths, propagation, sysctls.
 */
import {
  existsSync,
  mkdirSync,
  mkdtempSync,
  readdirSync,
  readFileSync,
  readlinkSync,
  rmSync,
  writeFileSync,
} from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { afterAll, beforeAll, describe, expect, it } from 'vitest';
import { ConfigMap, type Task } from '../../../api/kinds/resources.ts';
import type { Container } from '../../../api/kinds/tasks/task-spec.ts';
import type { VolumeMount } from '../../../api/kinds/tasks/task-volume-mounts.ts';
import { runCommand } from '../../../nodeagent/command.ts';
import { TaskNetworks } from '../../../nodeagent/network/task-networks.ts';
import { removeTaskDirectory } from '../../../nodeagent/volumes/task-directory.ts';
import { eventually } from '../../kit/eventually.ts';
import { LocalAgent } from './local-agent.ts';
import { tracesOf } from './machine-traces.ts';

const mount = (name: string, mountPath: string, changes: Partial<VolumeMount> = {}): VolumeMount => ({
  name,
  mountPath,
  readOnly: false,
  ...changes,
});
const sh = (script: string): string[] => ['sh', '-c', script];
const privileged = { privileged: true };

/** Mounts a tmpfs that holds one file. */
async function mountDisk(path: string, ...options: string[]): Promise<void> {
  mkdirSync(path, { recursive: true });
  await runCommand('mount', ['-t', 'tmpfs', ...options, 'tmpfs', path]);
  writeFileSync(join(path, 'file'), 'data\n');
}

describe.each(['oci', 'cri'] as const)('with the driver %s,', (driver) => {
  const agent = new LocalAgent(driver);
  const host = mkdtempSync(join(tmpdir(), 'gantry-host-'));
  const [shared, unshared] = [join(host, 'shared'), join(host, 'private')];
  const up = (): Promise<void> =>
    agent.up({
      allowedHostPaths: [{ path: '/', writable: true }],
      allowedUnsafeSysctls: ['kernel.msg*'],
      networks: new TaskNetworks({ runDirectory: agent.runDirectory, subnets: () => [] }),
    });
  beforeAll(async () => {
    await mountDisk(shared, '--make-shared');
    await mountDisk(unshared, '--make-private');
    await mountDisk(join(unshared, 'disk'));
    await up();
  });
  afterAll(async () => {
    await agent.remove().finally(() => removeTaskDirectory(host));
  });

  const said = (task: Task, container = 'main'): string =>
    readFileSync(agent.logOf(task, container), 'utf8').replaceAll(/^\S+ std(out|err) [FP] /gm, '');

  async function outputOf(
    name: string,
    main: Partial<Container>,
    spec: Partial<Task['spec']>,
  ): Promise<string> {
    await agent.create(name, main, { restartPolicy: 'Never', ...spec });
    const task = await agent.over(name);
    expect(task.status.containerStatuses?.[0]?.state.terminated).toMatchObject({ exitCode: 0 });
    const text = said(task);
    await agent.delete(name);
    return text;
  }

  it("a node exporter sees the node's processes, IPC, /proc, /sys, /dev and file systems", async () => {
    const paths = { root: '/', proc: '/proc', sys: '/sys', dev: '/dev' };
    const volumes = Object.entries(paths).map(([name, path]) => ({ name, hostPath: { path } }));
    const volumeMounts = volumes.map(({ name }) => mount(name, `/host/${name}`, { readOnly: true }));
    const command = sh(
      `set -e; for ns in pid ipc uts; do readlink /proc/self/ns/$ns; done; cat /host/root${unshared}/disk/file
      test -d /host/proc/${process.pid}; test -d /host/sys/kernel; head -c 1 /host/dev/zero | wc -c
      cat /dev/shm/${agent.marker}; chroot /host/root /bin/true`,
    );
    writeFileSync(`/dev/shm/${agent.marker}`, 'memory\n');
    const output = await outputOf(
      'exporter',
      { command, volumeMounts },
      { hostPID: true, hostIPC: true, volumes },
    ).finally(() => rmSync(`/dev/shm/${agent.marker}`));
    const namespaces = ['pid', 'ipc', 'uts'].map((type) => readlinkSync(`/proc/self/ns/${type}`));
    expect(output.trim().split('\n')).toEqual([...namespaces, 'data', '1', 'memory']);
  });

  it('a hostPID container survives an agent restart, and its exit kills its processes and no others', async () => {
    const daemon = (name: string): string => `setsid sh -c 'sleep 1000; : ${name}' >/dev/null 2>&1 &`;
    const [first, second] = [`${agent.marker}-first`, `${agent.marker}-second`];
    // The main process has the daemon's name in its command line too.
    const count = (name: string): number => tracesOf(name).length;
    const other = { name: 'other', command: sh(`${daemon(second)} sleep 1000`) } as Container;
    const readinessProbe = {
      exec: { command: ['test', '-d', `/proc/${process.pid}`] },
      periodSeconds: 1,
      timeoutSeconds: 30,
      successThreshold: 1,
      failureThreshold: 3,
    };
    await agent.create(
      'daemons',
      {
        command: sh(`${daemon(first)} until [ -e /tmp/go ]; do sleep 0.1; done`),
        readinessProbe,
      } as Partial<Container>,
      { hostPID: true, restartPolicy: 'Never', containers: [other] },
    );
    const task = await agent.until('daemons', 'is ready', ({ status }) =>
      Boolean(status.containerStatuses?.every(({ ready }) => ready)),
    );
    await eventually('the daemons run', () => count(first) >= 2 && count(second) >= 1);
    await agent.stop();
    await up();
    writeFileSync(agent.inside(task, '/tmp/go'), '');
    await eventually("the first container's daemon is gone", () => count(first) === 0);
    expect(count(second)).toBeGreaterThan(0);
    await agent.delete('daemons');
    expect(count(second)).toBe(0);
  });

  it('mounts propagate as requested, and cleanup leaves them and their files on the node', async () => {
    mkdirSync(join(shared, 'part'));
    const volumeMounts = [
      mount('node', '/both', { mountPropagation: 'Bidirectional' }),
      mount('node', '/in', { mountPropagation: 'HostToContainer' }),
      mount('node', '/part', { mountPropagation: 'Bidirectional', subPath: 'part' }),
      mount('node', '/none'),
    ];
    const script = `set -e; for d in /both/part/out /in/kept; do mkdir $d; mount -t tmpfs t $d; echo x >$d/file; done
      until [ -e /in/part/late/file ]; do sleep 0.1; done; cat /part/late/file; ls /none/part/late`;
    const output = outputOf(
      'plugin',
      { command: sh(script), volumeMounts, securityContext: privileged },
      { volumes: [{ name: 'node', hostPath: { path: shared } }] },
    );
    await eventually('the mount reaches the node', () => existsSync(join(shared, 'part/out/file')));
    await mountDisk(join(shared, 'part/late'));
    expect(await output).toBe('data\n');
    const files = ['part/out/file', 'part/late/file', 'kept/file'];
    expect(files.map((file) => existsSync(join(shared, file)))).toEqual([true, true, false]);
  });

  it("a container without an image can mount the node's files into an emptyDir, which outlive the task", async () => {
    const plugin = {
      name: 'plugin',
      resources: {},
      command: sh('mkdir /scratch/node && mount --bind /node /scratch/node'),
      securityContext: privileged,
      volumeMounts: [
        mount('scratch', '/scratch', { mountPropagation: 'Bidirectional' }),
        mount('node', '/node'),
      ],
    };
    const volumeMounts = [mount('scratch', '/scratch', { mountPropagation: 'HostToContainer' })];
    const volumes = [
      { name: 'scratch', emptyDir: {} },
      { name: 'node', hostPath: { path: unshared } },
    ];
    const main = { command: sh('cat /scratch/node/file'), volumeMounts };
    expect(await outputOf('fuse', main, { initContainers: [plugin], volumes })).toBe('data\n');
    expect(readFileSync(join(unshared, 'file'), 'utf8')).toBe('data\n');
    expect(tracesOf(agent.marker).filter((line) => line.includes('/volumes/'))).toEqual([]);
  });

  it('recursiveReadOnly makes submounts read-only', async () => {
    const volumeMounts = [
      mount('node', '/all', { readOnly: true, recursiveReadOnly: 'Enabled' }),
      mount('node', '/top', { readOnly: true }),
    ];
    const command = sh(
      'cat /all/disk/file; for d in /all /all/disk /top /top/disk; do touch $d/new 2>/dev/null && echo $d; done',
    );
    const volumes = [{ name: 'node', hostPath: { path: unshared } }];
    await agent.create('recursive', { command, volumeMounts }, { volumes, restartPolicy: 'Never' });
    const task = await agent.over('recursive');
    expect(said(task)).toBe('data\n/top/disk\n');
    expect(task.status.containerStatuses?.[0]).toMatchObject({
      state: { terminated: { exitCode: 0 } },
      volumeMounts: [
        { name: 'node', mountPath: '/all', readOnly: true, recursiveReadOnly: 'Enabled' },
        { name: 'node', mountPath: '/top', readOnly: true, recursiveReadOnly: 'Disabled' },
      ],
    });
    await agent.delete('recursive');
  });

  it('volumes can be mounted inside read-only volumes', async () => {
    const metadata = { namespace: 'default', name: 'app' };
    await agent.client.create(ConfigMap, { metadata, data: { key: 'value\n' } });
    const volumes = [
      { name: 'config', configMap: { name: 'app', defaultMode: 0o644 } },
      { name: 'scratch', emptyDir: {} },
    ];
    const volumeMounts = [
      mount('config', '/app'),
      mount('scratch', '/app/a/scratch', { readOnly: true }),
      mount('config', '/app/a/scratch/keys'),
      mount('config', '/app/copy', { subPath: 'key' }),
    ];
    const command = sh('cat /app/key /app/copy /app/a/scratch/keys/key');
    expect(await outputOf('nested', { command, volumeMounts }, { volumes })).toBe('value\n'.repeat(3));
  });

  it("sysctls apply to the task's namespaces and not to the node", async () => {
    const values = {
      'kernel/msgmax': '4321',
      ...(driver === 'oci' ? { 'net/ipv4/tcp_keepalive_time': '123' } : {}),
    };
    const files = Object.keys(values).map((name) => `/proc/sys/${name}`);
    const onNode = (): string[] => files.map((file) => readFileSync(file, 'utf8'));
    const before = onNode();
    const sysctls = Object.entries(values).map(([name, value]) => ({ name, value }));
    // containerd needs an address for a network namespace, and this node has none to give.
    const network = driver === 'oci' ? { hostNetwork: false, offline: true } : {};
    const output = await outputOf(
      'tuned',
      { command: ['cat', ...files] },
      { ...network, securityContext: { sysctls } },
    );
    expect(output.trim().split('\n')).toEqual(Object.values(values));
    expect(onNode()).toEqual(before);
  });

  const ownNetwork = { hostNetwork: false, offline: true };
  const ipcCases: [string, Partial<Task['spec']>][] = [["the node's network", {}]];
  if (driver === 'oci')
    ipcCases.push(
      ['their own network', ownNetwork],
      ["the node's users", { hostUsers: true }],
      ['a shared process namespace', { shareProcessNamespace: true }],
    );

  it.each(ipcCases)('containers with %s share IPC and /dev/shm within their task', async (_case, spec) => {
    const script = 'set -e; readlink /proc/self/ns/ipc; touch /dev/mqueue/$0 /dev/shm/$0';
    const command = (name: string): string[] => [...sh(`${script}; trap exit TERM; sleep 1000 & wait`), name];
    const other = { name: 'other', command: command('other') } as Container;
    await agent.create('ipc', { command: command('main') }, { ...spec, containers: [other] });
    const task = await agent.running('ipc');
    const files = (path: string): string => readdirSync(agent.inside(task, path)).sort().join();
    await eventually('both have written', () => files('/dev/shm') === 'main,other');
    expect(files('/dev/mqueue')).toBe('main,other');
    expect(readFileSync(`/proc/${task.status.containerStatuses?.[0]?.pid}/mounts`, 'utf8')).toMatch(
      /\/dev\/shm tmpfs \S*noexec/,
    );
    const namespace = await eventually('it is logged', () => said(task));
    expect(namespace.trim()).not.toBe(readlinkSync('/proc/self/ns/ipc'));
    const cid = task.status.containerStatuses?.[0]?.containerID?.replace('gantry://', '') ?? '';
    const signal = AbortSignal.timeout(30_000);
    const exec = await agent.runtime.run(cid, ['readlink', '/proc/self/ns/ipc'], signal);
    expect(exec).toMatchObject({ output: namespace });
    await agent.delete('ipc');
    expect(tracesOf(agent.marker).filter((line) => line.includes('/ipc/'))).toEqual([]);
  });

  // With `cri`, shared memory belongs to the sandbox, which ends when the task has no container.
  if (driver === 'oci')
    it('/dev/shm outlives containers and the agent, and spans user namespaces', async () => {
      const resources = {};
      const command = sh('readlink /proc/self/ns/ipc > /dev/shm/first');
      const first = { name: 'first', image: 'busybox', command, resources } as Container;
      const second = {
        ...first,
        name: 'second',
        command: sh('echo second > /dev/shm/second; until [ -e /dev/shm/go ]; do sleep 0.1; done'),
        securityContext: privileged,
      } as Container;
      const main = {
        command: sh('readlink /proc/self/ns/ipc | cmp - /dev/shm/first && cat /dev/shm/second'),
      };
      await agent.create('kept', main, { restartPolicy: 'Never', initContainers: [first, second] });
      const pidOf = ({ status }: Task) => status.initContainerStatuses?.[1]?.pid;
      const pid = pidOf(await agent.until('kept', 'waits', (task) => pidOf(task) !== undefined));
      await agent.stop();
      await up();
      writeFileSync(`/proc/${pid}/root/dev/shm/go`, '');
      expect(said(await agent.over('kept'))).toBe('second\n');
      await agent.delete('kept');
    });

  if (driver === 'oci')
    it('a mount that is not shared causes a warning, or keeps a Bidirectional mount waiting', async () => {
      const volumes = [{ name: 'node', hostPath: { path: unshared } }];
      const main = (mountPropagation: string): Partial<Container> => ({
        command: sh('cat /node/disk/file'),
        securityContext: privileged,
        volumeMounts: [mount('node', '/node', { mountPropagation })],
      });
      const advice = expect.stringContaining(`mount --make-rshared ${unshared}`);
      expect(await outputOf('one-way', main('HostToContainer'), { volumes })).toBe('data\n');
      expect(agent.events).toContainEqual({ type: 'Warning', reason: 'MountNotPropagated', message: advice });
      await agent.create('two-way', main('Bidirectional'), { volumes });
      const waiting = ({ status }: Task) => status.containerStatuses?.[0]?.state.waiting;
      const task = await agent.until('two-way', 'waits', (each) => waiting(each)?.reason === 'FailedMount');
      expect(waiting(task)?.message).toEqual(advice);
      await agent.delete('two-way');
    });
});
