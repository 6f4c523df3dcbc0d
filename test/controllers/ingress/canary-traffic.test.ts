/** Tests the share of requests that canaries get during each stage of a rollout. */
import { afterEach, beforeEach, expect, test, vi } from 'vitest';
import { promotedTemplateAnnotation } from '../../../api/kinds/jobs/job-labels.ts';
import { Job, Service, Task } from '../../../api/kinds/resources.ts';
import { patience } from '../../kit/eventually.ts';
import { ControlPlane } from '../control-plane.ts';

const key = { namespace: 'default', name: 'web' };
let plane: ControlPlane;

beforeEach(async () => {
  plane = await ControlPlane.start();
  await plane.addNode('n1');
  plane.startControllers();
});
afterEach(() => plane.stop());

const templateOf = (version: string) => ({
  metadata: { labels: { app: 'web' } },
  spec: { containers: [{ name: 'main', command: [version], ports: [{ containerPort: 80 }] }] },
});
const shareIs = (share: string | undefined): Promise<void> =>
  vi.waitFor(async () => {
    const { metadata } = await plane.client.get(Service, key);
    expect(metadata.annotations?.['gantry.dev/canary-traffic']).toBe(share);
  }, patience);
const change = (spec: object): Promise<Job> =>
  plane.client.patch(Job, key, { type: 'merge', body: { spec } });
const settles = (reason: string): Promise<void> =>
  vi.waitFor(async () => {
    const { metadata, status } = await plane.client.get(Job, key);
    expect(status.observedGeneration).toBe(metadata.generation);
    expect(status.conditions?.find(({ type }) => type === 'Progressing')?.reason).toBe(reason);
  }, patience);
/** Waits until the task is marked for deletion. A node agent would not stop it any earlier. */
const untilTerminating = (name: string): Promise<void> =>
  vi.waitFor(async () => {
    const { metadata } = await plane.client.get(Task, { namespace: 'default', name });
    expect(metadata.deletionTimestamp).toBeDefined();
  }, patience);
const has = (...names: string[]): Promise<void> =>
  vi.waitFor(async () => expect(await plane.taskNames()).toEqual(names), patience);

test('the canary traffic share applies until promotion, or after a rollback until the canaries are terminating', async () => {
  const spec = { selector: { app: 'web' }, ports: [{ port: 80 }] };
  await plane.client.create(Service, { metadata: key, spec });
  await plane.client.create(Job, {
    metadata: key,
    spec: {
      type: 'Service',
      replicas: 2,
      template: templateOf('v1'),
      update: { canary: 1, canaryTraffic: '5%' },
    },
  });
  await has('web-0-0', 'web-1-0');
  await plane.report(['web-0-0', 'web-1-0'], 'Running');
  await settles('NewTasksAvailable');
  await shareIs(undefined);

  await change({ template: templateOf('v2') });
  await shareIs('web:0-0=5');
  await untilTerminating('web-0-0');
  await plane.end('web-0-0');
  await has('web-0-1', 'web-1-0');
  await plane.report(['web-0-1'], 'Running');
  await settles('CanariesReady');

  await change({ template: templateOf('v1') });
  await untilTerminating('web-0-1');
  // A terminating task gets no more requests, so the share may be removed from that point on, but not
  // earlier.
  await shareIs(undefined);
  const [told, unshared] = await Promise.all([
    plane.client.get(Task, { namespace: 'default', name: 'web-0-1' }),
    plane.client.get(Service, key),
  ]);
  expect(Number(unshared.metadata.resourceVersion)).toBeGreaterThan(Number(told.metadata.resourceVersion));
  await plane.end('web-0-1');
  await has('web-0-2', 'web-1-0');
  await plane.report(['web-0-2'], 'Running');
  await settles('NewTasksAvailable');
  await shareIs(undefined);

  await change({ template: templateOf('v3') });
  await shareIs('web:0-0=5');
  await settles('TasksUpdating');
  const { status } = await plane.client.get(Job, key);
  const annotations = { [promotedTemplateAnnotation]: status.templateHash };
  await plane.client.patch(Job, key, { type: 'merge', body: { metadata: { annotations } } });
  await shareIs(undefined);
});

test('canaryTraffic without canary is rejected', async () => {
  const update = { canaryTraffic: '5%' };
  const job = { metadata: key, spec: { type: 'Service' as const, template: templateOf('v1'), update } };
  await expect(plane.client.create(Job, job)).rejects.toMatchObject({
    details: { causes: [{ field: 'spec.update.canaryTraffic' }] },
  });
});
