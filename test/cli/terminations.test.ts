/** Tests `gantry usage --terminations` with the real workload controllers. */
import { afterAll, beforeAll, expect, it } from 'vitest';
import { Job, Node, Task } from '../../api/kinds/resources.ts';
import { evictTask } from '../../client/evict-task.ts';
import { onClock } from '../../cluster/testing/test-cluster.ts';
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
      if (metadata.deletionTimestamp) await remove(metadata);
      else if (!spec.nodeName) await start(metadata.name);
  }
}

async function start(name: string): Promise<void> {
  await plane.client.commit({ mode: 'Incremental', binds: [{ namespace, name, node: 'n1' }] });
  await plane.report([name], 'Running');
}

const remove = (key: Task['metadata']) =>
  line.cluster.clientAs(controllers).delete(Task, key, { gracePeriodSeconds: 0 });
const report =
  (status: object) =>
  ({ metadata }: Task) =>
    plane.client.patch(Task, metadata, { type: 'merge', body: { status } }, { subresource: 'status' });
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
  [
    'NodePressure',
    report({
      phase: 'Failed',
      reason: 'Evicted',
      conditions: [{ type: 'DisruptionTarget', status: 'True' }],
    }),
  ],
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
      await plane.client.patch(
        Node,
        { name: 'n1' },
        { type: 'merge', body: { spec: { unschedulable: true } } },
      );
      await evictTask(plane.client, task, { reason: 'test' });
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

it('reports only on the namespace, and only to its users', async () => {
  expect((await line.gantry('usage --terminations -n kube-public')).out).toMatch(/^JOB +CAUSE +TASKS\n$/);
  const user = { name: 'stranger', groups: ['system:authenticated'] };
  expect(await line.gantry('usage --terminations', { user })).toMatchObject({ code: 1, out: '' });
});
