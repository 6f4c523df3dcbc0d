// @module-tag ci
/**
 * Tests Deployments against the real API server, with the Deployment and job controllers. Simulated node
 * agents run every pod whose image is not broken.
 */
import { afterEach, beforeEach, expect, test } from 'vitest';
import {
  ConfigMap,
  Deployment,
  Job,
  Namespace,
  Queue,
  ReplicaSet,
  ReplicationController,
  ResourceQuota,
  Task,
} from '../../../../api/kinds/resources.ts';
import { conditionOf } from '../../../../api/meta/conditions.ts';
import { controllerOf, type KubeObject, ownerReference } from '../../../../api/meta/object-meta.ts';
import type { ControllerRuntime } from '../../../../client/runtime.ts';
import { settle } from '../../../../client/testing/until.ts';
import type { TestCluster } from '../../../../cluster/testing/test-cluster.ts';
import { deploymentController } from '../../../../controllers/workloads/deployment/reconcile.ts';
import { targetNodeOf } from '../../../../controllers/workloads/job/node-fit.ts';
import {
  replicaSetController,
  replicationControllerController,
} from '../../../../controllers/workloads/replica-set/reconcile.ts';
import { lastWrite } from '../../last-write.ts';
import { WorkloadCluster, workloadCollectors } from '../kubernetes/workload-cluster.ts';

const namespace = 'default';
const key = { namespace, name: 'web' };

let workloads: WorkloadCluster;
let cluster: TestCluster;
let runtime: ControllerRuntime;
const pods = (): Promise<Task[]> => workloads.pods();
const runPods = (): Promise<void> => workloads.runPods();

beforeEach(async () => {
  workloads = await WorkloadCluster.start(
    deploymentController(),
    replicaSetController(),
    replicationControllerController(),
    ...workloadCollectors(),
  );
  ({ cluster, runtime } = workloads);
});
afterEach(() => workloads.stop());

const create = (image = 'v1', spec: object = {}, name = key.name): Promise<Deployment> =>
  cluster.client.create(Deployment, {
    metadata: { namespace, name, annotations: { 'kubernetes.io/change-cause': image } },
    spec: {
      replicas: 3,
      selector: { matchLabels: { app: 'web' } },
      template: { metadata: { labels: { app: 'web' } }, spec: { containers: [{ name: 'main', image }] } },
      ...spec,
    } as never,
  });

const patch = (spec: object): Promise<Deployment> =>
  cluster.client.patch(Deployment, key, { type: 'merge', body: { spec } });
const setImage = (image: string): Promise<Deployment> =>
  patch({ template: { spec: { containers: [{ name: 'main', image }] } } });

const imagesOf = (tasks: readonly Task[]): (string | undefined)[] =>
  tasks.map(({ spec }) => spec.containers[0]?.image).sort();

/**
 * Waits until the Progressing condition has the given reason for the current generation, as `kubectl rollout
 * status` does.
 */
const settled = (reason: string): Promise<Deployment> =>
  cluster.until(
    async (): Promise<Deployment | undefined> => {
      await runPods();
      const deployment = await cluster.client.get(Deployment, key);
      const { metadata, status } = deployment;
      const isSeen = status.observedGeneration === metadata.generation;
      return isSeen && conditionOf(status.conditions, 'Progressing')?.reason === reason
        ? deployment
        : undefined;
    },
    { stepMs: 100, limitMs: 900_000 },
  );

const uids = async () => (await pods()).map(({ metadata }) => metadata.uid);
const quiet = () => settle(cluster.clock, [runtime], { quietMs: 1000 });
/** Runs the node agents until nothing changes, and returns the images of the pods. */
async function steadyImages() {
  for (let before = ''; ;) {
    await quiet();
    const now = JSON.stringify(await pods());
    if (now === before) return imagesOf(await pods());
    before = now;
    await runPods();
  }
}

const versions = async (): Promise<[string, string, number, number][]> =>
  (await cluster.client.list(ReplicaSet, { namespace })).items
    .map(({ metadata, spec, status }): [string, string, number, number] => [
      metadata.annotations?.['deployment.kubernetes.io/revision'] ?? '',
      spec.template.spec.containers[0]?.image ?? '',
      spec.replicas,
      status.readyReplicas ?? 0,
    ])
    .sort();

test('a Deployment gets a job, a ReplicaSet and a rollout status', async () => {
  await create();
  const { status, metadata } = await settled('NewReplicaSetAvailable');
  expect(status).toMatchObject({ replicas: 3, updatedReplicas: 3, readyReplicas: 3, availableReplicas: 3 });
  expect(status.unavailableReplicas).toBe(0);
  expect(conditionOf(status.conditions, 'Available')?.status).toBe('True');
  expect(metadata.annotations?.['deployment.kubernetes.io/revision']).toBe('1');
  await cluster.until(async () => (await versions())[0]?.[3] === 3);
  expect(await versions()).toEqual([['1', 'v1', 3, 3]]);
  const job = await cluster.client.get(Job, key);
  expect(controllerOf(job)?.kind).toBe('Deployment');
  const [set] = (await cluster.client.list(ReplicaSet, { namespace })).items;
  const hash = set?.metadata.labels?.['pod-template-hash'];
  expect(set?.metadata.name).toBe(`web-${hash}`);
  for (const { metadata } of await pods())
    expect(metadata.labels).toMatchObject({ app: 'web', 'pod-template-hash': hash });
  const pod = (await cluster.client.raw('/api/v1/namespaces/default/pods/web-0-0')) as KubeObject;
  expect(controllerOf(pod)).toMatchObject({ kind: 'ReplicaSet', name: `web-${hash}` });
});

test('an idle Deployment causes no writes', async () => {
  await create();
  await settled('NewReplicaSetAvailable');
  await cluster.settle([runtime]);
  // Let pending writes finish before taking the baseline.
  await cluster.clock.advance(10_000);
  const before = await lastWrite(cluster.store);
  await cluster.clock.advance(3_600_000);
  await cluster.settle([runtime]);
  expect(await lastWrite(cluster.store)).toBe(before);
});

test('a new template is rolled out, and a rollback makes the old ReplicaSet the newest revision', async () => {
  await create();
  await settled('NewReplicaSetAvailable');
  await setImage('v2');
  await settled('NewReplicaSetAvailable');
  expect(imagesOf(await pods())).toEqual(['v2', 'v2', 'v2']);
  await cluster.settle([runtime]);
  expect(await versions()).toEqual([
    ['1', 'v1', 0, 0],
    ['2', 'v2', 3, 3],
  ]);
  await setImage('v1');
  const { metadata } = await settled('NewReplicaSetAvailable');
  await cluster.settle([runtime]);
  expect(metadata.annotations?.['deployment.kubernetes.io/revision']).toBe('3');
  expect(await versions()).toEqual([
    ['2', 'v2', 0, 0],
    ['3', 'v1', 3, 3],
  ]);
});

test('a broken rollout reports ProgressDeadlineExceeded and stays within maxUnavailable', async () => {
  await create('v1', { progressDeadlineSeconds: 60 });
  await settled('NewReplicaSetAvailable');
  await setImage('broken');
  const { status } = await settled('ProgressDeadlineExceeded');
  expect(conditionOf(status.conditions, 'Progressing')?.status).toBe('False');
  expect(imagesOf(await pods()).filter((image) => image === 'v1').length).toBe(3);
  expect(conditionOf(status.conditions, 'Available')?.status).toBe('True');
  await setImage('v1');
  await settled('NewReplicaSetAvailable');
  expect(imagesOf(await pods())).toEqual(['v1', 'v1', 'v1']);
});

test('a paused Deployment still scales, and rolls out when it is resumed', async () => {
  await create();
  await settled('NewReplicaSetAvailable');
  await patch({
    paused: true,
    replicas: 5,
    template: { spec: { containers: [{ name: 'main', image: 'v2' }] } },
  });
  await settled('DeploymentPaused');
  await cluster.until(async () => {
    await runPods();
    return (await pods()).length === 5;
  });
  expect(new Set(imagesOf(await pods()))).toEqual(new Set(['v1']));
  await patch({ paused: null });
  await settled('NewReplicaSetAvailable');
  expect(new Set(imagesOf(await pods()))).toEqual(new Set(['v2']));
});

test('with strategy Recreate, all old pods terminate before the first new pod is created', async () => {
  await create('v1', { strategy: { type: 'Recreate' } });
  await settled('NewReplicaSetAvailable');
  await setImage('v2');
  const seen = new Set<string>();
  await cluster.until(async () => {
    const images = new Set(imagesOf(await pods()));
    seen.add([...images].join('+'));
    await runPods();
    return images.has('v2') && images.size === 1;
  });
  expect(seen).not.toContain('v1+v2');
  await settled('NewReplicaSetAvailable');
});

test('a Deployment coexists with a job of the same name', async () => {
  const template = { spec: { containers: [{ name: 'main', command: ['true'] }] } };
  await cluster.client.create(Job, { metadata: { ...key }, spec: { template } });
  await create();
  await settled('NewReplicaSetAvailable');
  expect(controllerOf(await cluster.client.get(Job, { namespace, name: 'web-deployment' }))?.name).toBe(
    'web',
  );
});

test('a recreated Deployment adopts what an orphaning delete left, and its pods keep running', async () => {
  await create();
  await settled('NewReplicaSetAvailable');
  const before = (await pods()).map(({ metadata }) => metadata.uid);
  await cluster.client.delete(Deployment, key, { propagationPolicy: 'Orphan' });
  await cluster.until(async () => (await cluster.client.list(Deployment, { namespace })).items.length === 0);
  await create();
  await settled('NewReplicaSetAvailable');
  expect((await pods()).map(({ metadata }) => metadata.uid)).toEqual(before);
});

test.each(['web', 'web.example'])(
  'the orphaned ReplicaSet of Deployment %s creates no duplicate pods',
  async (name) => {
    await create('v1', {}, name);
    await cluster.until(async () => (await pods()).length === 3);
    await cluster.client.delete(Deployment, { namespace, name }, { propagationPolicy: 'Orphan' });
    await cluster.settle([runtime]);
    expect(await pods()).toHaveLength(3);
  },
);

test('pods whose template names a node run there', async () => {
  const containers = [{ name: 'main', image: 'v1' }];
  const template = { metadata: { labels: { app: 'web' } }, spec: { nodeName: 'n1', containers } };
  await create('v1', { template });
  await settled('NewReplicaSetAvailable');
  for (const pod of await pods()) expect(targetNodeOf(pod)).toBe('n1');
});

test('a relabeled pod is released and replaced, and is adopted again when its label is restored', async () => {
  await create();
  await settled('NewReplicaSetAvailable');
  const [job] = (await cluster.client.list(Job, { namespace })).items;
  const [taken, ...others] = await pods();
  const label = (app: string) =>
    cluster.client.patch(Task, taken!.metadata, { type: 'merge', body: { metadata: { labels: { app } } } });
  const ownPods = async (): Promise<string[]> =>
    (await pods())
      .filter((pod) => controllerOf(pod)?.uid === job?.metadata.uid)
      .map(({ metadata }) => metadata.name);
  await label('under-a-lens');
  await cluster.until(async () => (await ownPods()).length === 3 && (await pods()).length === 4);
  expect(await ownPods()).not.toContain(taken?.metadata.name);
  expect(await ownPods()).toEqual(expect.arrayContaining(others.map(({ metadata }) => metadata.name)));
  await label('web');
  await cluster.until(async () => {
    await runPods();
    return (await pods()).length === 3;
  });
});

test.each([
  [ReplicaSet, { matchLabels: { app: 'alone' } }],
  [ReplicationController, { app: 'alone' }],
])('a $kind without an owner runs its own pods', async (resource, selector) => {
  const name = 'alone';
  const labels = { app: name };
  const template = { metadata: { labels }, spec: { containers: [{ name: 'main', image: 'v1' }] } };
  const spec = { replicas: 2, selector, template };
  await cluster.client.create<ReplicaSet | ReplicationController>(resource, {
    metadata: { namespace, name },
    spec,
  } as never);
  const ready = async (): Promise<number> => {
    await runPods();
    return (
      (await cluster.client.get<ReplicaSet | ReplicationController>(resource, { namespace, name })).status
        .availableReplicas ?? 0
    );
  };
  await cluster.until(async () => (await ready()) === 2);
  await cluster.client.patch<ReplicaSet | ReplicationController>(
    resource,
    { namespace, name },
    { type: 'merge', body: { spec: { replicas: 1 } } },
  );
  await cluster.until(async () => (await ready()) === 1);
  expect((await pods()).length).toBe(1);
});

test('a ReplicaSet adopts matching pods, creates the missing ones, and releases pods that no longer match', async () => {
  const { client } = cluster;
  const labels = { app: 'mine' };
  const containers = [{ name: 'main', image: 'v1', command: ['true'] }];
  await client.create(Task, {
    metadata: { namespace, name: 'by-hand', labels },
    spec: { containers },
  } as never);
  const spec = {
    replicas: 2,
    selector: { matchLabels: labels },
    template: { metadata: { labels }, spec: { containers } },
  };
  await client.create(ReplicaSet, { metadata: { namespace, name: 'mine' }, spec } as never);
  const owners = async (): Promise<string[]> => {
    await runPods();
    return (await pods()).map((pod) => `${pod.metadata.name} of ${controllerOf(pod)?.kind}`).sort();
  };
  const isSettled =
    (...expected: RegExp[]) =>
    async (): Promise<boolean> => {
      const found = await owners();
      return found.length === expected.length && expected.every((one, at) => one.test(found[at] ?? ''));
    };
  await cluster.until(isSettled(/^by-hand of ReplicaSet/, /^mine-/));
  await cluster.until(async () => {
    const { status } = await client.get(ReplicaSet, { namespace, name: 'mine' });
    return status.readyReplicas === 2 && status.replicas === 2;
  });
  const body = { metadata: { labels: { app: 'other' } } };
  await client.patch(Task, { namespace, name: 'by-hand' }, { type: 'merge', body });
  await cluster.until(isSettled(/^by-hand of undefined/, /^mine-/, /^mine-/));
});

test('a Deployment and its ReplicaSet report ReplicaFailure while a quota blocks their pods', async () => {
  const { client } = cluster;
  const quota = { namespace, name: 'few' };
  await client.create(ResourceQuota, { metadata: quota, spec: { hard: { pods: '1' } } });
  await create();
  const failures = async (): Promise<(string | undefined)[]> => {
    await runPods();
    const { items } = await client.list(ReplicaSet, { namespace });
    return [await client.get(Deployment, key), ...items].map(
      ({ status }) => conditionOf(status.conditions, 'ReplicaFailure')?.reason,
    );
  };
  const told = (reason: string | undefined) => async (): Promise<boolean> => {
    const reasons = await failures();
    return reasons.length === 2 && reasons.every((one) => one === reason);
  };
  await cluster.until(told('FailedCreate'));
  await client.delete(ResourceQuota, quota);
  await cluster.until(told(undefined));
});

const createExistingReplicaSet = (
  image: string,
  replicas: number,
  annotations: Record<string, string> = {},
) => {
  const template = { metadata: { labels: { app: 'web' } }, spec: { containers: [{ name: 'main', image }] } };
  return cluster.client.create(ReplicaSet, {
    metadata: { namespace, name: 'earlier', labels: { app: 'web' }, annotations },
    spec: { replicas, selector: { matchLabels: { app: 'web' } }, template },
  } as never);
};

test('an existing ReplicaSet is adopted as the old revision, and its pods are replaced gradually', async () => {
  const revision = 'deployment.kubernetes.io/revision';
  await createExistingReplicaSet('v1', 4, { [revision]: '3546343826724305832' });
  await cluster.until(async () => {
    await runPods();
    return (await cluster.client.get(ReplicaSet, { namespace, name: 'earlier' })).status.readyReplicas === 4;
  });
  await create('v2', { replicas: 4, strategy: { rollingUpdate: { maxSurge: 1, maxUnavailable: 1 } } });
  const seen: [number, number][] = [];
  const watch = async (): Promise<void> => {
    const tasks = await pods();
    const ready = tasks.filter(({ status }) => conditionOf(status.conditions, 'Ready')?.status === 'True');
    seen.push([tasks.filter(({ metadata }) => !metadata.deletionTimestamp).length, ready.length]);
    await runPods();
  };
  await cluster.until(async () => {
    await watch();
    const { status, metadata } = await cluster.client.get(Deployment, key);
    return (
      metadata.annotations?.[revision] === '3546343826724305833' &&
      status.updatedReplicas === 4 &&
      status.replicas === 4
    );
  });
  expect(Math.max(...seen.map(([live]) => live))).toBeLessThanOrEqual(5);
  expect(Math.min(...seen.map(([, ready]) => ready))).toBeGreaterThanOrEqual(3);
  await cluster.settle([runtime]);
  expect(imagesOf(await pods())).toEqual(['v2', 'v2', 'v2', 'v2']);
  expect(await versions()).toEqual([
    ['3546343826724305832', 'v1', 0, 0],
    ['3546343826724305833', 'v2', 4, 4],
  ]);
  const earlier = await cluster.client.get(ReplicaSet, { namespace, name: 'earlier' });
  expect(controllerOf(earlier)).toMatchObject({ kind: 'Deployment', name: 'web' });
});

test("an existing ReplicaSet with the Deployment's template becomes the current one, and keeps its pods", async () => {
  await createExistingReplicaSet('v1', 2);
  await cluster.until(async () => (await pods()).length === 2);
  const before = await uids();
  await create('v1', { strategy: { type: 'Recreate' } });
  await settled('NewReplicaSetAvailable');
  expect(await versions()).toEqual([['1', 'v1', 3, 3]]);
  expect(await uids()).toEqual(expect.arrayContaining(before));
});

test('scaling a Deployment during a stuck rollout scales old and new pods proportionally', async () => {
  await create('v1', { replicas: 10, strategy: { rollingUpdate: { maxSurge: 3, maxUnavailable: 2 } } });
  await settled('NewReplicaSetAvailable');
  await setImage('broken');
  const counts = async (): Promise<string> => {
    await runPods();
    const images = imagesOf((await pods()).filter(({ metadata }) => !metadata.deletionTimestamp));
    return ['v1', 'broken'].map((wanted) => images.filter((image) => image === wanted).length).join('+');
  };
  await cluster.until(async () => (await counts()) === '8+5');
  await patch({ replicas: 30 });
  await cluster.until(async () => (await counts()) === '20+13');
  await cluster.settle([runtime]);
  expect(await counts()).toBe('20+13');
  expect((await versions()).map(([, image, replicas]) => `${image} ${replicas}`)).toEqual([
    'v1 20',
    'broken 13',
  ]);
});

const slowly = { strategy: { rollingUpdate: { maxSurge: 1, maxUnavailable: 0 } } };

test('with strategy Recreate, no new pod is created while an old one is terminating', async () => {
  await create('v1', { strategy: { type: 'Recreate' } });
  await settled('NewReplicaSetAvailable');
  await setImage('v2');
  await quiet();
  await cluster.endTasks('web-0-0', 'web-1-0');
  await quiet();
  expect(imagesOf(await pods())).toEqual(['v1']);
  expect(await steadyImages()).toEqual(['v2', 'v2', 'v2']);
});

test('pausing stops a rollout that is under way', async () => {
  await create('v1', slowly);
  await settled('NewReplicaSetAvailable');
  await setImage('v2');
  await quiet();
  await patch({ paused: true });
  expect(await steadyImages()).toEqual(['v1', 'v1', 'v1', 'v2']);
  await cluster.clock.advance(3_600_000);
  const job = await cluster.client.get(Job, key);
  expect(conditionOf(job.status.conditions, 'Progressing')?.status).toBe('True');
  await patch({ paused: false });
  expect(await steadyImages()).toEqual(['v2', 'v2', 'v2']);
});

test('a pod that is deleted during a stuck rollout is replaced by one of the same revision', async () => {
  await create('v1', slowly);
  await settled('NewReplicaSetAvailable');
  await setImage('broken');
  await quiet();
  await cluster.client.delete(Task, { namespace, name: 'web-1-0' });
  expect(await steadyImages()).toEqual(['broken', 'v1', 'v1', 'v1']);
});

test('a rollout leaves the job with the indexes 0 to replicas-1', async () => {
  await create();
  await settled('NewReplicaSetAvailable');
  await setImage('v2');
  await steadyImages();
  expect((await pods()).map(({ spec }) => `${spec.job} ${spec.index}`)).toEqual(['web 0', 'web 1', 'web 2']);
  const { status } = await cluster.client.get(Job, key);
  expect(conditionOf(status.conditions, 'Progressing')?.reason).toBe('NewTasksAvailable');
});

test('a scale-down removes unready pods first, then those with the lowest deletion cost', async () => {
  const { client } = cluster;
  await create();
  await settled('NewReplicaSetAvailable');
  const status = { conditions: [{ type: 'Ready', status: 'False' }] };
  const unready = { type: 'merge', body: { status } } as const;
  await client.patch(Task, { namespace, name: 'web-0-0' }, unready, { subresource: 'status' });
  const annotations = { 'controller.kubernetes.io/pod-deletion-cost': '100' };
  await client.patch(
    Task,
    { namespace, name: 'web-2-0' },
    { type: 'merge', body: { metadata: { annotations } } },
  );
  const namesAt = async (replicas: number) => {
    await patch({ replicas });
    await steadyImages();
    return (await pods()).map(({ metadata }) => metadata.name);
  };
  expect(await namesAt(2)).toEqual(['web-1-0', 'web-2-0']);
  expect(await namesAt(1)).toEqual(['web-2-0']);
  expect(await namesAt(2)).toEqual(['web-0-1', 'web-2-0']);
});

test('a ReplicaSet that another controller owns gets pods, and new pods get its latest template', async () => {
  const { client } = cluster;
  const owner = await client.create(ConfigMap, { metadata: { namespace, name: 'rollout' } });
  const { metadata } = await createExistingReplicaSet('v1', 0);
  const change = (body: Record<string, unknown>) =>
    client.patch(ReplicaSet, metadata, { type: 'merge', body });
  await change({ metadata: { ownerReferences: [ownerReference(owner)] }, spec: { replicas: 2 } });
  expect(await steadyImages()).toEqual(['v1', 'v1']);
  await change({
    spec: { replicas: 3, template: { spec: { containers: [{ name: 'main', image: 'v2' }] } } },
  });
  expect(await steadyImages()).toEqual(['v1', 'v1', 'v2']);
});

test.each([
  ['Background', false],
  ['Orphan', true],
] as const)(
  'deleting the ReplicaSet of a Deployment (%s) keeps its pods: %s',
  async (propagationPolicy, keeps) => {
    await create();
    await settled('NewReplicaSetAvailable');
    const before = await uids();
    const [set] = (await cluster.client.list(ReplicaSet, { namespace })).items;
    await cluster.client.delete(ReplicaSet, set!.metadata, { propagationPolicy });
    expect(await steadyImages()).toEqual(['v1', 'v1', 'v1']);
    expect((await uids()).filter((uid) => before.includes(uid))).toEqual(keeps ? before : []);
  },
);

test('a Deployment with another name adopts orphaned ReplicaSets, and deleting it deletes their pods', async () => {
  await create();
  await settled('NewReplicaSetAvailable');
  const before = await uids();
  await cluster.client.delete(Deployment, key, { propagationPolicy: 'Orphan' });
  await quiet();
  await create('v1', {}, 'shop');
  await steadyImages();
  expect(await uids()).toEqual(before);
  await cluster.client.delete(Deployment, { namespace, name: 'shop' });
  expect(await steadyImages()).toEqual([]);
  expect((await cluster.client.list(Job, { namespace })).items).toEqual([]);
});

test('a Deployment leaves the ReplicaSets and pods of another namespace alone', async () => {
  const { client } = cluster;
  await client.create(Namespace, { metadata: { name: 'other' } });
  const { spec } = await createExistingReplicaSet('v1', 0);
  const metadata = { namespace: 'other', name: 'earlier', labels: { app: 'web' } };
  await client.create(ReplicaSet, { metadata, spec: { ...spec, replicas: 1 } });
  await create('v2');
  expect(await steadyImages()).toEqual(['v2', 'v2', 'v2']);
  expect(controllerOf(await client.get(ReplicaSet, metadata))).toBeUndefined();
  expect((await client.list(Task, { namespace: 'other' })).items).toHaveLength(1);
});

test('a Deployment rolls out although its queue admits only some of its pods', async () => {
  const { client } = cluster;
  await client.create(Queue, { metadata: { name: 'small' }, spec: {} } as never);
  const metadata = { labels: { 'gantry.dev/queue': 'small' } };
  await client.patch(Namespace, { name: namespace }, { type: 'merge', body: { metadata } });
  await create('v1', { replicas: 10 });
  await quiet();
  const body = { status: { admission: { tasks: 2, held: 2, requests: { pods: '1' } } } };
  await client.patch(Job, key, { type: 'merge', body }, { subresource: 'status' });
  expect(await steadyImages()).toEqual(['v1', 'v1']);
  await setImage('v2');
  expect(await steadyImages()).toEqual(['v2', 'v2']);
});

test('correcting a followed ConfigMap replaces the broken pods of a stuck rollout', async () => {
  const { client } = cluster;
  const settings = { namespace, name: 'settings' };
  await client.create(ConfigMap, { metadata: settings, data: { mode: 'wrong' } });
  await create('v1', slowly);
  await settled('NewReplicaSetAvailable');
  const containers = [{ name: 'main', image: 'broken', envFrom: [{ configMapRef: { name: 'settings' } }] }];
  const metadata = { annotations: { 'gantry.dev/follow': 'settings' } };
  await client.patch(Deployment, key, {
    type: 'merge',
    body: { metadata, spec: { template: { spec: { containers } } } },
  });
  await steadyImages();
  const before = await uids();
  await client.patch(ConfigMap, settings, { type: 'merge', body: { data: { mode: 'right' } } });
  await steadyImages();
  expect(imagesOf((await pods()).filter(({ metadata }) => !before.includes(metadata.uid)))).toEqual([
    'broken',
  ]);
});
