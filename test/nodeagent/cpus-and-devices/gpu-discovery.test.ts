// @module-tag ci
/** Tests GPU discovery and health checks with programs that print NVIDIA's formats. No GPU is needed. */
import { mkdirSync, mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { afterEach, beforeEach, describe, expect, it, onTestFinished } from 'vitest';
import { gpuLabels, nvidiaGpu } from '../../../api/kinds/nodes/gpus.ts';
import { gpuMilli } from '../../../api/kinds/tasks/devices.ts';
import { VirtualClock } from '../../../lib/clock.ts';
import { silentLogger } from '../../../lib/logger.ts';
import { GpuDiscovery, gpuIntervalMs } from '../../../nodeagent/cpus-and-devices/gpus/gpu-discovery.ts';
import { programTimeoutMs } from '../../../nodeagent/cpus-and-devices/gpus/vendor-program.ts';
import { NodeDevices, type NodeDevicesOptions } from '../../../nodeagent/cpus-and-devices/node-devices.ts';
import type { TaskRecord } from '../../../nodeagent/task/task-record.ts';
import { DevicePlugin } from '../../kit/device-plugin.ts';
import { eventually, patience } from '../../kit/eventually.ts';
import { type FakeGpu, FakeNvidia, nvidiaSpec } from '../../kit/fake-nvidia.ts';
import { container, record, task } from '../../kit/nodeagent-objects.ts';

const a: FakeGpu = { uuid: 'GPU-a' };
const b: FakeGpu = { uuid: 'GPU-b' };
let root = '';
let clock: VirtualClock;
let nvidia: FakeNvidia;
let discovery: GpuDiscovery;
let devices: NodeDevices | undefined;
let records: TaskRecord[];
let evicted: Record<string, string>;

beforeEach(() => {
  root = mkdtempSync(join(tmpdir(), 'gantry-gpus-'));
  [clock, records, evicted, devices] = [new VirtualClock(), [], {}, undefined];
  nvidia = new FakeNvidia(join(root, 'bin'));
  // Keep the programs of a machine that has real GPUs out of the test.
  for (const program of ['awk', 'cat', 'cp', 'grep', 'sleep'])
    writeFileSync(join(root, 'bin', program), `#!/bin/sh\nPATH=/usr/bin:/bin exec ${program} "$@"\n`, {
      mode: 0o755,
    });
  nvidia.install('nvidia-smi');
  nvidia.install('nvidia-ctk');
  nvidia.set([a, b]);
});
afterEach(async () => {
  await devices?.stop();
  rmSync(root, { recursive: true });
});

/** Opens the devices as a new agent process does, without starting them. */
async function open(changes: Partial<NodeDevicesOptions> = {}): Promise<NodeDevices> {
  await devices?.stop();
  const common = { rootDirectory: root, bootId: changes.bootId ?? 'first', clock, logger: silentLogger };
  discovery = await GpuDiscovery.open({ ...common, path: nvidia.directory, pciDirectory: join(root, 'pci') });
  devices = await NodeDevices.open({
    ...common,
    hostRoot: root,
    cdiDirectories: [join(root, 'cdi')],
    discovery,
    records: () => records,
    evict: (uid, { message }) => {
      evicted[uid] = message;
    },
    ...changes,
  });
  return devices;
}

async function start(changes: Partial<NodeDevicesOptions> = {}): Promise<void> {
  (await open(changes)).start();
  await discovery.refresh();
}

async function change(gpus: FakeGpu[]): Promise<void> {
  nvidia.set(gpus);
  await discovery.refresh();
}

function writeIn(directory: string, files: Record<string, string>): void {
  mkdirSync(join(root, directory), { recursive: true });
  for (const [name, text] of Object.entries(files)) writeFileSync(join(root, directory, name), text);
}

const plugIn = (): void => writeIn('pci/0000:3b:00.0', { vendor: '0x10de\n', class: '0x030200\n' });
const writeSpec = (spec: object): void => writeIn('cdi', { 'nvidia.json': JSON.stringify(spec) });
const status = () => devices!.status();
const amounts = (resource: string = nvidiaGpu): string =>
  `${status().healthy[resource]} of ${status().capacity[resource]}`;

function add(uid: string, limits: Record<string, string> = { [nvidiaGpu]: '1' }, spec = {}): TaskRecord {
  const containers = [container({ resources: { limits, requests: limits } })];
  records.push(record(task({ metadata: { uid }, spec: { containers, ...spec } })));
  return records.at(-1)!;
}

const share = (uid: string, name: string): TaskRecord =>
  add(uid, { [gpuMilli]: '500' }, { devices: { [`${nvidiaGpu}=${name}`]: 500 } });

/** Returns the device files that the task's container gets, or the reason why it waits. */
async function filesOf(of: TaskRecord): Promise<string> {
  const own = { container: of.task.spec.containers[0]!, containerRecord: of.containers[0]! };
  const edits = await devices!.prepare({ record: of, ...own, wake: () => {} });
  if (!Array.isArray(edits)) return edits.reason;
  return edits.flatMap(({ deviceNodes = [] }) => deviceNodes.map(({ path }) => path)).join();
}

async function startPlugin(resource: string, ids: string[]): Promise<DevicePlugin> {
  const plugin = new DevicePlugin(join(root, 'var/lib/kubelet/device-plugins'), resource, ids);
  onTestFinished(() => plugin.stop());
  await plugin.start();
  await expect.poll(() => amounts(resource), patience).toBe(`${ids.length} of ${ids.length}`);
  return plugin;
}

describe('discovery', () => {
  it('offers the GPU of WSL2, whose spec has one device for all GPUs, unless there are several', async () => {
    const all = { name: 'all', containerEdits: { deviceNodes: [{ path: '/dev/dxg' }] } };
    const onWsl = (gpus: FakeGpu[]): void => {
      nvidia.set(gpus);
      writeIn('bin', {
        'spec.json': JSON.stringify({ cdiVersion: '0.3.0', kind: nvidiaGpu, devices: [all] }),
      });
    };
    onWsl([a]);
    await start();
    expect(status().gpuCondition).toMatchObject({ status: 'True' });
    expect([await filesOf(add('1')), await filesOf(add('2'))]).toEqual(['/dev/dxg', 'DevicesTaken']);
    onWsl([a, b]);
    await discovery.refresh();
    expect(status().gpuCondition).toMatchObject({
      reason: 'GPUSpecMissing',
      message: expect.stringContaining('WSL2 cannot give a container one of several GPUs'),
    });
  });

  it('offers and labels the GPUs without any file, and generates their spec once', async () => {
    await start();
    await discovery.refresh();
    expect(status()).toMatchObject({
      capacity: { [nvidiaGpu]: '2' },
      labels: {
        [gpuLabels.product]: 'NVIDIA-A100-SXM4-40GB',
        [gpuLabels.memory]: '40960',
        [gpuLabels.count]: '2',
        'nvidia.com/gpu.present': 'true',
      },
      gpuCondition: { status: 'True', message: '2 NVIDIA-A100-SXM4-40GB' },
    });
    const files = [await filesOf(add('1')), await filesOf(add('2')), await filesOf(add('3'))];
    expect(files).toEqual(['/dev/nvidia0', '/dev/nvidia1', 'DevicesTaken']);
    expect(nvidia.calls('nvidia-ctk')).toBe(1);
    await change([a, b].map((gpu) => ({ ...gpu, fields: { driver_version: '580.65.06' } })));
    expect(nvidia.calls('nvidia-ctk')).toBe(2);
  });

  it('counts a GPU once if a CDI file has it too, and knows it by its name there', async () => {
    writeSpec(nvidiaSpec([a, b], ['index', 'uuid']));
    add('old').containers[0]!.devices = [`${nvidiaGpu}=0`];
    await start();
    expect([amounts(), await filesOf(add('new'))]).toEqual(['2 of 2', '/dev/nvidia1']);
  });

  it('keeps the name of a shared GPU while a task has it under that name', async () => {
    writeSpec(nvidiaSpec([a, b], ['index']));
    share('old', '1');
    await start({ sharedKinds: [nvidiaGpu] });
    expect(status().shared.map(({ name }) => name)).toEqual([`${nvidiaGpu}=GPU-a`, `${nvidiaGpu}=1`]);
    expect(evicted).toEqual({});
  });

  it('counts MIG instances in place of their GPU, and labels mixed models with the smallest memory', async () => {
    nvidia.set([{ ...a, mig: ['3g.20gb', '3g.20gb'] }]);
    await start();
    expect(Object.values(status().labels)).toEqual([
      'NVIDIA-A100-SXM4-40GB-MIG-3g.20gb',
      '19073',
      '2',
      'true',
    ]);
    await change([{ ...a, mig: ['3g.20gb', '1g.5gb'] }, b, { uuid: 'GPU-c', mig: [] }]);
    expect([amounts(), ...Object.values(status().labels)]).toEqual(['3 of 3', 'MIXED', '4768', '3', 'true']);
    expect(status().gpuCondition?.message).toMatch(
      /cannot select one .*GPU 2 has MIG enabled but no instances/,
    );
  });

  it('leaves the GPUs to a plugin that offers them under another name', async () => {
    nvidia.set([{ ...a, mig: ['1g.5gb'] }]);
    await start();
    await startPlugin('nvidia.com/mig-1g.5gb', ['MIG-a-0']);
    expect(amounts()).toBe('0 of 0');
  });

  it('offers the same GPUs at once after a restart of the agent', async () => {
    await start();
    await change([a, { ...b, isLost: true }]);
    await open();
    expect([amounts(), await filesOf(add('1'))]).toEqual(['1 of 2', '/dev/nvidia0']);
  });

  it('waits for the driver after a reboot, and follows a GPU to its new index despite an old file', async () => {
    plugIn();
    writeSpec(nvidiaSpec([a, b], ['index', 'uuid']));
    await start();
    const holder = add('holder');
    expect(await filesOf(holder)).toBe('/dev/nvidia0');
    nvidia.install('nvidia-smi', 'echo "NVIDIA-SMI has failed because it could not communicate"; exit 9');
    await open({ bootId: 'second' });
    expect(await filesOf(holder)).toBe('DevicesTaken');
    await start({ bootId: 'second' });
    expect([await filesOf(holder), status().gpuCondition?.reason]).toEqual([
      'DevicesTaken',
      'GPUQueryFailed',
    ]);
    nvidia.install('nvidia-smi');
    await change([b, a]);
    expect([amounts(), await filesOf(holder), evicted]).toEqual(['2 of 2', '/dev/nvidia1', {}]);
  });

  it('removes the labels when the GPUs are gone after a reboot', async () => {
    await start();
    rmSync(join(nvidia.directory, 'nvidia-smi'));
    await start({ bootId: 'second' });
    expect([amounts(), status().gpuCondition, Object.values(status().labels)]).toEqual([
      '0 of 0',
      undefined,
      [null, null, null],
    ]);
  });

  it('runs nvidia-smi only once on a machine without a GPU, until one is plugged in', async () => {
    nvidia.install('nvidia-smi', '[ -e ../pci ] || { echo No devices were found; exit 6; }');
    await start();
    await discovery.refresh();
    expect(nvidia.calls('nvidia-smi')).toBe(1);
    expect(status()).toEqual({ capacity: {}, healthy: {}, shared: [], labels: {} });
    plugIn();
    await discovery.refresh();
    expect(nvidia.calls('nvidia-smi')).toBeGreaterThan(1);
  });

  it('finds a driver that is installed later at its next periodic check', async () => {
    rmSync(join(nvidia.directory, 'nvidia-smi'));
    await start();
    nvidia.install('nvidia-smi');
    await clock.advance(gpuIntervalMs);
    await expect.poll(() => amounts(), patience).toBe('2 of 2');
  });

  it.each([
    ['echo no libcuda >&2; exit 1', /failed \(exit code 1\): no libcuda/],
    ['echo "{" > ../nvidia-cdi.json', /wrote no valid CDI spec/],
    [undefined, /install the NVIDIA Container Toolkit/],
  ])('says why nvidia-ctk (%s) gave no spec, and then uses a CDI file', async (script, message) => {
    if (script) nvidia.install('nvidia-ctk', script);
    else rmSync(join(nvidia.directory, 'nvidia-ctk'));
    await start();
    expect(status().gpuCondition).toMatchObject({
      reason: 'GPUSpecMissing',
      message: expect.stringMatching(message),
    });
    writeSpec(nvidiaSpec([a, b], ['index']));
    await start();
    await change([{ ...a, isLost: true }, b]);
    expect([amounts(), await filesOf(add('1'))]).toEqual(['1 of 2', '/dev/nvidia1']);
  });

  it.each([
    ['printf "\\033[2Jhello"', /listed no usable GPUs \(exit code 0\): \[2Jhello$/],
    ['echo GPU-a, 0', /invalid line: GPU-a, 0$/],
    ['echo Failed to initialize NVML: Driver/library version mismatch; exit 18', /version mismatch$/],
  ])('evicts nothing and offers nothing while nvidia-smi runs %s', async (script, message) => {
    await start();
    await filesOf(add('holder'));
    nvidia.install('nvidia-smi', script);
    await discovery.refresh();
    expect([amounts(), evicted]).toEqual(['0 of 2', {}]);
    expect(status().gpuCondition?.message).toMatch(message);
  });

  it('gives up on an nvidia-smi that hangs, and recovers', async () => {
    await start();
    nvidia.install('nvidia-smi', 'echo hanging >> calls; exec sleep 1000');
    const refreshed = discovery.refresh();
    await eventually('it hangs', () => nvidia.calls('hanging') > 0);
    await clock.advance(programTimeoutMs);
    await refreshed;
    await expect.poll(() => status().gpuCondition?.message, patience).toMatch(/did not finish within 30 s/);
    nvidia.install('nvidia-smi');
    await eventually('the GPUs return', () => discovery.refresh().then(() => amounts() === '2 of 2'));
  });
});

describe('an unhealthy GPU', () => {
  it.each<[Partial<FakeGpu>, string]>([
    [{ isLost: true }, 'fallen off the bus'],
    [{ fields: { pstate: '[GPU is lost]' } }, 'fallen off the bus'],
    [{ fields: { pstate: '[GPU requires reset]', 'memory.total': '[N/A]' } }, 'requires a reset'],
    [{ fields: { gpu_recovery_action: 'Drain and Reset' } }, 'requires a reset'],
    [{ fields: { gpu_recovery_action: 'Reboot' } }, 'requires a reboot'],
    [{ fields: { 'ecc.errors.uncorrected.volatile.total': '2' } }, 'uncorrectable memory errors'],
    [{ fields: { 'remapped_rows.pending': 'Yes' } }, 'retire faulty memory'],
    [{ fields: { 'remapped_rows.failure': '1' } }, 'cannot remap'],
  ])(
    'with %j is out of service until it recovers, and only its task is evicted',
    async (failure, message) => {
      await start();
      for (const uid of ['first', 'second']) await filesOf(add(uid));
      await change([{ ...a, ...failure }, b]);
      expect(evicted).toEqual({ first: expect.stringContaining(message) });
      expect([amounts(), status().labels[gpuLabels.memory]]).toEqual(['1 of 2', '40960']);
      expect(status().gpuCondition).toMatchObject({ status: 'False', message: evicted['first'] });
      records.shift();
      expect(await filesOf(add('third'))).toBe('DevicesTaken');
      await change([a, b]);
      expect([amounts(), await filesOf(records.at(-1)!)]).toEqual(['2 of 2', '/dev/nvidia0']);
    },
  );

  it('does not take the others with it under an old driver', async () => {
    nvidia.isOldDriver = true;
    nvidia.set([a, b]);
    await start();
    await change([{ ...a, isLost: true }, b]);
    expect([amounts(), await filesOf(add('1'))]).toEqual(['1 of 2', '/dev/nvidia1']);
  });

  it('is no longer shared, and all of its tasks are evicted', async () => {
    await start({ sharedKinds: [nvidiaGpu] });
    const [first] = [share('1', 'GPU-a'), share('2', 'GPU-a'), share('3', 'GPU-b')];
    await change([{ ...a, isLost: true }, b]);
    expect([amounts(gpuMilli), Object.keys(evicted)]).toEqual(['1000 of 2000', ['1', '2']]);
    expect(status().shared).toEqual([{ name: `${nvidiaGpu}=GPU-b`, model: 'NVIDIA-A100-SXM4-40GB' }]);
    expect(await filesOf(first!)).toBe('DevicesTaken');
  });

  it('is noticed as soon as a container that has it fails', async () => {
    await start();
    const holder = add('holder');
    await filesOf(holder);
    nvidia.set([{ ...a, isLost: true }, b]);
    await devices!.checkAfterFailure(holder);
    expect(Object.keys(evicted)).toEqual(['holder']);
  });

  it('leaves no task waiting that was bound before the scheduler knew, or before a reboot', async () => {
    await start();
    await filesOf(add('early'));
    add('late');
    await change([a, { ...b, isLost: true }]);
    expect(evicted).toEqual({ late: expect.stringContaining('too few') });
    [records, evicted] = [[], {}];
    share('shares', 'GPU-b');
    nvidia.set([a]);
    await start({ bootId: 'second', sharedKinds: [nvidiaGpu] });
    expect(evicted).toEqual({ shares: expect.stringContaining('no longer has') });
  });

  it('lets a task wait if --capacity overstates the GPUs, because its replacement would be bound again', async () => {
    await start({ counted: [nvidiaGpu] });
    const waiting = add('waiting', { [nvidiaGpu]: '2' });
    await change([a, { ...b, isLost: true }]);
    expect([await filesOf(waiting), evicted]).toEqual(['DevicesTaken', {}]);
  });

  it('is out of service if either nvidia-smi or its device plugin says so', async () => {
    await start();
    const plugin = await startPlugin(nvidiaGpu, ['GPU-a::0', 'GPU-a::1', 'GPU-b::0']);
    await filesOf(add('holder'));
    await change([{ ...a, isLost: true }, b]);
    expect([amounts(), Object.keys(evicted)]).toEqual(['1 of 3', ['holder']]);
    plugin.setHealth('GPU-b::0', 'Unhealthy');
    await expect.poll(() => amounts(), patience).toBe('0 of 3');
    expect(status().gpuCondition?.message).toMatch(
      /^GPU 0 .*; a device plugin reports .*GPU-b::0 as unhealthy$/,
    );
    expect(await filesOf(add('other'))).toBe('DevicesTaken');
  });
});

describe('usage', () => {
  const mebibyte = 2 ** 20;
  const using = (gpu: FakeGpu, utilization: string, memory = '100'): FakeGpu => ({
    ...gpu,
    fields: { 'utilization.gpu': utilization, 'memory.used': memory },
  });
  const usageOf = ({ uid }: TaskRecord) =>
    devices!.gpuUsage.ofTask(uid).map(({ model: _model, ...gpu }) => gpu);

  async function run(of: TaskRecord, startedAtMs = clock.now()): Promise<TaskRecord> {
    await filesOf(of);
    of.containers[0]!.life = { state: 'running', cid: of.uid, pid: 1, startedAtMs };
    return of;
  }

  it('of a whole GPU goes to the task that has it, and is not saved', async () => {
    await start();
    const [first, second] = [await run(add('1')), await run(add('2'))];
    const saved = readFileSync(join(root, 'gpus.json'), 'utf8');
    const calls = nvidia.calls('nvidia-smi');
    await change([using(a, '97', '30000'), b]);
    expect(usageOf(first)).toEqual([
      { uuid: 'GPU-a', utilization: 97, memoryBytes: 30_000 * mebibyte, idleSeconds: 0 },
    ]);
    expect(usageOf(second)).toMatchObject([{ uuid: 'GPU-b', utilization: 0, memoryBytes: 0 }]);
    expect(nvidia.calls('nvidia-smi')).toBe(calls + 1);
    expect(readFileSync(join(root, 'gpus.json'), 'utf8')).toBe(saved);
  });

  it('from before a task started is not shown for it', async () => {
    await start();
    const late = await run(add('1'), clock.now() + 1);
    await change([using(a, '97'), b]);
    expect(usageOf(late)).toEqual([]);
  });

  it.each(['[N/A]', '[Not Supported]', '[Insufficient Permissions]', '[Unknown Error]', ''])(
    'is unknown if nvidia-smi prints "%s"',
    async (text) => {
      await start();
      const own = await run(add('1'));
      await change([using(a, text, text), b]);
      expect(usageOf(own)).toEqual([{ uuid: 'GPU-a' }]);
      expect(amounts()).toBe('2 of 2');
    },
  );

  it('is unknown while nvidia-smi fails', async () => {
    await start();
    const own = await run(add('1'));
    await change([using(a, '97'), b]);
    nvidia.install('nvidia-smi', 'echo Failed to initialize NVML; exit 18');
    await discovery.refresh();
    expect([
      ...usageOf(own),
      ...devices!.gpuUsage.ofNode.flatMap(({ utilization }) => utilization ?? []),
    ]).toEqual([]);
  });

  it("of a shared GPU or a MIG instance is only the memory of the task's own processes", async () => {
    nvidia.set([using(a, '80'), { ...b, mig: ['3g.20gb'] }]);
    await start({ sharedKinds: [nvidiaGpu] });
    // A task's processes are those whose cgroup path has the task's UID. The empty UID matches every path.
    const [own, other] = [await run(share('', 'GPU-a')), await run(share('other-task', 'GPU-a'))];
    nvidia.setProcesses([
      ['GPU-a', process.pid, 300],
      ['GPU-a', process.ppid, 200],
      ['GPU-a', 1, '[N/A]'],
      ['GPU-b', process.pid, 700],
    ]);
    await discovery.refresh();
    expect(usageOf(own)).toEqual([{ uuid: 'GPU-a', memoryBytes: 500 * mebibyte }]);
    expect(usageOf(other)).toEqual([{ uuid: 'GPU-a' }]);
    own.task.spec.devices = { [`${nvidiaGpu}=MIG-b-0`]: 1000 };
    await discovery.refresh();
    expect(usageOf(own)).toEqual([{ uuid: 'MIG-b-0', memoryBytes: 700 * mebibyte }]);
    expect(devices!.gpuUsage.ofNode.map(({ utilization }) => utilization)).toEqual([80, undefined]);
  });
});
