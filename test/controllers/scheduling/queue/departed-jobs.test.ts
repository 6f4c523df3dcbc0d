/** Tests that a queue keeps its limit when a job is deleted just as its task is created. */
import { afterEach, beforeEach, expect, test } from 'vitest';
import { Job, Node, Queue, Task } from '../../../../api/kinds/resources.ts';
import { type Interception, interceptClient } from '../../../../client/client-interceptor.ts';
import { ControllerRuntime } from '../../../../client/runtime.ts';
import { type TestCluster, testCluster } from '../../../../cluster/testing/test-cluster.ts';
import { queueController } from '../../../../controllers/scheduling/queue/reconcile.ts';
import { jobController } from '../../../../controllers/workloads/job/reconcile.ts';
import { silentLogger } from '../../../../lib/logger.ts';
import { controllersUser } from '../../workloads/kubernetes/workload-cluster.ts';

let cluster: TestCluster;
let runtime: ControllerRuntime;
let delay: Promise<void>;
let endDelay: () => void;

const key = (name: string) => ({ namespace: 'default', name });
const until = <T>(condition: () => T | Promise<T>) => cluster.until(condition, { stepMs: 50 });
const taskNames = async () => (await cluster.client.list(Task)).items.map(({ metadata }) => metadata.name);
const template = { spec: { containers: [{ name: 'main', image: 'v1' }] } };
const createJob = (name: string) =>
  cluster.client.create(Job, { metadata: key(name), spec: { type: 'Service', queue: 'small', template } });

beforeEach(async () => {
  cluster = await testCluster();
  delay = new Promise((resolve) => (endDelay = resolve));
  await cluster.client.create(Queue, { metadata: { name: 'small' }, spec: { limit: { pods: '1' } } });
  const node = await cluster.client.create(Node, { metadata: { name: 'n1' } });
  await cluster.client.updateStatus(Node, {
    ...node,
    status: { ...node.status, allocatable: { pods: '9' } },
  });
});
afterEach(async () => {
  endDelay();
  await runtime.stop({ graceMs: 0 });
  await cluster.stop();
});

async function start(interception: Interception): Promise<void> {
  const client = interceptClient(cluster.clientAs(controllersUser), interception);
  const { clock, random } = cluster;
  runtime = new ControllerRuntime({ logger: silentLogger, client, clock, random, component: 'test' });
  await Promise.all([
    runtime.add(jobController()).add(queueController).start(),
    until(() => runtime.hasSynced),
  ]);
  await createJob('first');
}

async function replaceJob(): Promise<void> {
  await cluster.client.delete(Job, key('first'));
  await createJob('second');
  await until(async () => (await cluster.client.get(Job, key('second'))).status.admission);
  await cluster.clock.advance(2000);
}

test('the task of a deleted job counts, even if the cache does not have it yet', async () => {
  await start({
    stream: async function* ({ resource }, open) {
      if (resource?.kind === Task.kind) await delay;
      yield* open();
    },
  });
  await until(async () => (await taskNames()).length);
  await replaceJob();
  expect(await taskNames()).toEqual(['first-0-0']);
  await cluster.client.delete(Task, key('first-0-0'));
  endDelay();
  await until(async () => (await taskNames()).includes('second-0-0'));
});

test('a delayed request creates no task for a deleted job', async () => {
  let creations = 0;
  await start({
    call: async ({ writes, resource }, proceed) => {
      if (writes && resource?.kind === Task.kind && creations++ === 0) await delay;
      return proceed();
    },
  });
  await until(() => creations);
  await replaceJob();
  endDelay();
  await cluster.clock.advance(2000);
  expect(await taskNames()).toEqual(['second-0-0']);
});
