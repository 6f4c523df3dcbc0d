/** Tests `gantry usage --terminations` with the real workload controllers. */
import { afterAll, beforeAll, expect, it } from 'vitest';
import { Job, Node, Reservation, Task } from '../../api/kinds/resources.ts';
import { timestamp } from '../../api/meta/object-meta.ts';
import { evictTask } from '../../client/evict-task.ts';
import { onClock } from '../../cluster/testing/test-cluster.ts';
import { unitDraft } from '../../controllers/scheduling/reservation/units.ts';
import { ignoringChanges } from '../../controllers/toolkit/ignoring-changes.ts';
import { ControlPlane } from '../controllers/control-plane.ts';
import { type CommandLine, commandLine } from './command-line.ts';

const namespace = 'default';
const specOf = (command: string) => ({ containers: [{ name: 'main', command: [command] }] });
const controllers = { name: 'system:gantry-controllers', groups: ['system:gantry', 'system:authenticated'] };
let line: CommandLine;
let plane: ControlPlane;

beforeAll(async () => {
  line = await commandLine();
  plane = ControlPlane.around(line.cluster);
  await plane.addNode('n1');
  plane.startControllers(undefined, { clock: line.cluster.clock, isChosen: (name) => name === 'job' });
});
afterAll(async () => {
  await onClock(line.cluster.clock, plane.stopControllers());
  await line.stop();
});

async function actAsAgent(): Promise<void> {
  for (let round = 0; round < 6; round++) {
    await line.cluster.clock.advance(1000);
    for (const { metadata, spec } of await plane.tasks())
      if (metadata.deletionTimestamp) await stopCleanly(metadata);
      else if (!spec.nodeName) await start(metadata.name);
  }
}

async function start(name: string): Promise<void> {
  await plane.client.commit({ mode: 'Incremental', binds: [{ namespace, name, node: 'n1' }] });
  const lastTransitionTime = timestamp(line.cluster.clock.now());
  const conditions = [{ type: 'Ready', status: 'True', lastTransitionTime }];
  await report({ phase: 'Running', conditions })({ metadata: { namespace, name } });
}

/** A program that handles SIGTERM usually exits with 0, which the agent reports as a success. */
async function stopCleanly(metadata: Task['metadata']): Promise<void> {
  await report({ phase: 'Succeeded' })({ metadata });
  await ignoringChanges(() => remove(metadata));
}

const remove = (key: Task['metadata']) =>
  line.cluster.clientAs(controllers).delete(Task, key, { gracePeriodSeconds: 0 });
const report =
  (status: object) =>
  ({ metadata }: Pick<Task, 'metadata'>) =>
    plane.client.patch(Task, metadata, { type: 'merge', body: { status } }, { subresource: 'status' });
const disrupt = (reason: string) =>
  report({
    phase: 'Failed',
    reason,
    conditions: [{ type: 'DisruptionTarget', status: 'True', reason: 'TerminationByAgent' }],
  });
const setCordon = (unschedulable: boolean) =>
  plane.client.patch(Node, { name: 'n1' }, { type: 'merge', body: { spec: { unschedulable } } });
const counts = async (): Promise<string> => (await line.gantry('usage --terminations -o csv')).out;

it('tells a scale-down from an update', async () => {
  const metadata = { namespace, name: 'web' };
  await plane.client.create(Job, {
    metadata,
    spec: { type: 'Service', replicas: 3, template: { spec: specOf('v1') } },
  });
  await actAsAgent();
  for (const spec of [{ replicas: 1 }, { template: { spec: specOf('v2') } }]) {
    await plane.client.patch(Job, metadata, { type: 'merge', body: { spec } });
    await actAsAgent();
  }
  expect(await counts()).toContain('web,ScaledDown,2\nweb,Updated,1\n');
});

it.each<[string, (task: Task) => Promise<unknown>]>([
  ['Completed', report({ phase: 'Succeeded' })],
  ['Failed', report({ phase: 'Failed', reason: 'Error' })],
  ['OutOfMemory', report({ phase: 'Failed', reason: 'OOMKilled' })],
  ['DeadlineExceeded', report({ phase: 'Failed', reason: 'DeadlineExceeded' })],
  ['NodePressure', disrupt('Evicted')],
  ['NodeShutdown', disrupt('NodeShutdown')],
  ['NodeLost', ({ metadata }) => remove(metadata)],
  ['Deleted', ({ metadata }) => plane.client.delete(Task, metadata)],
  [
    'Preempted',
    ({ metadata: { name } }) =>
      plane.client.commit({
        mode: 'AllOrNothing',
        binds: [],
        evictions: [{ namespace, name, reason: 'Preempted', message: 'test' }],
      }),
  ],
  ['Evicted', (task) => evictTask(plane.client, task, { reason: 'test' })],
  [
    'Drained',
    async (task) => {
      await setCordon(true);
      await evictTask(plane.client, task, { reason: 'test' });
      await setCordon(false);
    },
  ],
])('counts a task once as %s', async (cause, terminate) => {
  const task = await plane.client.create(Task, {
    metadata: { namespace, name: cause.toLowerCase() },
    spec: specOf('work'),
  });
  await start(task.metadata.name);
  await terminate(task);
  await actAsAgent();
  expect(await counts()).toContain(`<none>,${cause},1\n`);
});

const fail = report({ phase: 'Failed', reason: 'Error' });
const suspend = ({ spec }: Task) =>
  plane.client.patch(
    Job,
    { namespace, name: spec.job! },
    { type: 'merge', body: { spec: { suspend: true } } },
  );

it.each([
  ['Suspended', 2, { parallelism: 2 }, suspend],
  ['JobFinished', 1, { parallelism: 2, backoffLimit: 0 }, fail],
  ['GroupRestarted', 1, { distributed: {} }, fail],
])('counts the tasks that stop with their job as %s', async (cause, count, spec, interrupt) => {
  const name = cause.toLowerCase();
  await plane.client.create(Job, {
    metadata: { namespace, name },
    spec: { type: 'Batch', completions: 2, template: { spec: specOf('work') }, ...spec },
  });
  await actAsAgent();
  await interrupt((await plane.tasks()).find((task) => task.spec.job === name)!);
  await actAsAgent();
  expect(await counts()).toContain(`${name},${cause},${count}\n`);
});

it('does not blame the node when a reservation releases its capacity', async () => {
  const namespace = 'kube-system';
  const reservation = await plane.client.create(Reservation, {
    metadata: { namespace, name: 'spare' },
    spec: { resources: { cpu: '100m' } },
  });
  const { metadata } = await line.cluster
    .clientAs(controllers)
    .create(Task, unitDraft(reservation, 0, false));
  await plane.client.commit({ mode: 'Incremental', binds: [{ namespace, name: metadata.name, node: 'n1' }] });
  await remove(metadata);
  await actAsAgent();
  expect((await line.gantry(`usage --terminations -n ${namespace}`)).out).toMatch(/<none> +Deleted +1/);
});

it('reports only on the namespace, and only to its users', async () => {
  expect((await line.gantry('usage --terminations -n kube-public')).out).toMatch(/^JOB +CAUSE +TASKS\n$/);
  const user = { name: 'stranger', groups: ['system:authenticated'] };
  expect(await line.gantry('usage --terminations', { user })).toMatchObject({ code: 1, out: '' });
});
