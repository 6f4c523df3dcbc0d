/** Tests that Deployments survive an upgrade from a release without `update.replicaSets`, and crashes. */
import { afterEach, beforeEach, expect, test, vi } from 'vitest';
import { Deployment, Job, ReplicaSet } from '../../../../api/kinds/resources.ts';
import { ApiError } from '../../../../api/meta/api-error.ts';
import { ownerReference } from '../../../../api/meta/object-meta.ts';
import type { Client } from '../../../../client/client.ts';
import { ControllerRuntime } from '../../../../client/runtime.ts';
import { settle } from '../../../../client/testing/until.ts';
import { deploymentController } from '../../../../controllers/workloads/deployment/reconcile.ts';
import { newReplicaSet } from '../../../../controllers/workloads/deployment/revisions.ts';
import { jobSpecOf } from '../../../../controllers/workloads/kubernetes/job-of.ts';
import { replicaSetController } from '../../../../controllers/workloads/replica-set/reconcile.ts';
import { silentLogger } from '../../../../lib/logger.ts';
import { controllersUser, WorkloadCluster } from '../kubernetes/workload-cluster.ts';

const key = { namespace: 'default', name: 'web' };
const limits = { maxSurge: 1, maxUnavailable: 0 };
const containersOf = (image: string) => ({ containers: [{ name: 'main', image }] });

let workloads: WorkloadCluster;
let client: Client;
beforeEach(async () => {
  workloads = await WorkloadCluster.start();
  client = workloads.cluster.clientAs(controllersUser);
});
afterEach(() => workloads.stop());

const create = () =>
  workloads.cluster.client.create(Deployment, {
    metadata: key,
    spec: {
      replicas: 3,
      strategy: { rollingUpdate: limits },
      selector: { matchLabels: { app: 'web' } },
      template: { metadata: { labels: { app: 'web' } }, spec: containersOf('v1') },
    } as never,
  });
const setImage = (image: string) =>
  workloads.cluster.client.patch(Deployment, key, {
    type: 'merge',
    body: { spec: { template: { spec: containersOf(image) } } },
  });
const images = async () => (await workloads.pods()).map(({ spec }) => spec.containers[0]?.image).sort();
const uids = async () => (await workloads.pods()).map(({ metadata }) => metadata.uid);

/** Runs the Deployment and ReplicaSet controllers until they are idle, or until they have written `writes` times. */
async function runControllers(writes = Number.POSITIVE_INFINITY) {
  const { clock, random } = workloads.cluster;
  let left = writes;
  const dying = new Proxy(client, {
    get: (target, method: keyof Client) => {
      const member = target[method] as (...args: unknown[]) => unknown;
      if (typeof member !== 'function') return member;
      const isWrite = ['create', 'update', 'updateStatus', 'patch', 'delete'].includes(method);
      return (...args: unknown[]) =>
        isWrite && (args[0] as { kind: string }).kind !== 'Event' && left-- <= 0
          ? Promise.reject(new ApiError('ServiceUnavailable', 'the process was killed'))
          : member.apply(target, args);
    },
  });
  const runtime = new ControllerRuntime({
    logger: silentLogger,
    client: dying,
    clock,
    random,
    component: 'test',
  });
  runtime.add(deploymentController()).add(replicaSetController());
  const running = runtime.start();
  await workloads.cluster.until(() => runtime.hasSynced);
  await running;
  await settle(clock, [
    {
      get idle() {
        return left < 0 || runtime.idle;
      },
    },
    workloads.runtime,
  ]);
  await runtime.stop({ graceMs: 0 });
}

/** Writes what earlier releases wrote for a revision: a ReplicaSet, and its template in the Deployment's job. */
async function rollOutAsBefore(deployment: Deployment, replicas: number) {
  const old = (await client.list(ReplicaSet, key)).items;
  const set = await client.create(ReplicaSet, newReplicaSet(deployment, old, replicas));
  const update = { ...limits, minReadySeconds: 0, progressDeadlineSeconds: 600 };
  const spec = jobSpecOf({
    workload: set,
    replicas: 3,
    update,
    template: set.spec.template,
    haveNetworks: false,
  });
  if (old.length > 0) await client.patch(Job, key, { type: 'merge', body: { spec } });
  else
    await client.create(Job, { metadata: { ...key, ownerReferences: [ownerReference(deployment)] }, spec });
  await workloads.cluster.settle([workloads.runtime]);
  await workloads.runPods();
  await workloads.cluster.settle([workloads.runtime]);
}

test('an upgrade changes neither the job nor the pods of a settled Deployment', async () => {
  await rollOutAsBefore(await create(), 3);
  const [job, pods] = [await client.get(Job, key), await workloads.pods()];
  await runControllers();
  expect(await client.get(Job, key)).toEqual(job);
  expect(await workloads.pods()).toEqual(pods);
  expect((await client.get(Deployment, key)).status.availableReplicas).toBe(3);
});

test('an upgrade during a stuck rollout replaces no pod, and the rollout can be undone', async () => {
  await rollOutAsBefore(await create(), 3);
  const stable = await uids();
  await rollOutAsBefore(await setImage('broken'), 1);
  const before = await uids();
  expect(before).toHaveLength(4);
  await runControllers();
  await workloads.runPods();
  expect(await uids()).toEqual(before);
  await setImage('v1');
  await runControllers();
  await workloads.runPods();
  expect(await uids()).toEqual(stable);
});

test('a rollout stays within its limits when the controllers are killed after every write', async () => {
  await create();
  await runControllers();
  await workloads.runPods();
  await setImage('v2');
  for (let round = 0; round < 100 && (await images()).join() !== 'v2,v2,v2'; round++) {
    await runControllers(1);
    const live = (await workloads.pods()).filter(({ metadata }) => !metadata.deletionTimestamp);
    expect(live.length).toBeLessThanOrEqual(4);
    expect(live.filter(({ status }) => status.phase === 'Running').length).toBeGreaterThanOrEqual(3);
    await workloads.runPods();
  }
  expect(await images()).toEqual(['v2', 'v2', 'v2']);
});

test("a ReplicaSet's new template reaches its job although the first write conflicts", async () => {
  const template = { metadata: { labels: { app: 'web' } }, spec: containersOf('v1') };
  const spec = { replicas: 1, selector: { matchLabels: { app: 'web' } }, template };
  await workloads.cluster.client.create(ReplicaSet, { metadata: key, spec } as never);
  await runControllers();
  const body = { spec: { template: { spec: containersOf('v2') } } };
  await workloads.cluster.client.patch(ReplicaSet, key, { type: 'merge', body });
  const update = client.update.bind(client);
  vi.spyOn(client, 'update').mockImplementationOnce(async (...args) => {
    await client.patch(Job, key, { type: 'merge', body: { metadata: { labels: { changed: 'meanwhile' } } } });
    return update(...args);
  });
  await runControllers();
  const job = await client.get(Job, key);
  expect([job.metadata.labels?.['changed'], job.spec.template.spec.containers[0]?.image]).toEqual([
    'meanwhile',
    'v2',
  ]);
});
