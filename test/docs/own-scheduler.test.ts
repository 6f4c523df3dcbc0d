import { afterEach, beforeEach, expect, it } from 'vitest';
import { ControllerRuntime, Node, Task } from '../../client/index.ts';
import { type TestCluster, testCluster } from '../../cluster/testing/test-cluster.ts';
import { airyScheduler } from '../../docs/examples/custom-scheduler.ts';

let cluster: TestCluster;
let runtime: ControllerRuntime;

beforeEach(async () => {
  cluster = await testCluster();
  const { client, clock, random } = cluster;
  for (const [name, memory] of Object.entries({ small: '2Gi', large: '4Gi' })) {
    await client.create(Node, { metadata: { name } });
    const capacity = { cpu: '4', memory, pods: '10' };
    const status = { capacity, allocatable: capacity, conditions: [{ type: 'Ready', status: 'True' }] };
    await client.patch(Node, { name }, { type: 'merge', body: { status } }, { subresource: 'status' });
  }
  runtime = new ControllerRuntime({ client, clock, random, component: 'airy' }).add(airyScheduler);
  const started = runtime.start();
  await cluster.until(() => runtime.hasSynced);
  await started;
});

afterEach(async () => {
  await runtime.stop({ graceMs: 0 });
  await cluster.stop();
});

async function nodeOf(name: string, schedulerName: string, memory: string): Promise<string | undefined> {
  const containers = [{ name: 'main', command: ['true'], resources: { requests: { memory } } }];
  const key = { namespace: 'default', name };
  await cluster.client.create(Task, { metadata: key, spec: { schedulerName, containers } });
  await cluster.settle([runtime]);
  return (await cluster.client.get(Task, key)).spec.nodeName;
}

it('the example scheduler places only its own tasks, on the node with the most free memory', async () => {
  expect(await nodeOf('a', 'airy', '3Gi')).toBe('large');
  expect(await nodeOf('b', 'airy', '1Gi')).toBe('small');
  expect(await nodeOf('c', 'airy', '2Gi')).toBeUndefined();
  expect(await nodeOf('d', 'default-scheduler', '1Mi')).toBeUndefined();
});
