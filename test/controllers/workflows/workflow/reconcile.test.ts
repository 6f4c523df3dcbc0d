/** Tests the workflow controller against the real API server, with the controllers' own permissions. */
import { afterEach, beforeEach, expect, test } from 'vitest';
import { Job, Workflow } from '../../../../api/kinds/resources.ts';
import type { Client } from '../../../../client/client.ts';
import { ControllerRuntime } from '../../../../client/runtime.ts';
import { FaultyClient } from '../../../../client/testing/index.ts';
import { type TestCluster, testCluster } from '../../../../cluster/testing/test-cluster.ts';
import { workflowController } from '../../../../controllers/workflows/workflow/reconcile.ts';
import { silentLogger } from '../../../../lib/logger.ts';

const key = { namespace: 'default', name: 'wf' };
const controllers = { name: 'system:gantry-controllers', groups: ['system:gantry', 'system:authenticated'] };
const job = { template: { spec: { containers: [{ name: 'main', command: ['true'] }] } } };

let cluster: TestCluster;
let runtime: ControllerRuntime | undefined;

beforeEach(async () => {
  cluster = await testCluster();
});
afterEach(async () => {
  await runtime?.stop({ graceMs: 0 });
  await cluster.stop();
});

async function startController(client: Client = cluster.clientAs(controllers)): Promise<void> {
  const { clock, random } = cluster;
  runtime = new ControllerRuntime({ logger: silentLogger, client, clock, random, component: 'test' }).add(
    workflowController(),
  );
  const started = runtime.start();
  await cluster.until(() => runtime?.hasSynced);
  await started;
}

const create = (steps: object[], spec: object = {}): Promise<Workflow> =>
  cluster.client.create(Workflow, { metadata: { ...key }, spec: { steps, ...spec } as never });

async function jobNames(): Promise<string[]> {
  return (await cluster.client.list(Job, { namespace: 'default' })).items.map(
    ({ metadata }) => metadata.name,
  );
}

async function complete(name: string): Promise<void> {
  const conditions = [{ type: 'Complete', status: 'True', lastTransitionTime: '2030-01-01T00:00:00Z' }];
  const patch = { type: 'merge', body: { status: { conditions } } } as const;
  await cluster.client.patch(Job, { namespace: 'default', name }, patch, { subresource: 'status' });
}

test('each step gets its job in order, and a finished workflow is deleted when its TTL expires', async () => {
  await startController();
  await create(
    [
      { name: 'a', job },
      { name: 'b', after: ['a'], job },
    ],
    { ttlSecondsAfterFinished: 30 },
  );
  await cluster.until(async () => (await jobNames()).includes('wf-a'));
  expect(await jobNames()).toEqual(['wf-a']);
  await complete('wf-a');
  await cluster.until(async () => (await jobNames()).includes('wf-b'));
  await complete('wf-b');
  await cluster.until(async () => (await cluster.client.get(Workflow, key)).status.phase === 'Complete');
  await cluster.clock.advance(31_000);
  await expect(cluster.client.get(Workflow, key)).rejects.toMatchObject({ reason: 'NotFound' });
});

test('a controller that crashes after starting a step does not start it twice', async () => {
  const faulty = new FaultyClient(cluster.clientAs(controllers));
  faulty.inject({ verb: 'create', kind: 'Job', fault: 'crashAfter' });
  await create([{ name: 'a', job }]);
  await startController(faulty.client);
  await cluster.until(() => faulty.crashed);
  await runtime?.stop({ graceMs: 0 });
  await startController();
  await cluster.until(async () => (await cluster.client.get(Workflow, key)).status.phase === 'Running');
  expect(await jobNames()).toEqual(['wf-a']);
});

test('a step whose job name is taken waits and reports why, while other steps continue', async () => {
  const taken = { namespace: 'default', name: 'wf-a' };
  await cluster.client.create(Job, { metadata: { ...taken }, spec: job as never });
  await startController();
  await create([
    { name: 'a', job },
    { name: 'b', job },
    { name: 'c', after: ['a'], job },
  ]);
  await cluster.until(async () => (await jobNames()).includes('wf-b'));
  const steps = async () => (await cluster.client.get(Workflow, key)).status.steps;
  await cluster.until(steps);
  expect(await steps()).toMatchObject([
    { name: 'a', phase: 'Waiting', message: 'job wf-a already exists and is not owned by this workflow' },
    { name: 'b', phase: 'Running' },
    { name: 'c', phase: 'Waiting' },
  ]);
  await cluster.client.delete(Job, taken);
  await cluster.until(async () => (await steps())?.[0]?.phase === 'Running', { limitMs: 600_000 });
  expect((await steps())?.[0]).toEqual({ name: 'a', phase: 'Running', startTime: expect.any(String) });
});

test('invalid steps are rejected with their field paths', async () => {
  const steps = [
    { name: 'a', after: ['b'], job },
    { name: 'b', after: ['a'], job },
    { name: 'c', job: { ...job, type: 'Service' } },
    { name: 'd'.repeat(64), job },
    { name: 'e', job: { ...job, ttlSecondsAfterFinished: 0 } },
  ];
  await expect(create(steps)).rejects.toMatchObject({
    details: {
      causes: [
        { field: 'spec.steps[0].after[0]' },
        { field: 'spec.steps[2].job.type' },
        { field: 'spec.steps[3].name' },
        { field: 'spec.steps[4].job.ttlSecondsAfterFinished' },
      ],
    },
  });
});

test('a workflow is rejected on creation if its namespace would forbid its tasks', async () => {
  const containers = [{ name: 'main', command: ['true'], securityContext: { privileged: true } }];
  await expect(create([{ name: 'a', job: { template: { spec: { containers } } } }])).rejects.toMatchObject({
    reason: 'Forbidden',
    details: {
      causes: [{ field: expect.stringMatching(/^spec\.steps\[0\]\.job\.template\.spec\.containers/) }],
    },
  });
});
