// @module-tag ci
/** Tests `spec.after` against the real API server: crashes, stale caches, namespaces and queues. */
import { afterEach, beforeEach, expect, test } from 'vitest';
import { rerunAnnotation, rerunOnChange } from '../../../../../api/kinds/jobs/job-labels.ts';
import { dependencyWait } from '../../../../../api/kinds/jobs/job-state.ts';
import { CronJob, Job, Namespace, Queue, Workflow } from '../../../../../api/kinds/resources.ts';
import { isConditionTrue } from '../../../../../api/meta/conditions.ts';
import type { ReconcileContext } from '../../../../../client/controller.ts';
import { type Fault, FaultyClient } from '../../../../../client/testing/index.ts';
import { syncRelease } from '../../../../../controllers/workloads/job/after/sync-release.ts';
import { systemClock } from '../../../../../lib/clock.ts';
import { eventually, eventuallyPasses } from '../../../../kit/eventually.ts';
import { ControlPlane } from '../../../control-plane.ts';

let plane: ControlPlane;
const chosen = { isChosen: (name: string) => name === 'job' || name === 'queue' };
beforeEach(async () => {
  plane = await ControlPlane.start();
  await plane.addNode('n1');
  plane.startControllers(undefined, chosen);
});
afterEach(() => plane.stop());

const after = [{ job: 'migrate' }];
const key = (name: string, namespace = 'default') => ({ namespace, name });
const templateOf = (cpu: string) => ({
  spec: { containers: [{ name: 'main', command: ['true'], resources: { requests: { cpu } } }] },
});
const create = (metadata: Job['metadata'], spec: object = {}): Promise<Job> =>
  plane.client.create(Job, { metadata, spec: { template: templateOf('1'), ...spec } as never });
const tasksAre = (...names: string[]) =>
  eventuallyPasses(async () => expect(await plane.taskNames()).toEqual(names));
const waitOf = (metadata: Job['metadata']) =>
  eventually('the job waits', async () => dependencyWait(await plane.client.get(Job, metadata)));
const whenTrue = (name: string, type: string): Promise<Job> =>
  eventually(`${name} is ${type}`, async () => {
    const job = await plane.client.get(Job, key(name));
    return isConditionTrue(job.status.conditions, type) && job;
  });

async function completeMigration(): Promise<Job> {
  await create(key('migrate'));
  await eventuallyPasses(() => plane.report(['migrate-0-0'], 'Succeeded'));
  return whenTrue('migrate', 'Complete');
}

test('a job in another namespace neither meets a dependency nor is suggested', async () => {
  await completeMigration();
  await plane.client.create(Namespace, { metadata: { name: 'other' } });
  for (const job of ['migrate', 'migrat']) {
    const { metadata } = await create(key(`waits-for-${job}`, 'other'), { after: [{ job }] });
    expect((await waitOf(metadata)).message).toBe(`Dependency job/${job} does not exist.`);
  }
  expect(await plane.tasks('other')).toEqual([]);
});

test('a cache that still shows the previous migration releases nothing', async () => {
  const previous = await completeMigration();
  await plane.stopControllers();
  await plane.client.delete(Job, key('migrate'));
  await create(key('migrate'));
  const web = await create(key('web'), { type: 'Service', after });
  const context = {
    cache: () => ({ get: () => previous }),
    client: plane.controllersClient(),
    clock: systemClock,
    events: { record: () => {} },
  };
  await syncRelease(web, context as unknown as ReconcileContext);
  expect((await waitOf(key('web'))).reason).toBe('WaitingForDependency');
});

test.each<Fault>(['crashBefore', 'crashAfter'])('a release survives %s its write', async (fault) => {
  await completeMigration();
  await plane.stopControllers();
  await create(key('web'), { type: 'Service', after });
  const life = new FaultyClient(plane.controllersClient()).inject({
    fault,
    kind: 'Job',
    verb: 'updateStatus',
  });
  plane.startControllers(() => life.client, chosen);
  await eventually('the controller crashes', () => life.crashed);
  await plane.stopControllers();
  expect(await plane.taskNames()).toEqual(['migrate-0-0']);
  if (fault === 'crashAfter') await plane.client.delete(Job, key('migrate'));
  plane.startControllers(undefined, chosen);
  await tasksAre('migrate-0-0', 'web-0-0');
});

test('a waiting job leaves the capacity of its queue to its dependency', async () => {
  await plane.client.create(Queue, { metadata: { name: 'team' }, spec: { limit: { cpu: '1' } } });
  await create(key('web'), { type: 'Service', queue: 'team', after });
  await waitOf(key('web'));
  await create(key('migrate'), { queue: 'team' });
  await tasksAre('migrate-0-0');
  await plane.report(['migrate-0-0'], 'Succeeded');
  await tasksAre('migrate-0-0', 'web-0-0');
});

test('a job that gains spec.after with a new template keeps its old template and its old charge', async () => {
  await plane.client.create(Queue, { metadata: { name: 'team' }, spec: { limit: { cpu: '2' } } });
  await create(key('web'), { type: 'Service', queue: 'team' });
  await tasksAre('web-0-0');
  const spec = { after, replicas: 2, template: templateOf('2') };
  await plane.client.patch(Job, key('web'), { type: 'merge', body: { spec } });
  await tasksAre('web-0-0', 'web-1-0');
  for (const task of await plane.tasks()) expect(task).toMatchObject(templateOf('1'));
});

test('a rerun starts only after the task of the deleted job has terminated', async () => {
  const metadata = { ...key('migrate'), annotations: { [rerunAnnotation]: rerunOnChange } };
  await create(metadata);
  await eventuallyPasses(() => plane.report(['migrate-0-0'], 'Running'));
  await plane.client.delete(Job, metadata);
  await create(metadata);
  await whenTrue('migrate', 'ReplicaFailure');
  expect(await plane.taskNames()).toEqual(['migrate-0-0']);
  await plane.report(['migrate-0-0'], 'Failed');
  await tasksAre('migrate-0-0', 'migrate-0-1');
});

test('spec.after and the rerun annotation are refused where they cannot work', async () => {
  await expect(create(key('migrate'), { after })).rejects.toThrow('cannot wait for itself');
  await expect(create(key('a'), { after: [...after, ...after] })).rejects.toThrow('listed twice');
  await expect(create(key('a'), { after: [{ job: 'other/db' }] })).rejects.toThrow('same namespace');
  const annotated = (value: string) => ({ ...key('a'), annotations: { [rerunAnnotation]: value } });
  await expect(create(annotated('always'))).rejects.toThrow('must be "on-change"');
  await expect(create(annotated(rerunOnChange), { type: 'Service' })).rejects.toThrow('only on a Batch job');
  const job = { after, template: templateOf('1') };
  const cron = { schedule: '@daily', jobTemplate: { spec: job } } as never;
  await expect(plane.client.create(CronJob, { metadata: key('a'), spec: cron })).rejects.toThrow(
    'use a CronWorkflow',
  );
  const steps = { steps: [{ name: 'one', job }] } as never;
  await expect(plane.client.create(Workflow, { metadata: key('a'), spec: steps })).rejects.toThrow(
    "the step's own",
  );
});
