/** StatefulSets on the real API server, with their and the job controller, and agents that run what is not broken. */
import { afterEach, beforeEach, expect, test } from 'vitest';
import {
  ControllerRevision,
  Event,
  Job,
  PersistentVolumeClaim,
  StatefulSet,
  Task,
} from '../../../api/kinds/resources.ts';
import { timestamp } from '../../../api/meta/object-meta.ts';
import type { ControllerRuntime } from '../../../client/runtime.ts';
import type { TestCluster } from '../../../cluster/testing/test-cluster.ts';
import { statefulSetController } from '../../../controllers/stateful-set/reconcile.ts';
import { lastWrite } from '../last-write.ts';
import { WorkloadCluster } from '../workloads/workload-cluster.ts';

const namespace = 'default';
const key = { namespace, name: 'db' };

let workloads: WorkloadCluster;
let cluster: TestCluster;
let runtime: ControllerRuntime;

beforeEach(async () => {
  workloads = await WorkloadCluster.start(statefulSetController());
  ({ cluster, runtime } = workloads);
});
afterEach(() => workloads.stop());

const claimTemplate = {
  metadata: { name: 'data' },
  spec: { accessModes: ['ReadWriteOnce'], resources: { requests: { storage: '1Mi' } } },
};
const create = (spec: object = {}): Promise<StatefulSet> =>
  cluster.client.create(StatefulSet, {
    metadata: key,
    spec: {
      replicas: 3,
      serviceName: 'db',
      selector: { matchLabels: { app: 'db' } },
      template: {
        metadata: { labels: { app: 'db' } },
        spec: {
          containers: [{ name: 'main', image: 'v1', volumeMounts: [{ name: 'data', mountPath: '/data' }] }],
        },
      },
      volumeClaimTemplates: [claimTemplate],
      ...spec,
    } as never,
  });
const patch = (spec: object): Promise<StatefulSet> =>
  cluster.client.patch(StatefulSet, key, { type: 'strategic', body: { spec } });
const setImage = (image: string): Promise<StatefulSet> =>
  patch({ template: { spec: { containers: [{ name: 'main', image }] } } });

const pods = async (): Promise<Task[]> => (await cluster.client.list(Task, { namespace })).items;
const claims = async (): Promise<PersistentVolumeClaim[]> =>
  (await cluster.client.list(PersistentVolumeClaim, { namespace })).items;
const imagesByName = async (): Promise<Record<string, string | undefined>> =>
  Object.fromEntries((await pods()).map(({ metadata, spec }) => [metadata.name, spec.containers[0]?.image]));

/** One turn of the agents: what was told to end ends, what is new is ready, unless its image is broken. */
async function runPods(): Promise<void> {
  for (const { metadata, spec, status } of await pods()) {
    const { name } = metadata;
    if (metadata.deletionTimestamp !== undefined) await cluster.endTasks(name);
    else if (status.phase !== 'Running' && spec.containers[0]?.image !== 'broken') {
      await cluster.client.commit({ mode: 'Incremental', binds: [{ namespace, name, node: 'n1' }] });
      const now = timestamp(cluster.clock.now());
      const conditions = [{ type: 'Ready', status: 'True', lastTransitionTime: now }];
      const body = { status: { phase: 'Running', conditions, startTime: now } };
      await cluster.client.patch(
        Task,
        { namespace, name },
        { type: 'merge', body },
        { subresource: 'status' },
      );
    }
  }
}

/** Deletes it, until there is another one of its name. */
async function replacePod(name: string): Promise<void> {
  const { uid } = (await cluster.client.get(Task, { namespace, name })).metadata;
  await cluster.client.delete(Task, { namespace, name });
  await cluster.until(async () => {
    await runPods();
    return (await pods()).some(({ metadata }) => metadata.name === name && metadata.uid !== uid);
  });
}

/** Until the set says so, with agents at work. */
const until = (isSo: (set: StatefulSet) => boolean): Promise<StatefulSet> =>
  cluster.until(async (): Promise<StatefulSet | undefined> => {
    await runPods();
    const set = await cluster.client.get(StatefulSet, key);
    return set.status.observedGeneration === set.metadata.generation && isSo(set) ? set : undefined;
  });
/** As `kubectl rollout status` reads it. */
const settled = (): Promise<StatefulSet> =>
  until(
    ({ spec, status }) =>
      status.readyReplicas === spec.replicas && status.currentRevision === status.updateRevision,
  );

test('pods have names, host names, labels and claims of their own', async () => {
  await create();
  const { status } = await settled();
  expect(status).toMatchObject({ replicas: 3, readyReplicas: 3, availableReplicas: 3, currentReplicas: 3 });
  expect(status).toMatchObject({ updatedReplicas: 3, collisionCount: 0 });
  const [revision] = (await cluster.client.list(ControllerRevision, { namespace })).items;
  expect(status.updateRevision).toBe(revision?.metadata.name);
  const [first] = await pods();
  expect(first?.metadata.name).toBe('db-0');
  expect(first?.metadata.labels).toMatchObject({
    app: 'db',
    'statefulset.kubernetes.io/pod-name': 'db-0',
    'apps.kubernetes.io/pod-index': '0',
    'controller-revision-hash': revision?.metadata.name,
  });
  expect(first?.spec).toMatchObject({
    hostname: 'db-0',
    subdomain: 'db',
    volumes: [{ name: 'data', persistentVolumeClaim: { claimName: 'data-db-0' } }],
  });
  expect((await claims()).map(({ metadata }) => metadata.name)).toEqual([
    'data-db-0',
    'data-db-1',
    'data-db-2',
  ]);
});

test('an idle StatefulSet costs no writes', async () => {
  await create();
  await settled();
  await cluster.settle([runtime]);
  // What has happened until now is written down.
  await cluster.clock.advance(10_000);
  const before = await lastWrite(cluster.store);
  await cluster.clock.advance(3_600_000);
  await cluster.settle([runtime]);
  expect(await lastWrite(cluster.store)).toBe(before);
});

test('a new template is rolled out from the highest pod down, and a broken one is taken back', async () => {
  await create();
  const { status: first } = await settled();
  await setImage('broken');
  await until(({ status }) => status.updatedReplicas === 1 && status.readyReplicas === 2);
  expect(await imagesByName()).toEqual({ 'db-0': 'v1', 'db-1': 'v1', 'db-2': 'broken' });
  const revision = await cluster.client.get(ControllerRevision, {
    namespace,
    name: first.currentRevision ?? '',
  });
  // As `kubectl rollout undo` does.
  await cluster.client.patch(StatefulSet, key, { type: 'strategic', body: revision.data ?? {} });
  const { status } = await settled();
  expect(status.updateRevision).toBe(first.updateRevision);
  expect(await imagesByName()).toEqual({ 'db-0': 'v1', 'db-1': 'v1', 'db-2': 'v1' });
});

test('pods below the partition keep their version, also when they are replaced', async () => {
  await create();
  await settled();
  await patch({ updateStrategy: { rollingUpdate: { partition: 2 } } });
  await setImage('v2');
  const { status } = await until((set) => set.status.updatedReplicas === 1 && set.status.readyReplicas === 3);
  expect(status.currentRevision).not.toBe(status.updateRevision);
  expect(status.currentReplicas).toBe(2);
  await replacePod('db-1');
  await until(({ status: { readyReplicas } }) => readyReplicas === 3);
  expect(await imagesByName()).toEqual({ 'db-0': 'v1', 'db-1': 'v1', 'db-2': 'v2' });
  await patch({ updateStrategy: { rollingUpdate: { partition: 0 } } });
  await settled();
  expect(await imagesByName()).toEqual({ 'db-0': 'v2', 'db-1': 'v2', 'db-2': 'v2' });
});

test('with OnDelete only a pod that is deleted gets the new template', async () => {
  await create({ updateStrategy: { type: 'OnDelete' } });
  await until(({ status }) => status.readyReplicas === 3);
  await setImage('v2');
  await until(({ status }) => status.updatedReplicas === 0);
  await cluster.settle([runtime]);
  await replacePod('db-1');
  await until(({ status }) => status.updatedReplicas === 1 && status.readyReplicas === 3);
  expect(await imagesByName()).toEqual({ 'db-0': 'v1', 'db-1': 'v2', 'db-2': 'v1' });
});

test('claims stay when it is scaled down, and the next pod finds them', async () => {
  await create();
  await settled();
  const before = (await claims()).map(({ metadata }) => metadata.uid);
  await patch({ replicas: 1 });
  await until(({ status }) => status.replicas === 1);
  expect((await pods()).map(({ metadata }) => metadata.name)).toEqual(['db-0']);
  await patch({ replicas: 3 });
  await settled();
  expect((await claims()).map(({ metadata }) => metadata.uid)).toEqual(before);
});

test('claims that are to go do so with the pod that is one too many, or with the set', async () => {
  await create({ persistentVolumeClaimRetentionPolicy: { whenScaled: 'Delete' } });
  await settled();
  await patch({ replicas: 2 });
  await until(({ status }) => status.replicas === 2);
  const owners = async () =>
    Object.fromEntries(
      (await claims()).map(({ metadata }) => [metadata.name, metadata.ownerReferences?.[0]?.kind]),
    );
  expect(await owners()).toEqual({ 'data-db-0': undefined, 'data-db-1': undefined, 'data-db-2': 'Task' });
  await patch({ persistentVolumeClaimRetentionPolicy: { whenDeleted: 'Delete' } });
  await cluster.until(async () => (await owners())['data-db-0'] === 'Job');
  expect(await owners()).toEqual({ 'data-db-0': 'Job', 'data-db-1': 'Job', 'data-db-2': 'Task' });
});

test('a pod that comes back waits for a claim that is still going, and the set says so', async () => {
  await create({ replicas: 2, persistentVolumeClaimRetentionPolicy: { whenScaled: 'Delete' } });
  await settled();
  const uidOf = async (name: string) =>
    (await claims()).find(({ metadata }) => metadata.name === name)?.metadata.uid;
  const before = await uidOf('data-db-1');
  await patch({ replicas: 1 });
  await until(({ status }) => status.replicas === 1);
  await patch({ replicas: 2 });
  const told = async () => {
    const { items } = await cluster.client.list(Event, { namespace });
    return items.filter(
      ({ involvedObject, type }) => involvedObject.kind === 'StatefulSet' && type === 'Warning',
    );
  };
  await cluster.until(async () => (await told()).length > 0);
  expect((await told())[0]).toMatchObject({
    reason: 'FailedCreate',
    message:
      'PersistentVolumeClaim data-db-1 is being deleted; the task will be created after the deletion completes',
  });
  // The garbage collector's part, and that of who protects claims in use.
  const gone = { namespace, name: 'data-db-1' };
  await cluster.client.delete(PersistentVolumeClaim, gone);
  const body = { metadata: { finalizers: null } };
  await cluster.client.patch(PersistentVolumeClaim, gone, { type: 'merge', body });
  await settled();
  expect(await uidOf('data-db-1')).not.toBe(before);
});

test('its numbers begin where it says', async () => {
  await create({ ordinals: { start: 5 }, replicas: 2, podManagementPolicy: 'Parallel' });
  await settled();
  expect(Object.keys(await imagesByName())).toEqual(['db-5', 'db-6']);
  expect((await cluster.client.get(Job, key)).spec.identity?.order).toBe('Parallel');
});
