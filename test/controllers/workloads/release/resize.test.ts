// @module-tag ci
/** Tests when a change of resources resizes the tasks of a job or Deployment, and when it replaces them. */
import { afterEach, expect, test } from 'vitest';
import { Job, LimitRange, ResourceQuota } from '../../../../api/kinds/resources.ts';
import { key, kinds, ServiceCluster } from './service-cluster.ts';

let web: ServiceCluster;
afterEach(() => web.stop());

const cpu = (amount: string) => ({ resources: { requests: { cpu: amount } } });
const uids = async () => (await web.tasks()).map(({ metadata }) => metadata.uid);
const countWith = async (amount: string) =>
  (await web.tasks()).filter(({ spec }) => spec.containers[0]?.resources.requests?.['cpu'] === amount).length;
const settlesAt = (amount: string) =>
  web.until(async () => {
    const { replicas, updatedReplicas } = (await web.client.get(Job, key)).status;
    return [replicas, updatedReplicas, await countWith(amount)].every((count) => count === 4);
  });

async function start(kind: (typeof kinds)[number], features = {}) {
  web = await ServiceCluster.start(kind);
  await web.deploy(features);
  return uids();
}

test.each(kinds)('a %s keeps its tasks through a resize, an undo midway, and crashes', async (kind) => {
  const before = await start(kind, kind === 'job' ? {} : { resize: 'InPlace' });
  await web.setContainer(cpu('200m'));
  // No agent applies the first resize, so the others wait.
  expect((await web.line.gantry(`rollout status ${kind}/web --timeout 3s`)).out).toContain('0 of 4');
  expect(await countWith('200m')).toBe(1);
  expect((await web.line.gantry(kind === 'job' ? 'undo job/web' : 'rollout undo deploy/web')).code).toBe(0);
  await settlesAt('100m');
  web.crashes = true;
  await web.setContainer(cpu('300m'));
  await settlesAt('300m');
  web.crashes = false;
  expect((await web.line.gantry(`rollout status ${kind}/web`)).code).toBe(0);
  expect(await uids()).toEqual(before);
});

const guaranteed = { resources: { limits: { cpu: '200m', memory: '1Gi' } } };

test.each([
  ['deploy', 'by default', {}, {}],
  ['job', 'on request', { resize: 'Replace' }, {}],
  ['job', 'if the image changes too', {}, { image: 'v2' }],
  ['deploy', 'if the QoS class changes', { resize: 'InPlace' }, guaranteed],
] as const)('a %s replaces its tasks %s', async (kind, _when, features, change) => {
  const before = await start(kind, features);
  await web.setContainer({ ...cpu('200m'), ...change });
  await settlesAt('200m');
  await web.until(async () => (await uids()).every((uid) => !before.includes(uid)));
});

test.each([
  ['does not fit on the node', '1k', 5],
  ['is not applied in time', '200m', 65],
])('a task gets a replacement if its resize %s, and the others wait', async (_what, amount, seconds) => {
  await start('job');
  await web.setContainer(cpu(amount));
  await web.line.cluster.until(async () => (await uids()).length === 5, {
    limitMs: seconds * 1000,
    stepMs: 500,
  });
  await web.line.cluster.clock.advance(5000);
  expect(await countWith('100m')).toBe(3);
});

test('a resize stays within the quota of the namespace', async () => {
  await start('job');
  await web.client.create(ResourceQuota, { metadata: key, spec: { hard: { 'requests.cpu': '500m' } } });
  await web.setContainer(cpu('200m'));
  await web.until(async () =>
    (await web.client.get(Job, key)).status.conditions?.some(({ message }) => message?.includes('quota')),
  );
  expect(await countWith('200m')).toBe(1);
});

test('a resize stays within the LimitRange of the namespace', async () => {
  await start('job');
  const spec = { limits: [{ type: 'Pod' as const, min: { cpu: '100m' } }] };
  await web.client.create(LimitRange, { metadata: key, spec });
  await web.setContainer(cpu('50m'));
  await web.line.cluster.clock.advance(5000);
  expect(await countWith('50m')).toBe(0);
  expect((await web.line.gantry('get events')).out).toMatch(/cannot be resized.*minimum cpu/);
});

test('an unscheduled task does not keep the others from shrinking', async () => {
  await start('job');
  await web.patch({ ...web.manifest({}, cpu('50m')).spec, replicas: 5 });
  web.schedules = false;
  await web.until(async () => (await countWith('50m')) === 5);
});

test('a staged release resizes only the tasks of its step', async () => {
  const before = await start('job', { release: { steps: [{ replicas: 2, pause: 'manual' }] } });
  await web.setContainer(cpu('200m'));
  await web.until(async () => (await web.client.get(Job, key)).status.release?.phase === 'Paused');
  expect([await countWith('200m'), await uids()]).toEqual([2, before]);
});
