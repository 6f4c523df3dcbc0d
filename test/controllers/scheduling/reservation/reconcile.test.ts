// @module-tag ci
/** Tests Reservations against the real API server and scheduler with a virtual clock. */
import { afterEach, beforeEach, describe, expect, test } from 'vitest';
import { Job, Node, NodePool, Reservation, Task } from '../../../../api/kinds/resources.ts';
import { conditionOf } from '../../../../api/meta/conditions.ts';
import { timestamp } from '../../../../api/meta/object-meta.ts';
import { ControllerRuntime } from '../../../../client/runtime.ts';
import { reservationController } from '../../../../controllers/scheduling/reservation/reconcile.ts';
import { silentLogger } from '../../../../lib/logger.ts';
import { SchedulerCluster } from '../../../scheduler/scheduler-cluster.ts';

const controllers = { name: 'system:gantry-controllers', groups: ['system:gantry', 'system:authenticated'] };
const key = { namespace: 'default', name: 'night' };
const uses = { labels: { 'gantry.dev/reservation': 'night' } };
const production = { priorityClassName: 'production' };

let testCluster: SchedulerCluster;
let runtime: ControllerRuntime;

beforeEach(async () => {
  testCluster = await SchedulerCluster.open();
  const { clock, random, clientAs } = testCluster.cluster;
  runtime = new ControllerRuntime({
    logger: silentLogger,
    client: clientAs(controllers),
    clock,
    random,
    component: 'test',
  }).add(reservationController);
  const started = runtime.start();
  await testCluster.cluster.until(() => runtime.hasSynced);
  await started;
  testCluster.startScheduler();
  for (const name of ['n1', 'n2']) await testCluster.createNode(name);
});
afterEach(async () => {
  await runtime.stop({ graceMs: 0 });
  await testCluster.close();
});

const reserve = (spec: Partial<Reservation['spec']>) =>
  testCluster.cluster.client.create(Reservation, {
    metadata: key,
    spec: { resources: { cpu: '3' }, ...spec },
  });
const reservation = () => testCluster.cluster.client.get(Reservation, key);
const inMs = (ms: number) => timestamp(testCluster.cluster.clock.now() + ms);

async function untilReason(reason: string): Promise<Reservation> {
  await testCluster.cluster.until(
    async () => conditionOf((await reservation()).status.conditions, 'Accepted')?.reason === reason,
  );
  return await reservation();
}

const messageOf = ({ status }: Reservation) => conditionOf(status.conditions, 'Accepted')?.message;
const isBound = async (name: string) => (await testCluster.nodeOfTask(name)) !== undefined;

describe('a reservation that starts immediately', () => {
  test('holds its capacity for tasks with its label', async () => {
    await reserve({ count: 2 });
    expect((await untilReason('Kept')).status).toMatchObject({ placed: 2, tasks: 0 });
    await testCluster.createTask('stranger', { requests: { cpu: '2' }, ...production });
    await testCluster.createTask('guest', { requests: { cpu: '2' }, ...production, ...uses });
    await testCluster.cluster.until(() => isBound('guest'));
    expect((await testCluster.task('guest')).spec.unit).toMatch(/^night-unit-/);
    await testCluster.cluster.until(async () => (await reservation()).status.tasks === 1);
    await testCluster.cluster.until(
      async () => (await testCluster.task('stranger')).status.pending !== undefined,
    );
    expect(await isBound('stranger')).toBe(false);
    await testCluster.cluster.client.delete(Reservation, key);
  });

  test('is rejected if it is larger than the cluster, and accepted once the cluster has grown', async () => {
    await reserve({ count: 3 });
    expect(messageOf(await untilReason('TooLarge'))).toBe(
      'even an empty cluster could reserve capacity for only 2 of 3 tasks',
    );
    await testCluster.createNode('n3');
    await untilReason('Kept');
  });

  test('waits for capacity that is in use, and reports the earliest start', async () => {
    const deadline = { activeDeadlineSeconds: 3600, ...production };
    for (const name of ['a', 'b'])
      await testCluster.createTask(name, { requests: { cpu: '4' }, ...deadline });
    await testCluster.cluster.until(async () => (await isBound('a')) && (await isBound('b')));
    const startTime = inMs(0);
    for (const name of ['a', 'b'])
      await testCluster.cluster.client.patch(
        Task,
        { namespace: 'default', name },
        { type: 'merge', body: { status: { phase: 'Running', startTime } } },
        { subresource: 'status' },
      );
    await reserve({ count: 1 });
    expect((await untilReason('Waiting')).status.earliest).toBe(timestamp(Date.parse(startTime) + 3_600_000));
    await testCluster.reportStopped('a');
    await untilReason('Kept');
  });

  test('follows changes to the count and size of its units', async () => {
    await reserve({ count: 2 });
    const { spec } = await untilReason('Kept');
    const patch = (body: object) =>
      testCluster.cluster.client.patch(Reservation, key, {
        type: 'merge',
        body: { spec: { ...spec, ...body } },
      });
    await patch({ count: 1 });
    await testCluster.cluster.until(async () => (await testCluster.boundTasks()).length === 1);
    await patch({ count: 1, resources: { cpu: '1' } });
    const sizes = async () =>
      (await testCluster.boundTasks()).map((task) => task.spec.containers[0]?.resources.requests);
    await testCluster.cluster.until(async () => JSON.stringify(await sizes()) === '[{"cpu":"1"}]');
  });
});

test('a unit is resized in place and keeps its tasks', async () => {
  await reserve({ count: 1 });
  await untilReason('Kept');
  await testCluster.createTask('guest', { requests: { cpu: '2' }, ...production, ...uses });
  await testCluster.cluster.until(() => isBound('guest'));
  const unit = async () =>
    (await testCluster.boundTasks()).find(({ spec }) => spec.reservation !== undefined);
  const uid = (await unit())?.metadata.uid;
  // The last size exceeds the node's capacity, so the unit stays unchanged.
  for (const [cpu, held] of [
    ['3500m', '3500m'],
    ['1', '1'],
    ['3', '3'],
    ['64', '3'],
  ]) {
    const body = { spec: { resources: { cpu } } };
    await testCluster.cluster.client.patch(Reservation, key, { type: 'merge', body });
    const size = async () => (await unit())?.spec.containers[0]?.resources.requests?.['cpu'];
    await testCluster.cluster.until(async () => (await size()) === held);
    await testCluster.cluster.clock.advance(1000);
    expect([await size(), (await unit())?.metadata.uid]).toEqual([held, uid]);
  }
  expect((await testCluster.task('guest')).spec.unit).toBe('night-unit-0');
});

test('a unit on a node that stays unreachable is moved to another node', async () => {
  await reserve({ count: 1 });
  await untilReason('Kept');
  const nodeOfUnit = async () => (await testCluster.boundTasks())[0]?.spec.nodeName;
  const name = (await nodeOfUnit())!;
  const { client } = testCluster.cluster;
  const node = await client.get(Node, { name });
  const taints = [{ key: 'node.kubernetes.io/unreachable', effect: 'NoSchedule' as const }];
  const conditions = [{ type: 'Ready', status: 'Unknown' as const, lastTransitionTime: inMs(0) }];
  await client.updateStatus(Node, { ...node, status: { ...node.status, conditions } });
  await client.patch(Node, { name }, { type: 'merge', body: { spec: { taints } } });
  await testCluster.cluster.clock.advance(50_000);
  expect(await nodeOfUnit()).toBe(name);
  await testCluster.cluster.clock.advance(20_000);
  await testCluster.cluster.until(async () => ![undefined, name].includes(await nodeOfUnit()));
});

describe('a reservation with a future start', () => {
  test('preempts lower priority bands only when it is about to start, and expires at its end time', async () => {
    for (const name of ['a', 'b']) await testCluster.createTask(name, { requests: { cpu: '4' } });
    await testCluster.cluster.until(async () => (await isBound('a')) && (await isBound('b')));
    await reserve({ count: 1, from: inMs(600_000), until: inMs(1_200_000) });
    expect((await untilReason('Planned')).status.placed).toBe(0);
    await testCluster.cluster.clock.advance(300_000);
    const ending = async () =>
      (await testCluster.boundTasks()).filter(({ metadata }) => metadata.deletionTimestamp);
    expect(await ending()).toEqual([]);
    await testCluster.cluster.clock.advance(250_000);
    await testCluster.cluster.until(async () => (await ending()).length === 1);
    await testCluster.reportStopped((await ending())[0]!.metadata.name);
    await testCluster.cluster.until(async () => (await reservation()).status.placed === 1);
    await testCluster.cluster.clock.advance(60_000);
    await untilReason('Kept');
    await testCluster.cluster.clock.advance(700_000);
    await untilReason('Over');
    await testCluster.cluster.until(async () => (await testCluster.boundTasks()).length === 1);
  });

  test('is rejected if production tasks will still use the capacity, and reports whether it fits later', async () => {
    for (const name of ['a', 'b'])
      await testCluster.createTask(name, { requests: { cpu: '4' }, ...production });
    await testCluster.cluster.until(async () => (await isBound('a')) && (await isBound('b')));
    const from = inMs(600_000);
    await reserve({ count: 1, from });
    expect(messageOf(await untilReason('NoRoom'))).toBe(
      `there will be capacity for only 0 of 1 requested tasks at ${from}; Gantry cannot predict when, or whether, the cluster will have capacity for the whole reservation`,
    );
  });
});

test("the earliest start takes the deadline of a task's job into account", async () => {
  const { client, clock } = testCluster.cluster;
  const metadata = { namespace: 'default', name: 'sums' };
  const template = { spec: { containers: [{ name: 'main', command: ['true'] }] } };
  const job = await client.create(Job, {
    metadata,
    spec: { type: 'Batch', activeDeadlineSeconds: 600, template },
  });
  const startTime = timestamp(clock.now());
  await client.updateStatus(Job, { ...job, status: { ...job.status, startTime } });
  for (const name of ['a', 'b'])
    await testCluster.createTask(name, { requests: { cpu: '4' }, job: 'sums', ...production });
  await testCluster.cluster.until(async () => (await isBound('a')) && (await isBound('b')));
  await reserve({ count: 1 });
  expect((await untilReason('Waiting')).status.earliest).toBe(timestamp(Date.parse(startTime) + 600_000));
});

test.each([
  [{ resources: { cpu: '1', memroy: '1Gi' } }, 'no node has any allocatable memroy'],
  [
    { resources: { cpu: '5' } },
    'the amount in spec.resources must fit on one node, but the largest node has only 4 of cpu',
  ],
  [
    { nodeSelector: { disk: 'ssd' } },
    "no node matches the reservation's nodeSelector, affinity and tolerations",
  ],
])('a reservation that fits on no node reports why: %j', async (spec, lack) => {
  await reserve(spec);
  expect(messageOf(await untilReason('TooLarge'))).toBe(
    `even an empty cluster could reserve capacity for only 0 of 1 tasks: ${lack}`,
  );
});

test('a reservation that needs a cordoned node reports it, and is placed as soon as the node is uncordoned', async () => {
  const cordon = (unschedulable: boolean) =>
    testCluster.cluster.client.patch(
      Node,
      { name: 'n2' },
      { type: 'merge', body: { spec: { unschedulable } } },
    );
  await cordon(true);
  await reserve({ count: 2 });
  expect(messageOf(await untilReason('TooLarge'))).toMatch(/: 1 node is cordoned or not ready$/);
  const beforeMs = testCluster.cluster.clock.now();
  await cordon(false);
  await untilReason('Kept');
  expect(testCluster.cluster.clock.now() - beforeMs).toBeLessThan(30_000);
});

test('a reservation whose units are rejected reports why, and is placed once its spec is fixed', async () => {
  await reserve({ priorityClassName: 'urgent' });
  expect(messageOf(await untilReason('NotAllowed'))).toMatch(
    /^cannot create a placeholder task to hold the reserved capacity: .*no PriorityClass/,
  );
  await testCluster.cluster.client.patch(Reservation, key, { type: 'merge', body: { spec: production } });
  await untilReason('Kept');
});

describe('a reservation in a cluster with a node pool', () => {
  const units = async () => (await testCluster.cluster.client.list(Task)).items;
  const join = async (name: string) => {
    await testCluster.createNode(name);
    const body = { metadata: { labels: { 'gantry.dev/node-pool': 'big' } } };
    await testCluster.cluster.client.patch(Node, { name }, { type: 'merge', body });
  };

  beforeEach(async () => {
    const call = { command: ['machines'] };
    await testCluster.cluster.client.create(NodePool, {
      metadata: { name: 'big' },
      spec: { max: 2, template: { cpu: '4', memory: '8Gi' }, provision: call, release: call },
    });
  });

  test('waits for machines that the pool can provision', async () => {
    await reserve({ count: 4 });
    await untilReason('Waiting');
    await testCluster.cluster.until(async () => (await units()).length === 4);
    for (const name of ['big-1', 'big-2']) await join(name);
    await untilReason('Kept');
  });

  test("is TooLarge if it exceeds the pool's maximum size", async () => {
    await reserve({ count: 5 });
    expect(messageOf(await untilReason('TooLarge'))).toBe(
      'even an empty cluster with all node pools at maximum size could reserve capacity for only 4 of 5 tasks',
    );
  });

  test('with a daily window requests machines shortly before it starts and releases them afterwards', async () => {
    const { clock } = testCluster.cluster;
    const [from, until] = [900_000, 1_200_000].map((ms) => inMs(ms).slice(11, 16)) as [string, string];
    await reserve({ count: 3, from, until });
    await testCluster.cluster.until(async () => (await reservation()).status.placed === 2);
    const planned = await untilReason('Planned');
    const fetchMs = Date.parse(planned.status.from ?? '') - 360_000;
    expect(messageOf(planned)).toBe(
      `capacity is reserved for 2 of 3 tasks; machines for the others will be provisioned at ${timestamp(fetchMs)}`,
    );
    await clock.advance(fetchMs - clock.now() - 5000);
    expect(await units()).toHaveLength(2);
    await clock.advance(5000);
    await testCluster.cluster.until(async () => (await units()).length === 3);
    await join('big-1');
    await clock.advance(360_000);
    await untilReason('Kept');
    await clock.advance(300_000);
    await untilReason('Planned');
    await clock.advance(120_000);
    expect((await units()).map(({ spec }) => spec.nodeName).sort()).toEqual(['n1', 'n2']);
  });
});
