/** Workloads with Pod-level resources, including those whose job an earlier version created. */
import { afterEach, beforeEach, expect, test } from 'vitest';
import { podAnnotation } from '../../../../api/kinds/names.ts';
import { DaemonSet, Deployment, Job, Queue, StatefulSet } from '../../../../api/kinds/resources.ts';
import type { Client } from '../../../../client/client.ts';
import { eventually, eventuallyPasses } from '../../../kit/eventually.ts';
import { ControlPlane } from '../../control-plane.ts';

let plane: ControlPlane;
beforeEach(async () => {
  plane = await ControlPlane.start();
  await plane.addNode('n1');
});
afterEach(() => plane.stop());

const metadata = { namespace: 'default', name: 'web' };
const labels = { app: 'web' };
const limits = { memory: '1Gi' };
const template = {
  metadata: { labels },
  spec: { resources: { limits }, containers: [{ name: 'main', image: 'busybox' }] },
};

/** Writes jobs as version 0.2.0 did, with the pod-level resources among the fields that have no effect. */
function ofEarlierVersion(client: Client): Client {
  const converted = (job: Job): Job => {
    const { resources, ...spec } = job.spec.template.spec;
    if (!resources) return job;
    const { metadata: own } = job.spec.template;
    const annotations = { ...own.annotations, [podAnnotation]: JSON.stringify({ resources }) };
    return { ...job, spec: { ...job.spec, template: { metadata: { ...own, annotations }, spec } } };
  };
  return new Proxy(client, {
    get: (target, name) => {
      const member: unknown = Reflect.get(target, name);
      if (typeof member !== 'function') return member;
      if (name !== 'create' && name !== 'update') return member.bind(target);
      return (kind: unknown, object: Job, options: unknown) =>
        member.call(target, kind, kind === Job ? converted(object) : object, options);
    },
  });
}

test.each([Deployment, StatefulSet, DaemonSet])(
  'a $kind from an earlier version keeps its pods, and gets the resources with its next template',
  async (resource) => {
    const kind = resource as typeof Deployment;
    const change = (spec: object) => plane.client.patch(kind, metadata, { type: 'merge', body: { spec } });
    plane.startControllers(ofEarlierVersion);
    await plane.client.create(kind, {
      metadata,
      spec: { selector: { matchLabels: labels }, template } as never,
    });
    const before = await eventually('a pod exists', async () => (await plane.tasks())[0]);
    await plane.report([before.metadata.name], 'Running');
    const { spec } = await plane.client.get(Job, metadata);
    await plane.stopControllers();

    plane.startControllers();
    await change({ minReadySeconds: 1 });
    const job = await eventually('the job controller has seen the change', async () => {
      const found = await plane.client.get(Job, metadata);
      const isSeen = found.status.observedGeneration === found.metadata.generation;
      return isSeen && found.spec.update.minReadySeconds === 1 && found;
    });
    expect(job.spec.template).toEqual(spec.template);
    const tasks = (await plane.tasks()).map((one) => [one.metadata.uid, one.metadata.deletionTimestamp]);
    expect(tasks).toEqual([[before.metadata.uid, undefined]]);
    expect(before.spec.resources).toBeUndefined();

    await change({ minReadySeconds: 0, template: { metadata: { annotations: { restartedAt: 'now' } } } });
    await eventually('the job has the resources', async () => {
      return (await plane.client.get(Job, metadata)).spec.template.spec.resources;
    });
    await plane.end(before.metadata.name);
    await eventuallyPasses(async () => {
      const all = (await plane.tasks()).map((one) => one.spec.resources);
      expect(all).toContainEqual({ limits, requests: limits });
    });
  },
);

test("a queue counts the request that a job's tasks get from their shared limit", async () => {
  plane.startControllers();
  await plane.client.create(Queue, { metadata: { name: 'small' }, spec: { limit: { memory: '2500Mi' } } });
  const spec = { type: 'Service', queue: 'small', replicas: 5, template };
  await plane.client.create(Job, { metadata, spec: spec as never });
  await eventuallyPasses(async () => {
    expect((await plane.client.get(Queue, { name: 'small' })).status.used).toMatchObject({ memory: '2Gi' });
    expect(await plane.tasks()).toHaveLength(2);
  });
});

test("a job replaces its tasks instead of resizing them, even if only a container's request changes", async () => {
  plane.startControllers();
  await plane.client.create(Job, { metadata, spec: { type: 'Service', template } as never });
  const { metadata: first } = await eventually('a task exists', async () => (await plane.tasks())[0]);
  await plane.report([first.name], 'Running');
  const requests = { memory: '100Mi' };
  const containers = [{ ...template.spec.containers[0], resources: { requests } }];
  await plane.client.patch(Job, metadata, {
    type: 'merge',
    body: { spec: { template: { spec: { containers } } } },
  });
  const next = await eventually('a new task exists', async () =>
    (await plane.tasks()).find((one) => one.metadata.uid !== first.uid),
  );
  expect(next.spec.resources).toEqual({ limits, requests });
});
