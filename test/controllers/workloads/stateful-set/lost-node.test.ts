/**
 * Tests a StatefulSet whose node becomes unreachable, against the real API server with the node lifecycle and
 * workload controllers.
 */
import { afterEach, beforeEach, expect, test } from 'vitest';
import { Lease, StatefulSet, type Task } from '../../../../api/kinds/resources.ts';
import { microTimestamp } from '../../../../api/meta/object-meta.ts';
import { ControllerRuntime } from '../../../../client/runtime.ts';
import { onClock } from '../../../../cluster/testing/test-cluster.ts';
import { NodeLifecycle } from '../../../../controllers/nodes/node-lifecycle/node-lifecycle.ts';
import { statefulSetController } from '../../../../controllers/workloads/stateful-set/reconcile.ts';
import { messageOf } from '../../../../lib/errors.ts';
import { silentLogger } from '../../../../lib/logger.ts';
import { WorkloadCluster } from '../kubernetes/workload-cluster.ts';

const leaseSeconds = 20;
const annotations = { 'gantry.dev/run-policy': 'AtMostOnce' };

let workloads: WorkloadCluster;
let nodes: NodeLifecycle;
let runtime: ControllerRuntime;

beforeEach(async () => {
  workloads = await WorkloadCluster.start(statefulSetController());
  const { clock, random, client } = workloads.cluster;
  for (const name of ['n2', 'n3']) await workloads.addNode(name);
  for (const name of ['n1', 'n2', 'n3']) await beat(name);
  const options = { client, clock, logger: silentLogger };
  runtime = new ControllerRuntime({ ...options, random, component: 'nodes' });
  nodes = new NodeLifecycle({ ...options, informers: runtime, events: runtime.events });
  const started = nodes.start();
  await onClock(clock, runtime.start());
  await onClock(clock, started);
});
afterEach(async () => {
  await onClock(workloads.cluster.clock, nodes.stop());
  await runtime.stop({ graceMs: 0 });
  await workloads.stop();
});

async function beat(name: string): Promise<void> {
  const { client, clock } = workloads.cluster;
  const key = { namespace: 'kube-node-lease', name };
  const spec = {
    holderIdentity: name,
    leaseDurationSeconds: leaseSeconds,
    renewTime: microTimestamp(clock.now()),
  };
  await client
    .patch(Lease, key, { type: 'merge', body: { spec } })
    .catch(() => client.create(Lease, { metadata: key, spec }));
}

const create = (metadata: object): Promise<StatefulSet> => {
  const labels = { app: 'db' };
  const template = { metadata: { labels }, spec: { containers: [{ name: 'main', image: 'v1' }] } };
  const spec = { replicas: 1, selector: { matchLabels: labels }, template };
  return workloads.cluster.client.create(StatefulSet, {
    metadata: { namespace: 'default', name: 'db', ...metadata },
    spec: spec as never,
  });
};

/** Waits until the StatefulSet's pod runs on n1, and returns it. */
const running = (): Promise<Task> =>
  workloads.cluster.until(async () => {
    await workloads.runPods();
    return (await workloads.pods()).find(({ status }) => status.phase === 'Running');
  });

/** Advances the clock while n1 does not renew its Lease, and returns the StatefulSet's pod. */
async function podAfterOutage(seconds: number): Promise<Task | undefined> {
  const { cluster } = workloads;
  const endMs = cluster.clock.now() + seconds * 1000;
  let beatAtMs = 0;
  const isOver = async (): Promise<boolean> => {
    const nowMs = cluster.clock.now();
    if (nowMs >= beatAtMs) {
      for (const name of ['n2', 'n3']) await beat(name);
      beatAtMs = nowMs + 5000;
    }
    return nowMs >= endMs;
  };
  await cluster.until(isOver, { limitMs: 2 * seconds * 1000 });
  const [pod] = await workloads.pods();
  return pod;
}

test('a StatefulSet waits for an unreachable node, where its pod may still be running', async () => {
  await create({});
  const { uid } = (await running()).metadata;
  expect(await podAfterOutage(200)).toMatchObject({ metadata: { uid }, status: { phase: 'Unknown' } });
});

test('with AtMostOnce, the pod is replaced only after the node must have stopped it', async () => {
  await create({ annotations });
  const { uid, name } = (await running()).metadata;
  expect(await podAfterOutage(leaseSeconds)).toMatchObject({ metadata: { uid } });
  const next = await podAfterOutage(200);
  expect(next).toMatchObject({ metadata: { name }, spec: { attempt: 1 }, status: { phase: 'Pending' } });
  expect(next?.metadata.uid).not.toBe(uid);
});

test('the run policy is validated and cannot be changed after creation', async () => {
  const { client } = workloads.cluster;
  const refusal = (work: Promise<unknown>): Promise<string> => work.then(() => 'accepted', messageOf);
  const wrong = { annotations: { 'gantry.dev/run-policy': 'Twice' } };
  expect(await refusal(create(wrong))).toContain('supported values: "AtLeastOnce", "AtMostOnce"');
  const { metadata } = await create({});
  const change = client.patch(StatefulSet, metadata, { type: 'merge', body: { metadata: { annotations } } });
  expect(await refusal(change)).toContain('cannot be changed: create a new StatefulSet');
});
