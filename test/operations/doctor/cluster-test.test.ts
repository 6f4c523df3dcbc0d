/** The cases that need no running task. test/e2e/features/operations.test.ts runs the test on real nodes. */
import { afterEach, beforeEach, expect, it } from 'vitest';
import { Job, Namespace, Node, Task } from '../../../api/kinds/resources.ts';
import type { Client } from '../../../client/client.ts';
import { onClock, type TestCluster, testCluster } from '../../../cluster/testing/test-cluster.ts';
import { runClusterTest } from '../../../operations/doctor/cluster-test.ts';
import type { RunningNode } from '../../../operations/doctor/test-context.ts';
import { ringPaths } from '../../../operations/doctor/test-network.ts';
import { TestResults } from '../../../operations/doctor/test-results.ts';

let cluster: TestCluster;
beforeEach(async () => {
  cluster = await testCluster();
});
afterEach(() => cluster.stop());

async function addNode(name: string, { isReady = true, hasAgent = true } = {}): Promise<void> {
  const node = await cluster.client.create(Node, { metadata: { name } });
  const status = {
    conditions: [
      { type: 'Ready', status: isReady ? 'True' : 'False' },
      { type: 'TaskNetworks', status: 'True' },
    ],
    volumeDirectory: '/volumes',
    ...(hasAgent ? { daemonEndpoints: { kubeletEndpoint: { Port: 10_250 } } } : {}),
  };
  await cluster.client.patch(
    Node,
    node.metadata,
    { type: 'merge', body: { status } },
    { subresource: 'status' },
  );
}

function start(options: { client?: Client; namespace?: string; signal?: AbortSignal } = {}) {
  const {
    client = cluster.client,
    namespace = 'kube-system',
    signal = new AbortController().signal,
  } = options;
  const openStream = () => Promise.reject(new Error('no task runs'));
  return runClusterTest({ client, clock: cluster.clock, signal, openStream, onProgress() {} }, namespace);
}

const run = (options?: Parameters<typeof start>[0]) => onClock(cluster.clock, start(options));
const addNamespace = (name: string, labels: Record<string, string>) =>
  cluster.client.create(Namespace, { metadata: { name, labels } });

it('nodes that cannot be tested are findings, and the test fails if there is no other', async () => {
  await addNode('down', { isReady: false });
  await addNode('simulated', { hasAgent: false });
  expect(await run()).toMatchObject([
    { check: 'setup', status: 'failure', message: 'no node can run a task' },
    { check: 'tasks', status: 'failure', message: 'node down: not tested: the node is not Ready' },
    { check: 'tasks', status: 'warning', nodes: ['simulated'] },
  ]);
});

it('a task that is never scheduled fails its steps, and nothing passes', async () => {
  await addNode('n1');
  let findings: Awaited<ReturnType<typeof start>> | undefined;
  void start().then((result) => {
    findings = result;
  });
  await cluster.until(() => findings !== undefined, { limitMs: 120_000, stepMs: 500 });
  const unscheduled = { status: 'failure', message: expect.stringMatching(/^node n1: .*not scheduled/) };
  expect(findings).toMatchObject([
    { check: 'tasks', ...unscheduled },
    { check: 'volume', ...unscheduled },
    // No garbage collector runs here.
    { check: 'cleanup', status: 'warning' },
  ]);
  expect((await cluster.client.list(Job)).items).toEqual([]);
});

it('the level restricted admits the tasks, whose owner expires, and is deleted at once on Ctrl-C', async () => {
  await addNode('n1');
  await addNamespace('strict', { 'pod-security.kubernetes.io/enforce': 'restricted' });
  const interrupt = new AbortController();
  const running = start({ namespace: 'strict', signal: interrupt.signal });
  await cluster.until(async () => (await cluster.client.list(Task)).items.length === 2);
  const [job] = (await cluster.client.list(Job)).items;
  expect(job!.spec).toMatchObject({ activeDeadlineSeconds: 300, ttlSecondsAfterFinished: 0 });
  for (const { metadata } of (await cluster.client.list(Task)).items)
    expect(metadata.ownerReferences).toMatchObject([{ uid: job!.metadata.uid }]);
  interrupt.abort();
  await onClock(cluster.clock, running);
  expect((await cluster.client.list(Job)).items).toEqual([]);
});

it('a refusal by RBAC or by a policy of the namespace is one failure', async () => {
  await addNode('n1');
  await addNamespace('images-only', { 'gantry.dev/imageless-tasks': 'forbid' });
  const refusal = (text: string) => [
    { check: 'setup', status: 'failure', message: expect.stringContaining(text) },
  ];
  expect(await run({ namespace: 'images-only' })).toMatchObject(refusal('imageless-tasks=forbid'));
  expect(await run({ client: cluster.clientAs({ name: 'alice', groups: [] }) })).toMatchObject(
    refusal('alice'),
  );
});

it('each IP family has one ring, through the nodes that have an address in it', () => {
  const nodes = [['10.0.0.1', 'fd00::1'], ['10.0.0.2'], ['10.0.0.3', 'fd00::3']].map(
    (addresses, index) => ({ task: `t${index + 1}`, addresses }) as unknown as RunningNode,
  );
  expect(ringPaths(nodes).map(({ from, to, address }) => `${from.task} ${to.task} ${address}`)).toEqual([
    't1 t2 10.0.0.2',
    't2 t3 10.0.0.3',
    't3 t1 10.0.0.1',
    't1 t3 fd00::3',
    't3 t1 fd00::1',
  ]);
});

it('nodes with the same problem share a finding that lists them all', () => {
  const results = new TestResults(8);
  const nodes = ['a', 'b', 'c', 'd', 'e', 'f', 'g'];
  for (const node of nodes) results.fail('dns', node, { message: 'no response', advice: 'look' });
  results.pass('dns', 'h', 'resolves');
  expect(results.findings()).toMatchObject([
    { status: 'ok', message: '1 of 8 nodes: resolves' },
    { status: 'failure', message: 'nodes a, b, c, d, e and 2 more: no response', nodes },
  ]);
});
