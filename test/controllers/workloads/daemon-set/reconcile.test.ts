/** Tests DaemonSets against the real API server, with the DaemonSet and job controllers. */
import { afterEach, beforeEach, expect, test } from 'vitest';
import { ControllerRevision, DaemonSet, Job, Node, Task } from '../../../../api/kinds/resources.ts';
import { controllerOf, type KubeObject } from '../../../../api/meta/object-meta.ts';
import type { TestCluster } from '../../../../cluster/testing/test-cluster.ts';
import { daemonSetController } from '../../../../controllers/workloads/daemon-set/reconcile.ts';
import { lastWrite } from '../../last-write.ts';
import { WorkloadCluster } from '../kubernetes/workload-cluster.ts';

const namespace = 'default';
const key = { namespace, name: 'eyes' };

let workloads: WorkloadCluster;
let cluster: TestCluster;

beforeEach(async () => {
  workloads = await WorkloadCluster.start(daemonSetController());
  cluster = workloads.cluster;
  await workloads.addNode('n2');
});
afterEach(() => workloads.stop());

const create = (spec: object = {}): Promise<DaemonSet> =>
  cluster.client.create(DaemonSet, {
    metadata: key,
    spec: {
      selector: { matchLabels: { app: 'eyes' } },
      template: { metadata: { labels: { app: 'eyes' } }, spec: { containers: [{ name: 'c', image: 'v1' }] } },
      ...spec,
    } as never,
  });
const setImage = (image: string): Promise<DaemonSet> =>
  cluster.client.patch(DaemonSet, key, {
    type: 'merge',
    body: { spec: { template: { spec: { containers: [{ name: 'c', image }] } } } },
  });

/** Waits until the rollout is complete by the criteria of `kubectl rollout status`. */
const rolledOut = (nodes: number, updated = nodes): Promise<DaemonSet> =>
  cluster.until(
    async (): Promise<DaemonSet | undefined> => {
      await workloads.runPods();
      const set = await cluster.client.get(DaemonSet, key);
      const { observedGeneration, updatedNumberScheduled, numberAvailable } = set.status;
      const isSeen = observedGeneration === set.metadata.generation;
      return isSeen && updatedNumberScheduled === updated && numberAvailable === nodes ? set : undefined;
    },
    { stepMs: 100, limitMs: 900_000 },
  );

test('a DaemonSet runs a pod on every node, including nodes added later, and reports the counts', async () => {
  await create();
  await rolledOut(2);
  await workloads.addNode('n3');
  const { status } = await rolledOut(3);
  expect(status).toEqual({
    observedGeneration: 1,
    desiredNumberScheduled: 3,
    currentNumberScheduled: 3,
    numberMisscheduled: 0,
    numberReady: 3,
    updatedNumberScheduled: 3,
    numberAvailable: 3,
    numberUnavailable: 0,
  });
  expect((await workloads.pods()).map(({ spec }) => spec.nodeName).sort()).toEqual(['n1', 'n2', 'n3']);
  expect((await cluster.client.get(Job, key)).spec.type).toBe('PerNode');
});

test('a pod stays on a node that gets a NoSchedule taint, and counts as misscheduled', async () => {
  await create();
  await rolledOut(2);
  const body = { spec: { taints: [{ key: 'for', value: 'others', effect: 'NoSchedule' }] } };
  await cluster.client.patch(Node, { name: 'n2' }, { type: 'merge', body });
  await cluster.until(async () => (await cluster.client.get(DaemonSet, key)).status.numberMisscheduled === 1);
  expect((await rolledOut(1)).status.desiredNumberScheduled).toBe(1);
  expect((await workloads.pods()).length).toBe(2);
});

test("pods are labeled with their template's revision, and a rollback makes that revision the newest", async () => {
  await create();
  await rolledOut(2);
  await setImage('v2');
  await rolledOut(2);
  await setImage('v1');
  await rolledOut(2);
  const { items } = await cluster.client.list(ControllerRevision, { namespace });
  expect(items.map(({ revision }) => revision).sort()).toEqual([2, 3]);
  const newest = items.find(({ revision }) => revision === 3);
  for (const { metadata, spec } of await workloads.pods()) {
    expect(spec.containers[0]?.image).toBe('v1');
    expect(metadata.labels).toMatchObject({
      app: 'eyes',
      'controller-revision-hash': newest?.metadata.labels?.['controller-revision-hash'],
    });
  }
});

test('with OnDelete a pod is replaced only when it is deleted', async () => {
  await create({ updateStrategy: { type: 'OnDelete' } });
  await rolledOut(2);
  await setImage('v2');
  await cluster.until(
    async () => (await cluster.client.get(DaemonSet, key)).status.updatedNumberScheduled === 0,
  );
  const [first] = await workloads.pods();
  await cluster.client.delete(Task, first?.metadata ?? key);
  await rolledOut(2, 1);
  expect((await workloads.pods()).map(({ spec }) => spec.containers[0]?.image).sort()).toEqual(['v1', 'v2']);
});

test('a pod shows the DaemonSet as its owner, and the Job still owns the task after a pod update', async () => {
  const { metadata } = await create();
  await rolledOut(2);
  const path = '/api/v1/namespaces/default/pods/eyes-0-0';
  const ownersOf = async (): Promise<unknown> =>
    ((await cluster.client.raw(path)) as KubeObject).metadata.ownerReferences;
  const owner = { apiVersion: 'apps/v1', kind: 'DaemonSet', name: 'eyes', uid: metadata.uid };
  const shown = [{ ...owner, controller: true, blockOwnerDeletion: true }];
  expect(await ownersOf()).toEqual(shown);
  const pod = (await cluster.client.raw(path)) as KubeObject;
  pod.metadata.labels = { ...pod.metadata.labels, seen: 'yes' };
  await cluster.client.raw(path, { method: 'PUT', body: pod });
  expect(await ownersOf()).toEqual(shown);
  const task = await cluster.client.get(Task, { namespace, name: 'eyes-0-0' });
  expect(task.metadata.labels).toMatchObject({ seen: 'yes' });
  expect(controllerOf(task)).toMatchObject({ kind: 'Job', name: 'eyes' });
});

test('an idle DaemonSet causes no writes', async () => {
  await create();
  await rolledOut(2);
  await cluster.settle([workloads.runtime]);
  // Let pending writes finish before taking the baseline.
  await cluster.clock.advance(10_000);
  const before = await lastWrite(cluster.store);
  await cluster.clock.advance(3_600_000);
  await cluster.settle([workloads.runtime]);
  expect(await lastWrite(cluster.store)).toBe(before);
});
