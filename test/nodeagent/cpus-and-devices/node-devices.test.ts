/** Tests the node's devices with real CDI files, and a real device plugin on a Unix socket. */
import { once } from 'node:events';
import { mkdirSync, mkdtempSync, rmSync, statSync, writeFileSync } from 'node:fs';
import { createServer } from 'node:net';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { afterEach, beforeEach, describe, expect, it } from 'vitest';
import { VirtualClock } from '../../../lib/clock.ts';
import { silentLogger } from '../../../lib/logger.ts';
import { pluginGraceMs } from '../../../nodeagent/cpus-and-devices/device-plugins/plugin-registry.ts';
import { RegistrationSocket } from '../../../nodeagent/cpus-and-devices/device-plugins/registration-socket.ts';
import {
  cdiIntervalMs,
  NodeDevices,
  type NodeDevicesOptions,
} from '../../../nodeagent/cpus-and-devices/node-devices.ts';
import type { TaskRecord } from '../../../nodeagent/task/task-record.ts';
import { DevicePlugin } from '../../kit/device-plugin.ts';
import { eventually, patience } from '../../kit/eventually.ts';
import { container, record, task } from '../../kit/nodeagent-objects.ts';

const gpu = 'nvidia.com/gpu';
let root = '';
let clock: VirtualClock;
let records: TaskRecord[];
let devices: NodeDevices;
let plugin: DevicePlugin;
let wakes = 0;
const sockets = (): string => join(root, 'a-long-name'.repeat(10), 'var/lib/kubelet/device-plugins');

async function open(changes: Partial<NodeDevicesOptions> = {}): Promise<void> {
  devices = await NodeDevices.open({
    rootDirectory: root,
    hostRoot: join(sockets(), '../../../..'),
    cdiDirectories: [join(root, 'cdi')],
    bootId: 'first',
    records: () => records,
    clock,
    logger: silentLogger,
    ...changes,
  });
  devices.start();
}

async function restart(changes: Partial<NodeDevicesOptions> = {}): Promise<void> {
  await devices.stop();
  records = JSON.parse(JSON.stringify(records));
  await open(changes);
}

beforeEach(async () => {
  root = mkdtempSync(join(tmpdir(), 'gantry-devices-'));
  [clock, records, wakes] = [new VirtualClock(), [], 0];
  plugin = new DevicePlugin(sockets(), gpu, ['GPU-0', 'GPU-1']);
  await open();
});
afterEach(async () => {
  plugin.stop();
  await devices.stop();
  rmSync(root, { recursive: true });
});

const amounts = (): string => `${devices.status().healthy[gpu]} of ${devices.status().capacity[gpu]}`;
const until = (expected: string): Promise<void> => expect.poll(amounts, patience).toBe(expected);

function prepare(of: TaskRecord): ReturnType<NodeDevices['prepare']> {
  const own = { container: of.task.spec.containers[0]!, containerRecord: of.containers[0]! };
  return devices.prepare({ record: of, ...own, wake: () => wakes++ });
}

/** Adds a task to the node, and prepares its container. */
function request(count = 1, resource = gpu): ReturnType<NodeDevices['prepare']> {
  const containers = [container({ resources: { limits: { [resource]: String(count) } } })];
  records.push(record(task({ spec: { containers } })));
  return prepare(records.at(-1)!);
}

const withDevices = (ids: string) => [{ env: [`DEVICES=${ids}`], mounts: [], deviceNodes: [] }];
const waits = { reason: 'DevicesTaken' };

function writeSpec(file: string, spec: object): void {
  mkdirSync(join(root, 'cdi'), { recursive: true });
  writeFileSync(join(root, 'cdi', file), JSON.stringify(spec));
}

const entry = (name: string, ...paths: string[]) => ({
  name,
  containerEdits: { deviceNodes: paths.map((path) => ({ path })) },
});
/** Two GPUs, listed as `nvidia-ctk cdi generate` does by default. */
const nvidiaSpec = {
  kind: gpu,
  containerEdits: { env: ['DRIVER=1'] },
  devices: [
    ...[0, 1].flatMap((index) =>
      [`${index}`, `GPU-${index}`].map((name) => entry(name, `/dev/nvidia${index}`)),
    ),
    entry('all', '/dev/nvidia0', '/dev/nvidia1'),
  ],
};
const cdiGpu = (index: number) => [{ env: ['DRIVER=1'] }, { deviceNodes: [{ path: `/dev/nvidia${index}` }] }];

function untilPolled(expected: string): Promise<boolean> {
  return eventually(`the node has ${expected}`, async () => {
    await clock.advance(cdiIntervalMs);
    return amounts() === expected;
  });
}

describe('CDI specs', () => {
  it('are read when they appear, and a GPU with two names counts once', async () => {
    writeSpec('nvidia.json', nvidiaSpec);
    await untilPolled('2 of 2');
    expect([await request(), await request(), await request()]).toMatchObject([cdiGpu(0), cdiGpu(1), waits]);
  });

  it('give a container the edits that its devices share only once', async () => {
    writeSpec('nvidia.json', nvidiaSpec);
    await restart();
    expect(await request(2)).toEqual([...cdiGpu(0), cdiGpu(1)[1]]);
  });

  it('do not offer a GPU that a container holds under its other name', async () => {
    writeSpec('nvidia.json', nvidiaSpec);
    records.push(record(task(), {}, { devices: [`${gpu}=GPU-0`] }));
    await restart();
    expect(await request()).toEqual(cdiGpu(1));
  });

  it('count each entry of other devices, and nothing of a plugin or of a malformed file', async () => {
    writeSpec('fuse.json', {
      kind: 'example.com/fuse',
      devices: ['a', 'b'].map((id) => entry(id, '/dev/fuse')),
    });
    writeSpec('plugin.json', { ...nvidiaSpec, kind: 'k8s.device-plugin.nvidia.com/gpu' });
    writeSpec('bad.json', { kind: gpu, devices: [{ name: '0', containerEdits: { deviceNodes: 'x' } }] });
    await restart();
    expect(devices.status().capacity).toEqual({ 'example.com/fuse': '2' });
  });

  it('that are missing after a reboot make containers wait until they return', async () => {
    writeSpec('nvidia.json', nvidiaSpec);
    await restart();
    rmSync(join(root, 'cdi'), { recursive: true });
    await restart({ bootId: 'second' });
    expect([amounts(), await request()]).toMatchObject(['0 of 0', waits]);
    writeSpec('nvidia.json', nvidiaSpec);
    await untilPolled('2 of 2');
    expect([wakes, await prepare(records[0]!)]).toEqual([1, cdiGpu(0)]);
  });

  it('are not needed for a resource that is only counted', async () => {
    expect(await request(1, 'example.com/license')).toEqual([]);
  });
});

describe('a device plugin', () => {
  async function register(): Promise<void> {
    await plugin.start();
    await until('2 of 2');
  }

  it('registers on a socket that only its owner can use, and only healthy devices are given out', async () => {
    await register();
    expect(statSync(join(sockets(), 'kubelet.sock')).mode & 0o777).toBe(0o600);
    plugin.setHealth('GPU-0', 'Unhealthy');
    await until('1 of 2');
    expect([await request(), await request()]).toMatchObject([withDevices('GPU-1'), waits]);
    plugin.setHealth('GPU-0', 'Healthy');
    await until('2 of 2');
    expect([wakes, await prepare(records[1]!)]).toEqual([1, withDevices('GPU-0')]);
  });

  it.each([
    [{ version: 'v1alpha' }, /version "v1alpha" is not supported/],
    [{ endpoint: '../other.sock' }, /endpoint "..\/other.sock" must be/],
    [{ resourceName: 'cpu' }, /must have the form vendor.com\/name/],
    [{ resourceName: 'gantry.dev/gpu-milli' }, /reserved domain/],
    [{ resourceName: 'example.com/shared' }, /--shared-gpus/],
  ])('is refused with %j', async (changes, message) => {
    await restart({ sharedKinds: ['example.com/shared'] });
    await expect(plugin.start(changes)).rejects.toThrow(message);
    expect(devices.status().capacity).toEqual({});
  });

  it('adds variables, mounts, device files and CDI devices, even from a spec that it has just written', async () => {
    await register();
    plugin.respond = () => {
      writeSpec('plugin.json', { ...nvidiaSpec, kind: 'k8s.device-plugin.nvidia.com/gpu' });
      return {
        envs: { A: 'b=c' },
        mounts: [{ containerPath: '/driver', hostPath: '/usr', readOnly: true }],
        devices: [{ containerPath: '/dev/gpu', hostPath: '/dev/zero', permissions: 'rw' }],
        cdiDevices: [{ name: 'k8s.device-plugin.nvidia.com/gpu=GPU-0' }],
        annotations: { 'cdi.k8s.io/plugin': 'k8s.device-plugin.nvidia.com/gpu=1' },
      };
    };
    expect(await request(2)).toEqual([
      {
        env: ['A=b=c'],
        mounts: [{ containerPath: '/driver', hostPath: '/usr', options: ['rbind', 'rprivate', 'ro'] }],
        deviceNodes: [{ path: '/dev/gpu', hostPath: '/dev/zero', permissions: 'rw' }],
      },
      ...cdiGpu(0),
      cdiGpu(1)[1],
    ]);
  });

  it('chooses the devices, and concurrent containers never get the same one', async () => {
    plugin.options = { getPreferredAllocationAvailable: true };
    await register();
    expect(await request()).toEqual(withDevices('GPU-1'));
    records = [];
    const both = await Promise.all([request(), request()]);
    expect(both).toEqual(expect.arrayContaining([withDevices('GPU-0'), withDevices('GPU-1')]));
  });

  it('gets Allocate once, and PreStartContainer before every start', async () => {
    plugin.options = { preStartRequired: true };
    await register();
    await request();
    await prepare(records[0]!);
    expect(plugin.calls).toEqual(['Allocate GPU-0', 'PreStartContainer GPU-0', 'PreStartContainer GPU-0']);
    plugin.stop();
    await until('0 of 2');
    expect(await prepare(records[0]!)).toMatchObject(waits);
  });

  it('has its errors reported, and is called again', async () => {
    await register();
    const { respond } = plugin;
    plugin.respond = () => Promise.reject(new Error('too hot'));
    expect(await request()).toEqual({
      reason: 'DevicePluginError',
      message: `the device plugin for ${gpu} could not prepare container main: Allocate failed: too hot`,
    });
    plugin.respond = () => ({ cdiDevices: [{ name: 'example.com/none=0' }] });
    expect(await request()).toMatchObject({
      message: expect.stringContaining('example.com/none=0, which no'),
    });
    plugin.respond = respond;
    expect(await prepare(records[0]!)).toEqual(withDevices('GPU-0'));
  });

  it('that stops loses its allocatable devices at once and its capacity later, until it returns', async () => {
    await register();
    await request();
    plugin.stop();
    await until('0 of 2');
    await clock.advance(pluginGraceMs);
    expect([amounts(), await request()]).toMatchObject(['0 of 0', waits]);
    expect(await prepare(records[0]!)).toEqual(withDevices('GPU-0'));
    await register();
    expect(await prepare(records[1]!)).toEqual(withDevices('GPU-1'));
  });

  it('registers again after an agent restart, and containers keep their devices', async () => {
    await register();
    await request();
    await restart();
    await eventually('the agent deletes the socket of the plugin', () => !plugin.hasSocket);
    expect([amounts(), await request()]).toMatchObject(['0 of 0', waits]);
    expect(await prepare(records[0]!)).toEqual(withDevices('GPU-0'));
    await register();
    expect(await prepare(records[1]!)).toEqual(withDevices('GPU-1'));
    expect(plugin.calls).toEqual(['Allocate GPU-0', 'Allocate GPU-1']);
  });

  it('allocates the same devices again after a reboot', async () => {
    await register();
    await request();
    await request();
    records.shift();
    await restart({ bootId: 'second' });
    expect(await prepare(records[0]!)).toMatchObject(waits);
    await register();
    await prepare(records[0]!);
    expect(plugin.calls).toEqual(['Allocate GPU-0', 'Allocate GPU-1', 'Allocate GPU-1']);
  });

  it('takes over from a CDI spec without giving out a GPU in use, and hands back when it is gone', async () => {
    writeSpec('nvidia.json', nvidiaSpec);
    await restart();
    await request();
    await register();
    expect([await request(), await request()]).toMatchObject([withDevices('GPU-1'), waits]);
    plugin.stop();
    await restart();
    expect(amounts()).toBe('0 of 0');
    await clock.advance(pluginGraceMs);
    expect([amounts(), await prepare(records[2]!)]).toMatchObject(['2 of 2', waits]);
  });
});

it("the agent leaves another program's kubelet.sock alone", async () => {
  const other = createServer((socket) => socket.destroy()).listen(join(root, 'kubelet.sock'));
  await once(other, 'listening');
  const socket = new RegistrationSocket(root, () => {});
  await expect(socket.ensure()).rejects.toThrow(/another program, such as a kubelet, listens/);
  await socket.close();
  expect(statSync(join(root, 'kubelet.sock')).isSocket()).toBe(true);
  other.close();
});
