// @module-tag ci
/**
 * Tests how standalone tasks and Reservations count in their namespace's queue, with the real API server and
 * scheduler on a virtual clock.
 */
import { afterEach, beforeEach, expect, test } from 'vitest';
import { Job, Namespace, Queue, Reservation, ResourceQuota, Task } from '../../../../api/kinds/resources.ts';
import { conditionOf } from '../../../../api/meta/conditions.ts';
import type { Client } from '../../../../client/client.ts';
import { interceptClient } from '../../../../client/client-interceptor.ts';
import { ControllerRuntime } from '../../../../client/runtime.ts';
import { queueController } from '../../../../controllers/scheduling/queue/reconcile.ts';
import { reservationController } from '../../../../controllers/scheduling/reservation/reconcile.ts';
import { jobController } from '../../../../controllers/workloads/job/reconcile.ts';
import { silentLogger } from '../../../../lib/logger.ts';
import { SchedulerCluster } from '../../../scheduler/scheduler-cluster.ts';

const controllers = { name: 'system:gantry-controllers', groups: ['system:gantry', 'system:authenticated'] };

let testCluster: SchedulerCluster;
let client: Client;
let runtime: ControllerRuntime;
/** The faults for the next transactions. Each fails either before it is sent or after it is stored. */
let faults: ('before' | 'after')[];

beforeEach(async () => {
  testCluster = await SchedulerCluster.open();
  const { clock, random, clientAs } = testCluster.cluster;
  client = testCluster.cluster.client;
  faults = [];
  const faulty = interceptClient(clientAs(controllers), {
    call: async ({ verb }, proceed) => {
      const fault = verb === 'transact' ? faults.shift() : undefined;
      if (fault === undefined) return proceed();
      if (fault === 'after') await proceed();
      throw new Error('the controller is killed');
    },
  });
  runtime = new ControllerRuntime({ logger: silentLogger, client: faulty, clock, random, component: 'test' })
    .add(queueController)
    .add(reservationController)
    .add(jobController());
  const started = runtime.start();
  await testCluster.cluster.until(() => runtime.hasSynced);
  await started;
  testCluster.startScheduler();
  // Each node has 4 CPUs.
  for (const name of ['n1', 'n2']) await testCluster.createNode(name);
});
afterEach(async () => {
  await runtime.stop({ graceMs: 0 });
  await testCluster.close();
});

/** Creates a namespace with a queue of the same name. */
async function team(name: string, spec: Partial<Queue['spec']>): Promise<void> {
  await client.create(Queue, { metadata: { name }, spec });
  await client.create(Namespace, { metadata: { name, labels: { 'gantry.dev/queue': name } } });
}

const asking = (cpu: string) => ({
  containers: [{ name: 'main', command: ['sleep', '1d'], resources: { requests: { cpu } } }],
});
const createTask = (namespace: string, name: string, cpu: string, more: object = {}) =>
  client.create(Task, { metadata: { namespace, name }, spec: { ...asking(cpu), ...more } });
const createJob = (namespace: string, name: string, replicas: number, template: object) =>
  client.create(Job, {
    metadata: { namespace, name },
    spec: { type: 'Service', replicas, template } as never,
  });
const night = { namespace: 'a', name: 'night' };
const reserve = (count: number, cpu: string, more: object = {}) =>
  client.create(Reservation, { metadata: night, spec: { count, resources: { cpu }, ...more } });
const usingNight = (cpu: string, more: object = {}) => ({
  metadata: { labels: { 'gantry.dev/reservation': 'night' } },
  spec: { ...asking(cpu), ...more },
});
const accepted = async () =>
  conditionOf((await client.get(Reservation, night)).status.conditions, 'Accepted');
const statusOf = async (name: string) => (await client.get(Queue, { name })).status;

/** Lets the cluster settle, then returns the tasks that are bound and not being deleted. */
async function placed(namespace: string): Promise<string[]> {
  for (let step = 0; step < 40; step++) await testCluster.cluster.clock.advance(100);
  const { items } = await client.list(Task, { namespace });
  return items
    .filter(({ metadata, spec }) => spec.nodeName !== undefined && metadata.deletionTimestamp === undefined)
    .map(({ metadata }) => metadata.name);
}

const end = (namespace: string, name: string) =>
  testCluster.cluster.clientAs(controllers).delete(Task, { namespace, name }, { gracePeriodSeconds: 0 });

test('tasks without a job share the limit with jobs, and wait until there is capacity', async () => {
  await team('a', { limit: { cpu: '2' } });
  await createTask('a', 'first', '1');
  await createJob('a', 'web', 1, { spec: asking('1') });
  expect(await placed('a')).toEqual(['first', 'web-0-0']);
  await createTask('a', 'second', '1');
  expect(await placed('a')).toEqual(['first', 'web-0-0']);
  expect(await statusOf('a')).toMatchObject({ used: { cpu: '2' }, admitted: 2, waiting: 1 });
  await client.delete(Task, { namespace: 'a', name: 'first' });
  expect(await placed('a')).toEqual(['web-0-0']);
  await end('a', 'first');
  expect(await placed('a')).toEqual(['second', 'web-0-0']);
});

test('a task with its own scheduling gate uses no queue capacity until the gate is removed', async () => {
  await team('a', {});
  const { metadata } = await createTask('a', 'held', '1', {
    schedulingGates: [{ name: 'example.com/hold' }],
  });
  expect(await placed('a')).toEqual([]);
  expect((await statusOf('a')).used).toEqual({});
  await client.patch(Task, metadata, {
    type: 'json',
    body: [{ op: 'remove', path: '/spec/schedulingGates/0' }],
  });
  expect(await placed('a')).toEqual(['held']);
});

test.each([[[]], [['before']], [['after']], [['after', 'before', 'after']]] as (typeof faults)[][])(
  "a standalone task is preempted for another queue's guarantee, even if transactions fail: %j",
  async (failures) => {
    await team('a', {});
    await team('b', { guaranteed: { cpu: '2' } });
    await createTask('a', 'borrower', '2', { priorityClassName: 'production' });
    expect(await placed('a')).toEqual(['borrower']);
    faults = [...failures];
    await createJob('b', 'web', 1, { spec: asking('2') });
    expect([await placed('a'), await placed('b')]).toEqual([[], []]);
    await end('a', 'borrower');
    expect(await placed('b')).toEqual(['web-0-0']);
    expect(faults).toEqual([]);
  },
);

test("a Reservation above its queue's limit preempts nothing and reports what it waits for", async () => {
  await team('a', { limit: { cpu: '500m' } });
  await team('b', { guaranteed: { cpu: '3' } });
  await createJob('b', 'web', 3, { spec: { ...asking('800m'), priorityClassName: 'production' } });
  await placed('b');
  await reserve(2, '3900m', { priorityClassName: 'system-node-critical' });
  expect([await placed('a'), await placed('b')]).toEqual([[], ['web-0-0', 'web-1-0', 'web-2-0']]);
  expect(await accepted()).toMatchObject({
    reason: 'Waiting',
    message: expect.stringContaining(`queue "a" has not admitted 2 of the placeholder tasks`),
  });
});

test('Reservation units count in the queue, and the tasks that use them do not count again', async () => {
  await team('a', { limit: { cpu: '4' } });
  await reserve(2, '2');
  await placed('a');
  expect([(await accepted())?.reason, (await statusOf('a')).used['cpu']]).toEqual(['Kept', '4']);
  await createJob('a', 'other', 1, { spec: asking('1') });
  await createJob('a', 'run', 5, usingNight('1'));
  const running = ['run-0-0', 'run-1-0', 'run-2-0', 'run-3-0'];
  expect(await placed('a')).toEqual(['night-unit-0', 'night-unit-1', ...running]);
  expect(await statusOf('a')).toMatchObject({ used: { cpu: '4', pods: '6' }, waiting: 2 });
  for (const name of ['night-unit-0', 'night-unit-1']) await end('a', name);
  expect(await placed('a')).toEqual(running);
  expect((await statusOf('a')).used['cpu']).toBe('4');
});

test('a queue releases Reservation units when the tasks meant for them run elsewhere', async () => {
  await team('a', { limit: { cpu: '2' } });
  const on = (node: string) => ({ nodeSelector: { 'kubernetes.io/hostname': node } });
  await reserve(1, '2', on('n1'));
  expect(await placed('a')).toEqual(['night-unit-0']);
  for (const name of ['one', 'two']) await createJob('a', name, 1, usingNight('2', on('n2')));
  expect(await placed('a')).toEqual([expect.stringMatching(/^(one|two)-0-0$/)]);
  expect([(await accepted())?.reason, (await statusOf('a')).used['cpu']]).toEqual(['Waiting', '2']);
});

test('a unit that grows is admitted by its queue again', async () => {
  await team('a', { limit: { cpu: '2' } });
  await reserve(1, '1');
  await placed('a');
  const resize = (cpu: string) =>
    client.patch(Reservation, night, { type: 'merge', body: { spec: { resources: { cpu } } } });
  await resize('2');
  expect([await placed('a'), (await statusOf('a')).used['cpu']]).toEqual([['night-unit-0'], '2']);
  await resize('3');
  expect([await placed('a'), (await accepted())?.reason]).toEqual([[], 'Waiting']);
});

test('a ResourceQuota counts units and tasks without a job together', async () => {
  await team('a', {});
  await client.create(ResourceQuota, {
    metadata: { namespace: 'a', name: 'q' },
    spec: { hard: { cpu: '2' } },
  });
  await createTask('a', 'bare', '1');
  await reserve(2, '1');
  expect(await placed('a')).toEqual(['bare', 'night-unit-0']);
  expect(await accepted()).toMatchObject({
    reason: 'NotAllowed',
    message: expect.stringContaining('exceeded quota'),
  });
  await expect(createTask('a', 'more', '1')).rejects.toThrow(/exceeded quota/);
});

test('a task without the queue label counts until it ends, and is not deleted above the limit', async () => {
  await client.create(Queue, { metadata: { name: 'a' }, spec: { limit: { cpu: '1' } } });
  await client.create(Namespace, { metadata: { name: 'a' } });
  await createTask('a', 'old', '2');
  expect(await placed('a')).toEqual(['old']);
  const body = { metadata: { labels: { 'gantry.dev/queue': 'a' } } };
  await client.patch(Namespace, { name: 'a' }, { type: 'merge', body });
  expect(await placed('a')).toEqual(['old']);
  expect((await statusOf('a')).used).toMatchObject({ cpu: '2' });
  await createTask('a', 'new', '1');
  expect(await placed('a')).toEqual(['old']);
  await end('a', 'old');
  expect(await placed('a')).toEqual(['new']);
});

/** Creates a job in a namespace without a queue, and labels the namespace once the job's tasks are placed. */
async function olderJob(spec: object, limit: string): Promise<Job> {
  await client.create(Queue, { metadata: { name: 'a' }, spec: { limit: { cpu: limit } } });
  await client.create(Namespace, { metadata: { name: 'a' } });
  const job = await client.create(Job, { metadata: { namespace: 'a', name: 'old' }, spec: spec as never });
  await placed('a');
  const body = { metadata: { labels: { 'gantry.dev/queue': 'a' } } };
  await client.patch(Namespace, { name: 'a' }, { type: 'merge', body });
  return job;
}

test("a job older than the namespace's label keeps its tasks, and its new ones wait for the queue", async () => {
  const template = { spec: asking('1') };
  const { metadata } = await olderJob({ type: 'Service', replicas: 3, template }, '2');
  await client.patch(Job, metadata, { type: 'merge', body: { spec: { replicas: 4 } } });
  expect(await placed('a')).toEqual(['old-0-0', 'old-1-0', 'old-2-0']);
  expect(await statusOf('a')).toMatchObject({ used: { cpu: '3' }, waiting: 1 });
  const larger = { type: 'merge' as const, body: { spec: asking('1500m') } };
  await expect(
    client.patch(Task, { namespace: 'a', name: 'old-0-0' }, larger, { subresource: 'resize' }),
  ).rejects.toThrow('queue a has admitted a cpu request of only 1');
  await end('a', 'old-0-0');
  expect(await placed('a')).toEqual(['old-1-0', 'old-2-0']);
  await end('a', 'old-1-0');
  expect(await placed('a')).toEqual(['old-2-0', 'old-3-0']);
  expect(await statusOf('a')).toMatchObject({ used: { cpu: '2' }, waiting: 2 });
});

test("a job older than the namespace's label joins the queue once it has no tasks, so its gang waits whole", async () => {
  const spec = { completions: 3, parallelism: 3, gang: { minMember: 3 }, template: { spec: asking('1') } };
  const { metadata } = await olderJob(spec, '2');
  const tasks = await placed('a');
  expect([tasks.length, (await client.get(Job, metadata)).spec.queue]).toEqual([3, undefined]);
  await client.patch(Job, metadata, { type: 'merge', body: { spec: { suspend: true } } });
  await placed('a');
  for (const name of tasks) await end('a', name);
  await client.patch(Job, metadata, { type: 'merge', body: { spec: { suspend: false } } });
  expect(await placed('a')).toEqual([]);
  expect(await client.get(Job, metadata)).toMatchObject({
    spec: { queue: 'a' },
    status: { phase: 'Queued' },
  });
  expect((await statusOf('a')).used).toEqual({});
  await client.patch(Queue, { name: 'a' }, { type: 'merge', body: { spec: { limit: { cpu: '3' } } } });
  expect(await placed('a')).toHaveLength(3);
});
