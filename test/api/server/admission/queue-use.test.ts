/** Authorization to submit jobs to a queue. */
import { afterAll, beforeAll, expect, test } from 'vitest';
import {
  CronJob,
  Framework,
  Job,
  Namespace,
  Queue,
  Role,
  RoleBinding,
  Task,
} from '../../../../api/kinds/resources.ts';
import { ownerReference } from '../../../../api/meta/object-meta.ts';
import type { Client } from '../../../../client/client.ts';
import { type TestCluster, testCluster } from '../../../../cluster/testing/test-cluster.ts';

let cluster: TestCluster;
let dev: Client;

beforeAll(async () => {
  cluster = await testCluster();
  dev = cluster.clientAs({ name: 'dev', groups: ['system:authenticated'] });
  for (const name of ['own', 'other']) await cluster.client.create(Queue, { metadata: { name } });
  await cluster.client.create(Namespace, {
    metadata: { name: 'team', labels: { 'gantry.dev/queue': 'own' } },
  });
  await cluster.client.create(RoleBinding, {
    metadata: { namespace: 'team', name: 'dev' },
    subjects: [{ kind: 'User', name: 'dev' }],
    roleRef: { kind: 'ClusterRole', name: 'edit' },
  });
  await cluster.clock.advance(10);
});
afterAll(() => cluster.stop());

const template = { spec: { containers: [{ name: 'main', command: ['true'] }] } };
const jobIn = (name: string, queue?: string) => ({
  metadata: { namespace: 'team', name },
  spec: { template, ...(queue === undefined ? {} : { queue }) },
});

test('a job defaults to the queue of its namespace, and changes queues only while suspended', async () => {
  expect((await dev.create(Job, jobIn('a'))).spec.queue).toBe('own');
  const job = await dev.create(Job, jobIn('b', 'own'));
  const { queue: _queue, ...spec } = job.spec;
  expect((await dev.update(Job, { ...job, spec })).metadata.resourceVersion).toBe(
    job.metadata.resourceVersion,
  );
  await expect(
    cluster.client.update(Job, { ...job, spec: { ...spec, queue: 'other' } }),
  ).rejects.toMatchObject({ reason: 'Invalid', details: { causes: [{ field: 'spec.queue' }] } });
  const idle = await dev.update(Job, { ...job, spec: { ...job.spec, suspend: true } });
  const moved = await cluster.client.update(Job, { ...idle, spec: { ...idle.spec, queue: 'other' } });
  expect(moved.spec.queue).toBe('other');
  expect((await dev.update(Job, { ...moved, spec: { ...moved.spec, suspend: false } })).spec.queue).toBe(
    'other',
  );
});

test('moving a job to another queue clears its admission', async () => {
  const { metadata } = await dev.create(Job, jobIn('mover', 'own'));
  const admission = { tasks: 50, held: 50, requests: { pods: '1' } };
  const patch = { type: 'merge' as const, body: { status: { phase: 'Suspended', admission } } };
  await cluster.client.patch(Job, metadata, patch, { subresource: 'status' });
  await dev.patch(Job, metadata, { type: 'merge', body: { spec: { suspend: true } } });
  const body = { spec: { queue: 'other', suspend: false } };
  const moved = await cluster.client.patch(Job, metadata, { type: 'merge', body });
  expect(moved.status).toEqual({ observedGeneration: 0, phase: 'Suspended' });
});

const controllers = { name: 'system:gantry-controllers', groups: ['system:authenticated'] };

test('only the controllers may set or remove the queue label of a task', async () => {
  const labels = { 'gantry.dev/queue': 'other' };
  const draft = { metadata: { namespace: 'team', name: 'stray', labels }, spec: template.spec };
  const refusal = {
    reason: 'Invalid',
    details: { causes: [{ field: 'metadata.labels[gantry.dev/queue]' }] },
  };
  await expect(dev.create(Task, draft)).rejects.toMatchObject(refusal);
  const { metadata } = await cluster.clientAs(controllers).create(Task, draft);
  const removal = { type: 'merge' as const, body: { metadata: { labels: { 'gantry.dev/queue': null } } } };
  await expect(dev.patch(Task, metadata, removal)).rejects.toMatchObject(refusal);
  const other = { type: 'merge' as const, body: { metadata: { labels: { mine: 'yes' } } } };
  expect((await dev.patch(Task, metadata, other)).metadata.labels).toEqual({ ...labels, mine: 'yes' });
});

test("only a user who may manage queues can set the queue label of a framework's task", async () => {
  const framework = await cluster.client.create(Framework, { metadata: { namespace: 'team', name: 'fw' } });
  const draft = (name: string) => {
    const [labels, ownerReferences] = [{ 'gantry.dev/queue': 'own' }, [ownerReference(framework)]];
    return { metadata: { namespace: 'team', name, labels, ownerReferences }, spec: template.spec };
  };
  await expect(dev.create(Task, draft('fw-1'))).rejects.toMatchObject({ reason: 'Invalid' });
  const { metadata } = await cluster.client.create(Task, draft('fw-2'));
  const removal = { type: 'merge' as const, body: { metadata: { labels: { 'gantry.dev/queue': null } } } };
  await expect(cluster.client.patch(Task, metadata, removal)).rejects.toMatchObject({ reason: 'Invalid' });
});

test('a task cannot be resized beyond what its queue has admitted', async () => {
  const asking = (cpu: string) => ({
    containers: [{ name: 'main', command: ['true'], resources: { requests: { cpu } } }],
  });
  const job = await dev.create(Job, {
    metadata: { namespace: 'team', name: 'small' },
    spec: { type: 'Service', template: { spec: asking('200m') } },
  });
  const admission = { tasks: 1, held: 1, requests: { cpu: '200m', pods: '1' } };
  const status = { type: 'merge' as const, body: { status: { admission } } };
  await cluster.client.patch(Job, job.metadata, status, { subresource: 'status' });
  const labels = { 'gantry.dev/queue': 'own', 'gantry.dev/job': 'small' };
  const { metadata } = await cluster
    .clientAs(controllers)
    .create(Task, { metadata: { namespace: 'team', name: 'small-0-0', labels }, spec: asking('100m') });
  const resize = (cpu: string) =>
    dev.patch(Task, metadata, { type: 'merge', body: { spec: asking(cpu) } }, { subresource: 'resize' });
  expect((await resize('200m')).spec.containers[0]?.resources.requests).toEqual({ cpu: '200m' });
  await expect(resize('4')).rejects.toThrow(
    /queue own has admitted a cpu request of only 200m for each task/,
  );
  const toLarger = { type: 'merge' as const, body: { metadata: { labels: { 'gantry.dev/job': 'large' } } } };
  await expect(dev.patch(Task, metadata, toLarger)).rejects.toMatchObject({
    details: { causes: [{ field: 'metadata.labels[gantry.dev/job]' }] },
  });
});

test('a Job or CronJob needs the verb use to submit to another queue', async () => {
  const schedule = { schedule: '@daily', jobTemplate: { spec: jobIn('', 'other').spec } };
  const attempts = [
    () => dev.create(Job, jobIn('c', 'other')),
    () => dev.create(CronJob, { metadata: { namespace: 'team', name: 'c' }, spec: schedule }),
  ];
  for (const attempt of attempts)
    await expect(attempt()).rejects.toThrow(/user "dev" may not use queue "other"/);
  const rules = [
    { verbs: ['use'], apiGroups: ['gantry.dev'], resources: ['queues'], resourceNames: ['other'] },
  ];
  const metadata = { namespace: 'team', name: 'other-queue' };
  await cluster.client.create(Role, { metadata, rules });
  const subjects = [{ kind: 'User' as const, name: 'dev' }];
  const roleRef = { kind: 'Role' as const, name: 'other-queue' };
  await cluster.client.create(RoleBinding, { metadata, subjects, roleRef });
  await cluster.clock.advance(10);
  for (const attempt of attempts) await attempt();
});

test('a Pod waits for the queue of its namespace, and only the controllers release it', async () => {
  const path = '/api/v1/namespaces/team/pods';
  const user = { name: 'dev', groups: ['system:authenticated'] };
  const body = Buffer.from(JSON.stringify({ metadata: { name: 'bare' }, spec: template.spec }));
  const request = { method: 'POST', url: path, headers: { 'content-type': 'application/json' }, body, user };
  expect((await cluster.server.handle({ ...request, signal: new AbortController().signal })).status).toBe(
    201,
  );
  const { metadata, spec } = await dev.get(Task, { namespace: 'team', name: 'bare' });
  const queued = {
    metadata: { labels: { 'gantry.dev/queue': 'own', 'gantry.dev/standalone': 'true' } },
    spec: { schedulingGates: [{ name: 'gantry.dev/queue' }] },
  };
  expect({ metadata, spec }).toMatchObject(queued);
  const patch = (client: Client, change: Record<string, unknown>) =>
    client.patch(Task, metadata, { type: 'merge', body: change });
  const release = { spec: { schedulingGates: null } };
  await expect(patch(dev, release)).rejects.toThrow(/the queue controller removes it/);
  for (const label of Object.keys(queued.metadata.labels))
    await expect(patch(dev, { metadata: { labels: { [label]: null } } })).rejects.toThrow(
      /is managed by Gantry/,
    );
  const released = await patch(cluster.clientAs(controllers), release);
  expect(released.spec.schedulingGates).toBeUndefined();

  const labels = { ...released.metadata.labels, 'gantry.dev/queue': 'other' };
  const copy = { metadata: { namespace: 'team', name: 'copy', labels }, spec: released.spec };
  expect(await dev.create(Task, copy)).toMatchObject(queued);
});

test('a task that only claims to belong to a job or framework also waits for the queue and cannot grow', async () => {
  const framework = await cluster.client.create(Framework, {
    metadata: { namespace: 'team', name: 'claimed' },
  });
  const labels = { 'gantry.dev/job': 'small', 'gantry.dev/framework': 'claimed' };
  const asking = (cpu: string) => ({
    containers: [{ name: 'main', command: ['true'], resources: { requests: { cpu } } }],
  });
  const { metadata, spec } = await dev.create(Task, {
    metadata: { namespace: 'team', name: 'impostor', labels, ownerReferences: [ownerReference(framework)] },
    spec: { ...asking('100m'), job: 'small' },
  });
  expect(spec.schedulingGates).toEqual([{ name: 'gantry.dev/queue' }]);
  await expect(
    dev.patch(Task, metadata, { type: 'merge', body: { spec: asking('200m') } }, { subresource: 'resize' }),
  ).rejects.toThrow(/queue own has admitted a cpu request of only 100m for this task/);
});
