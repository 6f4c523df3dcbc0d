// @module-tag ci
/** Tests simulated nodes, which report the tasks bound to them as running without starting anything. */

import { afterEach, beforeEach, describe, expect, it, test } from 'vitest';
import { simulatedLabel } from '../../../api/kinds/nodes/node-labels.ts';
import { Lease, Node, Task } from '../../../api/kinds/resources.ts';
import { ControllerRuntime } from '../../../client/runtime.ts';
import { type TestCluster, testCluster } from '../../../cluster/testing/test-cluster.ts';
import { silentLogger } from '../../../lib/logger.ts';
import { decideSimulated } from '../../../nodeagent/simulated/decide.ts';
import { simulatedOvercommit } from '../../../nodeagent/simulated/overcommit.ts';
import {
  createSimulatedNodes,
  simulatedHeartbeats,
  simulatedTasks,
} from '../../../nodeagent/simulated/simulated-nodes.ts';

const startTime = '2030-01-01T00:00:00Z';
const startMs = Date.parse(startTime);

const running = (command: string[], restartPolicy = 'Never'): Task =>
  ({
    metadata: { name: 'a' },
    spec: { restartPolicy, containers: [{ name: 'main', command }] },
    status: { phase: 'Running', startTime },
  }) as unknown as Task;

test.each([
  [['sleep', '5'], 5],
  [['sh', '-c', 'echo a; sleep 2.5'], 2.5],
  [['sleep', '10m'], 600],
  [['sleep', '1h'], 3600],
  [['make'], 1],
])('%j is simulated as taking %i s', (command, seconds) => {
  expect(decideSimulated(running(command), startMs)).toEqual({ type: 'none', afterMs: seconds * 1000 });
  expect(decideSimulated(running(command), startMs + seconds * 1000)).toMatchObject({
    type: 'report',
    status: { phase: 'Succeeded', containerStatuses: [{ state: { terminated: { exitCode: 0 } } }] },
  });
});

test('a task that never exits or always restarts keeps running', () => {
  for (const task of [running(['sleep', 'infinity']), running(['sleep', '1'], 'Always')])
    expect(decideSimulated(task, startMs + 1e9)).toEqual({ type: 'none' });
});

test('a task on a node that was marked lost returns to Running, and its NodeLost reason is cleared', () => {
  const task = running(['sleep', '5']);
  const status = {
    ...task.status,
    phase: 'Unknown',
    reason: 'NodeLost',
    message: 'cannot be heard',
  } as const;
  const step = decideSimulated({ ...task, status }, startMs);
  expect(step).toMatchObject({ type: 'report', status: { phase: 'Running', startTime } });
  expect(step).not.toHaveProperty('status.reason');
  expect(step).not.toHaveProperty('status.message');
});

describe('simulated nodes in a cluster', () => {
  let cluster: TestCluster;
  let runtime: ControllerRuntime;

  beforeEach(async () => {
    cluster = await testCluster();
    await createSimulatedNodes(cluster.client, 150);
    const user = { name: 'system:gantry-controllers', groups: ['system:gantry', 'system:authenticated'] };
    const { clock, random } = cluster;
    runtime = new ControllerRuntime({
      logger: silentLogger,
      client: cluster.clientAs(user),
      clock,
      random,
      component: 'test',
    })
      .add(simulatedTasks)
      .add(simulatedHeartbeats)
      .add(simulatedOvercommit);
    const started = runtime.start();
    await cluster.until(() => runtime.hasSynced);
    await started;
  });
  afterEach(async () => {
    await runtime.stop({ graceMs: 0 });
    await cluster.stop();
  });

  it('are created with capacity and renew their leases', async () => {
    const nodes = async () => (await cluster.client.list(Node)).items;
    expect(await nodes()).toHaveLength(150);
    expect((await nodes()).every(({ status }) => status.allocatable?.['cpu'] === '32')).toBe(true);
    await cluster.until(async () => (await cluster.client.list(Lease)).items.length >= 150);
    await createSimulatedNodes(cluster.client, 151);
    expect(await nodes()).toHaveLength(151);
  });

  it('get their status from the next command if the first was interrupted', async () => {
    const key = { name: 'sim-151' };
    await cluster.client.create(Node, { metadata: { ...key, labels: { [simulatedLabel]: 'true' } } });
    await createSimulatedNodes(cluster.client, 151);
    const { status } = await cluster.client.get(Node, key);
    expect(status).toMatchObject({
      allocatable: { cpu: '32' },
      conditions: [{ type: 'Ready', status: 'True' }],
    });
  });

  it('become Ready again after being marked Unknown', async () => {
    const ready = async () =>
      (await cluster.client.get(Node, { name: 'sim-1' })).status.conditions?.[0]?.status;
    const body = { status: { conditions: [{ type: 'Ready', status: 'Unknown' }] } };
    await cluster.client.patch(Node, { name: 'sim-1' }, { type: 'merge', body }, { subresource: 'status' });
    expect(await ready()).toBe('Unknown');
    await cluster.until(async () => (await ready()) === 'True');
  });

  it('run a task that was observed before its node', async () => {
    const { client } = cluster;
    const key = { namespace: 'default', name: 'early' };
    await client.create(Node, { metadata: { name: 'sim-151' } });
    await client.create(Task, {
      metadata: { ...key },
      spec: { containers: [{ name: 'main', command: ['true'] }] },
    });
    await client.commit({ mode: 'Incremental', binds: [{ ...key, node: 'sim-151' }] });
    await client.delete(Node, { name: 'sim-151' });
    await cluster.settle([runtime]);
    expect((await client.get(Task, key)).status.phase).toBe('Pending');
    await createSimulatedNodes(client, 151);
    await cluster.until(async () => (await client.get(Task, key)).status.phase === 'Running');
  });

  it('report reclaimable resources for services, and none once the services are deleted', async () => {
    const { client } = cluster;
    const key = { namespace: 'default', name: 'web' };
    const resources = { requests: { cpu: '30', memory: '60Gi' } };
    const containers = [{ name: 'main', command: ['serve'], resources }];
    await client.create(Task, {
      metadata: { ...key },
      spec: { containers, restartPolicy: 'Always', priorityClassName: 'production' },
    });
    await client.commit({ mode: 'Incremental', binds: [{ ...key, node: 'sim-1' }] });
    const lent = async () => (await client.get(Node, { name: 'sim-1' })).status.reclaimable;
    await cluster.clock.advance(1000);
    await cluster.until(async () => (await lent())?.['cpu'] === '17600m');
    await client.delete(Task, key);
    await cluster.clock.advance(1000);
    await cluster.until(async () => (await lent())?.['cpu'] === '0');
  });

  it("run, complete and delete tasks with the controllers' permissions", async () => {
    const key = { namespace: 'default', name: 'a' };
    const containers = [{ name: 'main', command: ['sleep', '30'] }];
    const phase = async () => (await cluster.client.get(Task, key)).status.phase;
    const bind = async () => {
      await cluster.client.create(Task, {
        metadata: { ...key },
        spec: { containers, restartPolicy: 'Never' },
      });
      await cluster.client.commit({ mode: 'Incremental', binds: [{ ...key, node: 'sim-1' }] });
      await cluster.until(async () => (await phase()) === 'Running');
    };
    await bind();
    await cluster.clock.advance(31_000);
    await cluster.until(async () => (await phase()) === 'Succeeded');
    await cluster.client.delete(Task, key);
    await bind();
    await cluster.client.delete(Task, key);
    await cluster.until(async () => (await cluster.client.list(Task)).items.length === 0);
  });
});
