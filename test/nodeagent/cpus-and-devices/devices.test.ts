import { mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { afterAll, beforeAll, describe, expect, it } from 'vitest';
import { silentLogger } from '../../../lib/logger.ts';
import {
  allocatableDevices,
  type Device,
  qualifiedName,
  readDevices,
} from '../../../nodeagent/cpus-and-devices/cdi-spec.ts';
import { DevicePool } from '../../../nodeagent/cpus-and-devices/device-pool.ts';
import { deviceParts } from '../../../nodeagent/runtime/oci/device-edits.ts';
import type { TaskRecord } from '../../../nodeagent/task/task-record.ts';
import { container, record, task } from '../../kit/nodeagent-objects.ts';

const directory = mkdtempSync(join(tmpdir(), 'gantry-cdi-'));
afterAll(() => rmSync(directory, { recursive: true }));

const gpu = (name: string): Device => ({
  resource: 'example.com/gpu',
  name,
  edits: [{ env: [`GPU=${name}`] }],
});
const wants = (count: string) => container({ resources: { limits: { 'example.com/gpu': count } } });

describe('CDI spec files', () => {
  let devices: Device[] = [];
  beforeAll(async () => {
    const spec = {
      cdiVersion: '0.6.0',
      kind: 'example.com/gpu',
      containerEdits: { env: ['DRIVER=1'] },
      devices: [
        { name: 'gpu0', containerEdits: { deviceNodes: [{ path: '/dev/gpu0', hostPath: '/dev/kmsg' }] } },
        { name: 'all', containerEdits: {} },
      ],
    };
    writeFileSync(join(directory, 'gpu.json'), JSON.stringify(spec));
    writeFileSync(join(directory, 'nic.yaml'), 'kind: example.com/nic\ndevices: [{name: eth1}]\n');
    writeFileSync(join(directory, 'broken.json'), '{"kind":');
    writeFileSync(join(directory, 'nameless.json'), '{"kind":"example.com/x","devices":[{"name":"../x"}]}');
    writeFileSync(join(directory, 'notes.txt'), 'kind: example.com/none');
    devices = allocatableDevices(await readDevices([directory, '/nowhere'], silentLogger));
  });

  it("declare the node's devices in JSON or YAML, and are skipped if invalid", () => {
    expect(devices.map(qualifiedName)).toEqual(['example.com/gpu=gpu0', 'example.com/nic=eth1']);
    expect(new DevicePool(devices, () => []).capacity()).toEqual({
      'example.com/gpu': '1',
      'example.com/nic': '1',
    });
  });

  it('become container configuration, with device numbers read from the node', async () => {
    const parts = await deviceParts(devices[0]?.edits ?? []);
    expect(parts.env).toEqual(['DRIVER=1']);
    expect(parts.devices).toMatchObject([{ path: '/dev/gpu0', type: 'c', major: 1, minor: 11 }]);
    expect(parts.rules).toEqual([{ allow: true, type: 'c', major: 1, minor: 11, access: 'rwm' }]);
  });

  it('may add mounts and hooks', async () => {
    const hook = { hookName: 'createContainer', path: '/bin/hook', args: ['hook'] };
    const mounts = [{ hostPath: '/usr/lib/gpu', containerPath: '/gpu' }];
    const parts = await deviceParts([{ mounts, hooks: [hook] }]);
    expect(parts.hooks).toEqual({ createContainer: [{ path: '/bin/hook', args: ['hook'] }] });
    expect(parts.mounts).toMatchObject([{ destination: '/gpu', source: '/usr/lib/gpu', type: 'bind' }]);
  });
});

describe('devices', () => {
  it('are given to one container at a time', () => {
    const [one, other] = [record(), record(task())];
    const records: TaskRecord[] = [one, other];
    const pool = new DevicePool([gpu('a'), gpu('b')], () => records);
    expect(pool.assign(wants('2'), one.containers[0]!)).toEqual([{ env: ['GPU=a'] }, { env: ['GPU=b'] }]);
    expect(pool.assign(wants('1'), other.containers[0]!)).toBeUndefined();
    records.splice(0, 1);
    expect(pool.assign(wants('1'), other.containers[0]!)).toEqual([{ env: ['GPU=a'] }]);
  });

  it('stay assigned to their container across restarts', () => {
    const [one, other] = [record(), record(task())];
    const records: TaskRecord[] = [one];
    const pool = new DevicePool([gpu('a'), gpu('b')], () => records);
    other.containers[0]!.devices = ['example.com/gpu=b'];
    records.push(other);
    expect(pool.assign(wants('1'), one.containers[0]!)).toEqual([{ env: ['GPU=a'] }]);
    expect(pool.assign(wants('1'), other.containers[0]!)).toEqual([{ env: ['GPU=b'] }]);
  });

  it('of a finished init container are free for later containers', () => {
    const own = record(task({ spec: { initContainers: [container({ name: 'init' })] } }));
    const [init, main] = own.containers;
    const pool = new DevicePool([gpu('a')], () => [own]);
    expect(pool.assign(wants('1'), init!)).toEqual([{ env: ['GPU=a'] }]);
    expect(pool.assign(wants('1'), main!)).toBeUndefined();
    const termination = { cid: 'c', exitCode: 0, reason: 'Completed', finishedAtMs: 0 };
    init!.life = { state: 'ended', termination };
    expect(pool.assign(wants('1'), main!)).toEqual([{ env: ['GPU=a'] }]);
  });

  it("of an init container that runs again are never another task's", () => {
    const own = record(task({ spec: { initContainers: [container({ name: 'init' })] } }));
    const other = record(task(), {}, { devices: ['example.com/gpu=a'] });
    const [init, main] = own.containers;
    [init!.devices, main!.devices] = [['example.com/gpu=a'], ['example.com/gpu=b']];
    const pool = new DevicePool([gpu('a'), gpu('b')], () => [own, other]);
    expect(pool.assign(wants('1'), init!)).toEqual([{ env: ['GPU=b'] }]);
  });

  it('without a CDI spec are only counted, and do not change the container', () => {
    const pool = new DevicePool([], () => []);
    expect(pool.assign(wants('1'), record().containers[0]!)).toEqual([]);
  });

  it('that are shared are reported by name, counted in thousandths, and assigned as the binding specifies', () => {
    const pool = new DevicePool([gpu('a'), gpu('b')], () => [], ['example.com/gpu']);
    expect(pool.shared()).toEqual([{ name: 'example.com/gpu=a' }, { name: 'example.com/gpu=b' }]);
    expect(pool.capacity()).toEqual({ 'gantry.dev/gpu-milli': '2000' });
    const part = container({ resources: { limits: { 'gantry.dev/gpu-milli': '300' } } });
    const own = record().containers[0]!;
    expect(pool.assign(part, own, { devices: { 'example.com/gpu=b': 300 } })).toEqual([{ env: ['GPU=b'] }]);
    expect(pool.assign(container(), own, { devices: { 'example.com/gpu=b': 300 } })).toEqual([]);
    expect(pool.assign(part, own, { devices: { 'example.com/gpu=gone': 300 } })).toBeUndefined();
  });

  it('assigns a device that is named only under requests, beside other limits', () => {
    const requesting = (requests: Record<string, string>) =>
      container({ resources: { requests, limits: { memory: '1Gi' } } });
    const whole = new DevicePool([gpu('a')], () => []);
    expect(whole.assign(requesting({ 'example.com/gpu': '1' }), record().containers[0]!, {})).toEqual([
      { env: ['GPU=a'] },
    ]);
    const shared = new DevicePool([gpu('a')], () => [], ['example.com/gpu']);
    const part = requesting({ 'gantry.dev/gpu-milli': '300' });
    expect(shared.assign(part, record().containers[0]!, { devices: { 'example.com/gpu=a': 300 } })).toEqual([
      { env: ['GPU=a'] },
    ]);
  });
});
