// @module-tag release
/**
 * A Reservation's window opens and closes in real time, on a node that is full of busy tasks. The node has 800m of CPU:
 * a service has 200m, two long batch tasks have 400m, and an endless queue of short ones competes for the rest.
 */
import { afterAll, beforeAll, expect, it } from 'vitest';
import type { Job, Reservation, Task } from '../../api/kinds/resources.ts';
import { conditionOf } from '../../api/meta/conditions.ts';
import { timestamp } from '../../api/meta/object-meta.ts';
import { eventually, eventuallyPasses } from '../kit/eventually.ts';
import { manifest, scriptTemplate, TestNamespace } from './features/test-namespace.ts';
import { LocalCluster } from './local-cluster.ts';

const cluster = new LocalCluster('reservation-window');
const space = new TestNamespace(cluster, 'default');
const preemptionLeadMs = 60_000;

function job(name: string, { cpu, script, labels, taskSeconds, ...spec }: JobOptions): object {
  const resources = { requests: { cpu }, limits: { cpu } };
  const taskSpec = { ...scriptTemplate(script, { resources }).spec, activeDeadlineSeconds: taskSeconds };
  const template = { metadata: { labels }, spec: taskSpec };
  return manifest('gantry.dev/v1', 'Job', name, { spec: { ...spec, template } });
}

interface JobOptions {
  cpu: string;
  script: string;
  labels?: object;
  taskSeconds?: number;
  [specField: string]: unknown;
}

const service = { type: 'Service', priorityClassName: 'production', script: 'exec sleep 3600' };

/** Returns the names of the tasks that run on capacity of their own. */
async function running(job: string): Promise<string[]> {
  return (await space.list<Task>('tasks', '-l', `gantry.dev/job=${job}`))
    .filter(
      ({ metadata, spec, status }) => status.phase === 'Running' && !spec.lent && !metadata.deletionTimestamp,
    )
    .map(({ metadata }) => metadata.name);
}

const inSeconds = (seconds: number): number => (Math.ceil(Date.now() / 1000) + seconds) * 1000;

const state = async (): Promise<string | undefined> =>
  conditionOf((await space.get<Reservation>('reservation/night')).status.conditions, 'Accepted')?.reason;

async function shortTasksGoOn(): Promise<void> {
  const finished = async (): Promise<number> => (await space.get<Job>('job/short')).status.succeeded ?? 0;
  const before = await finished();
  await eventually('further short tasks finish', async () => (await finished()) >= before + 2);
}

beforeAll(async () => {
  await cluster.up('--nodes', '1', '--agent-flag', 'capacity=cpu=800m,memory=2Gi');
  await space.deploy(job('shop', { ...service, cpu: '200m' }));
  await space.apply(job('long', { completions: 2, cpu: '200m', script: 'exec sha1sum /dev/zero' }));
  await space.waitFor('job/long', 'jsonpath={.status.running}=2');
  const script = 'head -c 10000000 /dev/zero | sha1sum';
  // The scheduler holds capacity for a preempted long task only if the short tasks that overtake it have a deadline.
  const short = { completions: 10_000, parallelism: 10, cpu: '100m', taskSeconds: 120, script };
  await space.apply(job('short', short));
  await shortTasksGoOn();
});
afterAll(() => cluster.remove());

it('batch tasks keep their capacity until a minute before the window, and then give it up', async () => {
  const fromMs = inSeconds(20) + preemptionLeadMs;
  // The last test moves the end forward, so that the window stays open however long the others take.
  const until = timestamp(inSeconds(3600));
  const spec = { count: 2, resources: { cpu: '200m' }, from: timestamp(fromMs), until };
  await space.apply(manifest('gantry.dev/v1', 'Reservation', 'night', { spec }));
  await eventuallyPasses(async () => expect(await state()).toBe('Planned'));
  await eventually('a long task is preempted', async () => (await running('long')).length < 2);
  expect(Date.now()).toBeGreaterThanOrEqual(fromMs - preemptionLeadMs);
  await space.waitFor('reservation/night', 'jsonpath={.status.placed}=2');
  await eventually('batch tasks borrow the unused units', async () =>
    (await space.list<Task>('tasks')).some(({ spec, status }) => spec.lent && status.phase === 'Running'),
  );
  await eventually('the window opens', () => Date.now() >= fromMs);
  expect(await state()).toBe('Kept');
});

it('during the window, only tasks with its label get the reserved capacity', async () => {
  await space.apply(job('stranger', { ...service, cpu: '400m' }));
  await eventuallyPasses(async () => expect(await space.output('why', 'job/stranger')).toContain('night'));
  await space.apply(
    job('report', {
      completions: 2,
      priorityClassName: 'production',
      labels: { 'gantry.dev/reservation': 'night' },
      cpu: '200m',
      script: 'until [ -e /dev/shm/end ]; do sleep 0.2; done',
    }),
  );
  await space.waitFor('reservation/night', 'jsonpath={.status.tasks}=2');
  await space.waitFor('job/report', 'jsonpath={.status.running}=2');
  await cluster.succeed('exec', 'report-0-0', '--', 'touch', '/dev/shm/end');
  await space.waitFor('reservation/night', 'jsonpath={.status.tasks}=1');
  expect(await state()).toBe('Kept');
});

it('at its end, others get the unused capacity, and a task that still runs keeps its own', async () => {
  const untilMs = inSeconds(20);
  const patch = JSON.stringify({ spec: { until: timestamp(untilMs) } });
  await space.output('patch', 'reservation/night', '--type', 'merge', '-p', patch);
  await eventually('the other service starts', async () => (await running('stranger')).length > 0);
  expect(Date.now()).toBeGreaterThanOrEqual(untilMs);
  await eventuallyPasses(async () => expect(await state()).toBe('Over'));
  expect(await running('report')).toEqual(['report-1-0']);

  await cluster.succeed('exec', 'report-1-0', '--', 'touch', '/dev/shm/end');
  await space.waitFor('job/report', 'condition=Complete');
  await space.output('delete', 'job/stranger');
  await space.waitFor('job/long', 'jsonpath={.status.running}=2');
  await shortTasksGoOn();
  expect(await running('shop')).toEqual(['shop-0-0']);
  expect(await space.output('get', 'tasks')).not.toContain('Reserved');
});
