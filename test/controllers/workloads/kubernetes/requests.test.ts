// @module-tag ci
/** Counts the requests that workloads cost, and tests the actions that the job controller takes from its cache. */
import { afterEach, beforeEach, expect, test } from 'vitest';
import { BatchJob, Deployment, Job, Task } from '../../../../api/kinds/resources.ts';
import { isConditionTrue } from '../../../../api/meta/conditions.ts';
import { type ClientCall, interceptClient } from '../../../../client/client-interceptor.ts';
import { FaultyClient } from '../../../../client/testing/index.ts';
import { verticalAutoscalerController } from '../../../../controllers/autoscaling/vertical-autoscaler/reconcile.ts';
import { statusHoldMs } from '../../../../controllers/toolkit/progress-limiter.ts';
import { batchJobController } from '../../../../controllers/workloads/batch-job/reconcile.ts';
import { deploymentController } from '../../../../controllers/workloads/deployment/reconcile.ts';
import { isOnlyProgress, jobController } from '../../../../controllers/workloads/job/reconcile.ts';
import { replicaSetController } from '../../../../controllers/workloads/replica-set/reconcile.ts';
import { SimulatedCluster } from '../../simulated-cluster.ts';

const key = { namespace: 'default', name: 'web' };
const containersOf = (image: string) => [{ name: 'main', image, command: ['sleep', '86400'] }];
const controllers = () => [
  deploymentController(),
  replicaSetController(),
  batchJobController(),
  jobController(),
  verticalAutoscalerController(),
];

let cluster: SimulatedCluster;
beforeEach(async () => {
  cluster = await SimulatedCluster.start();
});
afterEach(() => cluster.stop());

/** Starts the controllers, and returns the growing list of their later requests. */
async function recordRequests(): Promise<ClientCall[]> {
  const calls: ClientCall[] = [];
  const client = interceptClient(cluster.controllersClient, {
    call: (call, proceed) => {
      if (call.resource?.kind !== 'Event') calls.push(call);
      return proceed();
    },
  });
  await cluster.runControllers(controllers(), client);
  calls.length = 0;
  return calls;
}

function createDeployment(): Promise<Deployment> {
  const labels = { app: 'web' };
  const template = { metadata: { labels }, spec: { containers: containersOf('v1') } };
  const spec = { replicas: 2, selector: { matchLabels: labels }, template };
  return cluster.api.client.create(Deployment, { metadata: key, spec });
}

function rolledOut(): Promise<unknown> {
  return cluster.api.until(async () => {
    const { metadata, spec, status } = await cluster.api.client.get(Deployment, key);
    const counts = [status.replicas, status.updatedReplicas, status.availableReplicas];
    return (
      status.observedGeneration === metadata.generation && counts.every((count) => count === spec.replicas)
    );
  });
}

function createJob(name: string, seconds: number): Promise<BatchJob> {
  const containers = [{ name: 'main', image: 'v1', command: ['sleep', String(seconds)] }];
  return cluster.api.client.create(BatchJob, {
    metadata: { ...key, name },
    spec: { template: { spec: { restartPolicy: 'Never', containers } } },
  });
}

function completed(): Promise<unknown> {
  return cluster.api.until(async () =>
    isConditionTrue((await cluster.api.client.get(BatchJob, key)).status.conditions, 'Complete'),
  );
}

test('a Deployment starts and rolls out without listing its tasks', async () => {
  const calls = await recordRequests();
  await createDeployment();
  await rolledOut();
  const body = { spec: { template: { spec: { containers: containersOf('v2') } } } };
  await cluster.api.client.patch(Deployment, key, { type: 'merge', body });
  await rolledOut();
  expect(calls.filter(({ verb }) => verb === 'list')).toEqual([]);
  expect(cluster.created.size).toBe(4);
});

test('a Job completes without a read', async () => {
  const calls = await recordRequests();
  await createJob(key.name, 1);
  await completed();
  expect(calls.filter(({ writes }) => !writes)).toEqual([]);
  // One write creates the Gantry Job and one its task. Then both Jobs report up to four states of the task.
  expect(calls.length).toBeLessThanOrEqual(10);
});

test('postponed progress is reported without a further change', async () => {
  await cluster.runControllers(controllers());
  await Promise.all(Array.from({ length: 70 }, (_, index) => createJob(`job-${index}`, 86_400)));
  const active = async (): Promise<number> =>
    (await cluster.api.client.list(BatchJob)).items.filter(({ status }) => status.active === 1).length;
  await cluster.api.until(() => cluster.created.size === 70);
  await cluster.api.clock.advance(200);
  expect(await active()).toBeLessThan(70);
  await cluster.api.until(async () => (await active()) === 70, { stepMs: 1000, limitMs: 25_000 });
});

test('a new problem or outage is never postponed', async () => {
  await cluster.runControllers(controllers());
  await createJob(key.name, 86_400);
  await cluster.api.until(() => cluster.created.size === 1);
  const job = await cluster.api.client.get(Job, key);
  const mayWait = (change: Partial<Job['status']>): boolean =>
    isOnlyProgress(job, { ...job.status, ...change });
  const cause = { reason: 'Evicted', message: 'the node is low on memory' };
  expect(mayWait({ readyReplicas: 1 })).toBe(true);
  expect(mayWait({ outages: { count: 1, ...cause } })).toBe(false);
  expect(mayWait({ problem: { state: 'Degraded', since: '2030-01-01T00:00:00Z', ...cause } })).toBe(false);
});

test.each(['crashBefore', 'crashAfter'] as const)(
  'a Job runs once after a %s of its first step',
  async (fault) => {
    const faulty = new FaultyClient(cluster.controllersClient).inject({
      fault,
      verb: 'transact',
      kind: 'Job',
    });
    await cluster.runControllers(controllers(), faulty.client);
    await createJob(key.name, 1);
    await cluster.api.until(() => faulty.crashed);
    await cluster.runControllers(controllers());
    await completed();
    expect(cluster.created.size).toBe(1);
  },
);

test('a Deployment scales correctly although the cache never shows its tasks', async () => {
  const client = interceptClient(cluster.controllersClient, {
    async *stream({ resource }, open) {
      for await (const event of open()) if (resource !== Task) yield event;
    },
  });
  await cluster.runControllers(controllers(), client);
  await createDeployment();
  await cluster.api.until(() => cluster.created.size === 2);
  for (const replicas of [3, 1]) {
    await cluster.api.client.patch(Deployment, key, { type: 'merge', body: { spec: { replicas } } });
    await cluster.api.until(async () => {
      const { items } = await cluster.api.client.list(Task);
      return items.filter(({ metadata }) => !metadata.deletionTimestamp).length === replicas;
    });
  }
  expect(cluster.created.size).toBe(3);
});

test('neither a rollout nor its observed generation waits for postponed progress', async () => {
  const { client, clock } = cluster.api;
  await cluster.runControllers(controllers());
  await createDeployment();
  await rolledOut();
  for (const spec of [{ template: { spec: { containers: containersOf('v2') } } }, { replicas: 1 }]) {
    const startMs = clock.monotonicMs();
    await client.patch(Deployment, key, { type: 'merge', body: { spec } });
    await rolledOut();
    expect(clock.monotonicMs() - startMs).toBeLessThan(statusHoldMs);
  }
  cluster.fails = () => true;
  const { metadata } = await client.patch(Deployment, key, {
    type: 'merge',
    body: { spec: { replicas: 2 } },
  });
  await cluster.api.until(
    async () => (await client.get(Deployment, key)).status.observedGeneration === metadata.generation,
    { limitMs: statusHoldMs / 2 },
  );
});
