// @module-tag ci
/**
 * Checks that clusters with the same name in two home directories stay separate, and that starting one
 * cluster twice creates it once.
 */
import { mkdirSync, rmdirSync } from 'node:fs';
import { afterAll, beforeAll, expect, it } from 'vitest';
import type { Task } from '../../api/kinds/resources.ts';
import { isPortFree, ReservedPorts } from '../../cluster/host/ports.ts';
import { signal } from '../../cluster/host/process-identity.ts';
import { chooseBridge } from '../../cluster/local/network.ts';
import { eventually } from '../kit/eventually.ts';
import { LocalCluster } from './local-cluster.ts';

const job = JSON.stringify({
  apiVersion: 'gantry.dev/v1',
  kind: 'Job',
  metadata: { name: 'one' },
  spec: {
    type: 'Service',
    replicas: 1,
    template: { spec: { containers: [{ name: 'main', command: ['sleep', '100000'] }] } },
  },
});
const twins = [new LocalCluster('twin'), new LocalCluster('twin')] as const;

beforeAll(async () => {
  const [first, second] = twins;
  await Promise.all([first, first, second].map((twin) => twin.up('--nodes', '1')));
  for (const twin of twins) {
    await twin.gantry(['apply', '-f', '-'], { input: job });
    await twin.succeed('wait', 'job/one', '--for=jsonpath={.status.readyReplicas}=1', '--timeout=180s');
  }
});
afterAll(async () => {
  for (const twin of twins) await twin.remove();
});

it('two concurrent up commands for the same cluster create it once', () => {
  for (const twin of twins) {
    const supervisors = twin.traces().filter((trace) => trace.includes('supervisor-main'));
    expect(supervisors).toHaveLength(1);
    expect(twin.traces().filter((trace) => trace.includes('api/server/main.js'))).toHaveLength(1);
    expect(new Set(Object.values(twin.parts.parts).map(({ restarts }) => restarts))).toEqual(new Set([0]));
  }
});

it('a subnet that a cluster uses is not chosen again', async () => {
  for (const { machineName, record } of twins) {
    const { subnet } = await chooseBridge(machineName);
    expect(twins.map((twin) => twin.record.bridge?.subnet)).not.toContain(subnet);
    expect(record.bridge).toBeDefined();
  }
});

it("a component's port stays reserved while the component restarts", async () => {
  const [first] = twins;
  const { supervisor, parts } = first.parts;
  const ports = new ReservedPorts();
  signal(supervisor!, 'SIGSTOP');
  try {
    signal(parts['apiserver']!, 'SIGKILL');
    await eventually('the API port is free', () => isPortFree(first.record.apiPort));
    expect(await ports.tryReserve(first.record.apiPort)).toBe(false);
  } finally {
    ports.release();
    signal(supervisor!, 'SIGCONT');
  }
  await eventually('it is back', async () => (await first.gantry(['get', 'nodes'])).exitCode === 0);
});

it('clusters with the same name are isolated, and removing one does not affect the other', async () => {
  const [first, second] = twins;
  const pidOf = async (twin: LocalCluster): Promise<number | undefined> => {
    const { items } = await twin.json<{ items: Task[] }>('get', 'tasks');
    return items[0]?.status.containerStatuses?.[0]?.pid;
  };
  const before = await pidOf(second);
  expect(await pidOf(first)).not.toBe(before);
  await first.succeed('down', '--name', first.name);
  expect(first.traces()).toEqual([]);
  expect(await pidOf(second)).toBe(before);
  expect(() => process.kill(before!, 0)).not.toThrow();
  expect((await second.succeed('exec', 'task/one-0-0', '--', 'echo', 'here')).stdout.trim()).toBe('here');
});

it('up refuses to take over an existing directory that is not recorded as its own, and names it', async () => {
  const stranger = new LocalCluster('twin');
  mkdirSync(stranger.runDirectory, { recursive: true });
  const { exitCode, stderr } = await stranger.gantry(['up', '--name', stranger.name, '--nodes', '1']);
  rmdirSync(stranger.runDirectory);
  expect(exitCode).not.toBe(0);
  expect(stderr).toContain(
    `cluster twin needs ${stranger.runDirectory}, which already exists but is not recorded`,
  );
  expect(stranger.traces()).toEqual([]);
  await stranger.remove();
});
