/** What a member of a namespace meets in its queue: time limits, warnings about sizes, and the view of the queue. */
import { afterAll, beforeAll, describe, expect, it } from 'vitest';
import { queueLabel } from '../../../../api/kinds/jobs/job-labels.ts';
import {
  BatchJob,
  CronJob,
  Deployment,
  Job,
  Namespace,
  NodePool,
  Queue,
  type Resource,
  Role,
  RoleBinding,
  Task,
  Workflow,
} from '../../../../api/kinds/resources.ts';
import { claimAccessLabel } from '../../../../api/kinds/storage/volume-names.ts';
import { type KubeObject, ownerReference } from '../../../../api/meta/object-meta.ts';
import type { Client } from '../../../../client/client.ts';
import type { HttpClient } from '../../../../client/http-client.ts';
import { type TestCluster, testCluster } from '../../../../cluster/testing/test-cluster.ts';
import { draftOf } from '../../../../controllers/workloads/job/act.ts';
import { createSimulatedNodes } from '../../../../nodeagent/simulated/simulated-nodes.ts';

const namespace = 'team';
let cluster: TestCluster;
let dev: HttpClient;
let controllers: Client;
let serial = 0;

const clientOf = (name: string) => cluster.clientAs({ name, groups: ['system:authenticated'] }) as HttpClient;

function bind(where: string, user: string, roleRef: { kind: 'Role' | 'ClusterRole'; name: string }) {
  const metadata = { namespace: where, name: `${user}-${roleRef.name}` };
  return cluster.client.create(RoleBinding, { metadata, subjects: [{ kind: 'User', name: user }], roleRef });
}

beforeAll(async () => {
  cluster = await testCluster();
  const { client } = cluster;
  [dev, controllers] = [clientOf('dev'), clientOf('system:gantry-controllers')];
  await createSimulatedNodes(client, 2);
  const queues = {
    lab: { limit: { cpu: '20' }, guaranteed: { memory: '100Gi' }, defaultRunSeconds: 60, maxRunSeconds: 600 },
    own: { parent: 'lab', maxRunSeconds: 9000 },
    other: { parent: 'lab' },
    extra: {},
  };
  for (const [name, spec] of Object.entries(queues)) await client.create(Queue, { metadata: { name }, spec });
  for (const [name, queue] of Object.entries({ team: 'own', rivals: 'other' }))
    await client.create(Namespace, { metadata: { name, labels: { [queueLabel]: queue } } });
  for (const where of [namespace, 'default']) await bind(where, 'dev', { kind: 'ClusterRole', name: 'edit' });
  await cluster.clock.advance(10);
});
afterAll(() => cluster.stop());

function specOf(seconds?: number, requests: object = {}) {
  const containers = [{ name: 'main', image: 'busybox', resources: { requests, limits: requests } }];
  return { restartPolicy: 'Never', containers, activeDeadlineSeconds: seconds };
}

function create<T extends KubeObject>(
  client: Client,
  kind: Resource<T>,
  spec: object,
  metadata = {},
): Promise<T> {
  return client.create(kind, {
    metadata: { namespace, name: `work-${serial++}`, ...metadata },
    spec,
  } as never);
}

const wrappers: [string, unknown, (spec: object) => object][] = [
  ['Task', Task, (spec) => spec],
  ['Job', Job, (spec) => ({ template: { spec } })],
  ['batch/v1 Job', BatchJob, (spec) => ({ template: { spec } })],
  ['CronJob', CronJob, (spec) => ({ schedule: '@daily', jobTemplate: { spec: { template: { spec } } } })],
  ['Workflow', Workflow, (spec) => ({ steps: [{ name: 'one', job: { template: { spec } } }] })],
];
const kinds = wrappers.map(([name, kind, wrap]) => [name, kind as Resource<KubeObject>, wrap] as const);

async function warningsOf(kind: Resource<KubeObject>, spec: object, metadata = {}): Promise<string[]> {
  const warnings: string[] = [];
  await create(
    dev.withWarningHandler((warning) => warnings.push(warning)),
    kind,
    spec,
    metadata,
  );
  return warnings;
}

async function taskOfJob(spec: object): Promise<Task> {
  const job = await create(dev, Job, spec);
  return controllers.create(Task, draftOf(job, { type: 'create', index: 0, attempt: 0, failures: 0 }));
}

function setLimit<T extends KubeObject>(
  client: Client,
  kind: Resource<T>,
  object: T,
  seconds: number | null,
) {
  return client.patch(kind, object.metadata, {
    type: 'merge',
    body: { spec: { activeDeadlineSeconds: seconds } },
  });
}

describe('the run time of a queue', () => {
  it('limits each task that ends, by the nearest default and the lowest maximum', async () => {
    const tasks = await Promise.all([
      create(dev, Task, specOf()),
      create(dev, Task, specOf(300)),
      create(dev, Task, specOf(), { labels: { [claimAccessLabel]: 'true' } }),
      create(dev, Task, { ...specOf(), restartPolicy: 'Always' }),
      create(dev, Task, specOf(), { namespace: 'default' }),
      taskOfJob({ template: { spec: specOf() } }),
      taskOfJob({ template: { spec: specOf() }, activeDeadlineSeconds: 5000 }),
    ]);
    const limits = tasks.map(({ spec }) => spec.activeDeadlineSeconds);
    expect(limits).toEqual([60, 300, 600, undefined, undefined, 60, 600]);
  });

  it.each(kinds)('refuses a %s that asks for more than the maximum', async (_name, kind, wrap) => {
    await create(dev, kind, wrap(specOf(600)));
    await expect(create(dev, kind, wrap(specOf(601)))).rejects.toThrow(
      /spec.activeDeadlineSeconds: .*time limit of 601 seconds is above the maximum of 600 seconds in queue own/,
    );
  });

  it("warns if only the job's deadline is above the maximum", async () => {
    expect(
      await warningsOf(BatchJob as never, { template: { spec: specOf() }, activeDeadlineSeconds: 700 }),
    ).toEqual([
      'spec.activeDeadlineSeconds: the time limit of 700 seconds is above the maximum of 600 seconds in queue own; each task is stopped at that maximum',
    ]);
  });

  it('has no default above its maximum', async () => {
    const draft = { metadata: { name: 'wrong' }, spec: { defaultRunSeconds: 2, maxRunSeconds: 1 } };
    await expect(cluster.client.create(Queue, draft)).rejects.toThrow(/spec.defaultRunSeconds/);
  });
});

describe('a time limit', () => {
  const refusal = /may only be lowered from 25; ask an administrator/;

  it.each([namespace, 'default'])(
    'of a task in namespace %s is extended only by an administrator',
    async (where) => {
      const task = await create(dev, Task, specOf(30), { namespace: where });
      await setLimit(dev, Task, task, 25);
      for (const seconds of [26, null])
        await expect(setLimit(dev, Task, task, seconds)).rejects.toThrow(refusal);
      expect((await setLimit(cluster.client, Task, task, 9000)).spec.activeDeadlineSeconds).toBe(9000);
    },
  );

  it("cannot be extended through the job's template", async () => {
    const { metadata } = await create(dev, Job, { template: { spec: specOf(25) } });
    const body = { spec: { template: { spec: { activeDeadlineSeconds: 26 } } } };
    await expect(dev.patch(Job, metadata, { type: 'merge', body })).rejects.toThrow(/immutable/);
  });

  it.each([
    [namespace, true],
    ['default', false],
  ])('of a started job in namespace %s is fixed: %s', async (where, isFixed) => {
    const spec = { template: { spec: specOf() }, activeDeadlineSeconds: 20 };
    const outer = await create(dev, BatchJob, spec, { namespace: where });
    const job = await create(controllers, Job, spec, {
      namespace: where,
      ownerReferences: [ownerReference(outer)],
    });
    const changes = (client: Client, seconds: number | null) => [
      () => setLimit(client, BatchJob, outer, seconds),
      () => setLimit(client, Job, job, seconds),
    ];
    for (const change of changes(dev, 25)) await change();
    const body = { status: { startTime: '2030-01-01T00:00:00Z' } };
    await controllers.patch(Job, job.metadata, { type: 'merge', body }, { subresource: 'status' });
    for (const change of [...changes(dev, 26), ...changes(dev, null)])
      await (isFixed ? expect(change()).rejects.toThrow(refusal) : change());
    for (const change of changes(cluster.client, 900)) await change();
  });
});

describe('work that can never start', () => {
  const jobWarnings = (requests: object, more = {}) =>
    warningsOf(Job as never, { template: { spec: specOf(undefined, requests) }, ...more });

  it.each(kinds)('gets a warning in a %s', async (_name, kind, wrap) => {
    expect(await warningsOf(kind, wrap(specOf(undefined, { cpu: '20' })))).toEqual([]);
    expect(await warningsOf(kind, wrap(specOf(undefined, { cpu: '33' })))).toEqual([
      expect.stringContaining('spec: a task requests cpu 33, but no node or node pool has more than 32;'),
    ]);
  });

  it('includes a pod template that has only limits', async () => {
    const labels = { app: 'web' };
    const containers = [{ name: 'main', image: 'busybox', resources: { limits: { memory: '1Ti' } } }];
    const spec = {
      selector: { matchLabels: labels },
      template: { metadata: { labels }, spec: { containers } },
    };
    expect(await warningsOf(Deployment as never, spec)).toEqual([
      expect.stringContaining('requests memory 1Ti'),
    ]);
  });

  it('includes a gang, and the limits of queues', async () => {
    const gang = (minMember: number) => ({ completions: minMember, gang: { minMember } });
    expect([
      ...(await jobWarnings({ cpu: '20' }, gang(3))),
      ...(await jobWarnings({ cpu: '11' }, gang(2))),
      ...(await jobWarnings({ memory: '101Gi' })),
    ]).toEqual([
      expect.stringContaining(
        '3 tasks with cpu 20 must run together, but all nodes and node pools have room for only 2',
      ),
      expect.stringContaining('request cpu 22, but the limit of queue lab is cpu 20;'),
      expect.stringContaining('requests memory 101Gi, but all queues together share memory 100Gi;'),
    ]);
  });

  it('does not include a limit on processes, which no node allocates', async () => {
    const containers = [{ name: 'main', image: 'busybox', resources: { limits: { pids: '8192' } } }];
    expect(await warningsOf(Job as never, { template: { spec: { containers } } })).toEqual([]);
  });

  it('gets no warning once a node pool could run it', async () => {
    const resources = { 'example.com/gpu': '1' };
    expect(await jobWarnings(resources)).toEqual([
      expect.stringContaining('requests example.com/gpu 1, but no node or node pool has any;'),
    ]);
    const command = { command: ['cloud'] };
    const spec = {
      max: 1,
      template: { cpu: 4, memory: '8Gi', resources },
      provision: command,
      release: command,
    };
    await cluster.client.create(NodePool, { metadata: { name: 'gpus' }, spec: spec as never });
    expect(await jobWarnings(resources)).toEqual([]);
  });
});

describe('a member of a namespace', () => {
  const visibleTo = async (client: Client, options = {}) =>
    (await client.list(Queue, options)).items.map(({ metadata }) => metadata.name);
  const forbidden = { reason: 'Forbidden' };

  it('reads its queue and those that it may use, and no other', async () => {
    await bind(namespace, 'guest', { kind: 'ClusterRole', name: 'view' });
    await bind('rivals', 'rival', { kind: 'ClusterRole', name: 'view' });
    const rules = [
      { verbs: ['use'], apiGroups: ['gantry.dev'], resources: ['queues'], resourceNames: ['extra'] },
    ];
    await cluster.client.create(Role, { metadata: { namespace, name: 'extra' }, rules });
    for (const user of ['dev', 'outsider']) await bind(namespace, user, { kind: 'Role', name: 'extra' });
    const lists = await Promise.all(['dev', 'guest', 'rival'].map((user) => visibleTo(clientOf(user))));
    expect(lists).toEqual([['extra', 'own'], ['own'], ['other']]);
    expect((await dev.get(Queue, { name: 'own' })).spec.parent).toBe('lab');
    for (const name of ['other', 'lab', 'missing'])
      await expect(dev.get(Queue, { name })).rejects.toMatchObject(forbidden);
    expect(await visibleTo(dev, { fieldSelector: 'metadata.name=other' })).toEqual([]);
    await expect(visibleTo(clientOf('outsider'))).rejects.toMatchObject(forbidden);
  });

  it('sees no other queue in pages, watches or the history, and changes nothing', async () => {
    const { metadata } = await dev.list(Queue, { limit: 1 });
    expect(metadata.remainingItemCount).toBeUndefined();
    expect(await visibleTo(dev, { continue: metadata.continue })).toEqual(['own']);
    const patch = { type: 'merge', body: { spec: { weight: 2 } } } as const;
    for (const name of ['other', 'own']) await cluster.client.patch(Queue, { name }, patch);
    for await (const { object } of dev.watch(Queue, { resourceVersion: metadata.resourceVersion })) {
      expect(object.metadata.name).toBe('own');
      break;
    }
    const past = '/apis/gantry.dev/v1/queues?at=2030-01-01T00:00:00Z';
    await expect(dev.raw(past)).rejects.toMatchObject(forbidden);
    await expect(dev.patch(Queue, { name: 'own' }, patch)).rejects.toMatchObject(forbidden);
  });
});
