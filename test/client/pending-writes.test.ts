import { afterEach, beforeEach, expect, test } from 'vitest';
import { ConfigMap, Secret } from '../../api/kinds/resources.ts';
import type { Client } from '../../client/client.ts';
import { type ControllerDefinition, controller } from '../../client/controller.ts';
import { maxCacheWaitMs } from '../../client/pending-writes.ts';
import { ControllerRuntime } from '../../client/runtime.ts';
import { FaultyClient } from '../../client/testing/faulty-client.ts';
import { type TestCluster, testCluster } from '../../cluster/testing/test-cluster.ts';
import { silentLogger } from '../../lib/logger.ts';

const keyOf = (name: string) => ({ namespace: 'default', name });
const label = (value: string) => ({ type: 'merge', body: { metadata: { labels: { value } } } }) as const;
type Act = (client: Client) => Promise<unknown>;

let cluster: TestCluster;
let faulty: FaultyClient;
let runtime: ControllerRuntime;
/** The number of reconciles of each object, by name. */
let reconciles: Record<string, number>;

beforeEach(async () => {
  cluster = await testCluster();
  faulty = new FaultyClient(cluster.client);
  reconciles = { writer: 0, other: 0, old: 0 };
  for (const name of ['writer', 'other']) await cluster.client.create(ConfigMap, { metadata: keyOf(name) });
  await cluster.client.create(Secret, { metadata: { ...keyOf('old'), labels: { value: 'a' } } });
});

afterEach(async () => {
  faulty.releaseStreams();
  await runtime.stop({ graceMs: 0 });
  await cluster.stop();
});

/** Reconciles every object each 10 ms while the watches are stalled. The first reconcile of `writer` runs `act`. */
async function runStalled(act: Act, more: Partial<ControllerDefinition> = {}): Promise<void> {
  const { clock, random } = cluster;
  const reconcile: ControllerDefinition['reconcile'] = async (key, { client }) => {
    const name = key.split('/')[1]!;
    reconciles[name] = (reconciles[name] ?? 0) + 1;
    if (name === 'writer' && reconciles[name] === 1) await act(client);
    return { requeueAfterMs: 10 };
  };
  faulty.holdStreams();
  runtime = new ControllerRuntime({
    client: faulty.client,
    clock,
    random,
    component: 'test',
    logger: silentLogger,
  })
    .add({ ...controller(ConfigMap).options({ concurrency: 1 }).reconcileKey(reconcile), ...more })
    .add(controller(Secret).reconcileKey(reconcile));
  const started = runtime.start();
  await cluster.until(() => reconciles['writer']);
  await started;
  await pass(200);
}

async function pass(ms: number): Promise<void> {
  const endMs = cluster.clock.monotonicMs() + ms;
  await cluster.until(() => cluster.clock.monotonicMs() >= endMs);
}

const patch: Act = (client) => client.patch(Secret, keyOf('old'), label('b'));

test.each<[string, Act]>([
  ['a patch', patch],
  [
    'an update',
    async (client) =>
      client.update(Secret, { ...(await client.get(Secret, keyOf('old'))), data: { a: 'YQ==' } }),
  ],
  ['a generated name', (client) => client.create(Secret, { metadata: { generateName: 'new-' } })],
  ['a deletion', (client) => client.delete(Secret, keyOf('old'))],
  [
    'a transaction',
    (client) =>
      client.transact([
        { verb: 'create', resource: Secret, draft: { metadata: keyOf('new') } },
        { verb: 'delete', resource: Secret, key: keyOf('old') },
      ]),
  ],
  [
    'an object that another client then deletes',
    (client) => patch(client).then(() => cluster.client.delete(Secret, keyOf('old'))),
  ],
])('the next reconcile waits for the event of %s, and occupies no worker', async (_what, act) => {
  await runStalled(act);
  expect(reconciles['writer']).toBe(1);
  expect(reconciles['other']).toBeGreaterThan(5);
  expect(runtime.idle).toBe(false);
  faulty.releaseStreams();
  await pass(100);
  expect(reconciles['writer']).toBeGreaterThan(1);
});

test.each<[string, Act]>([
  ['changes nothing', (client) => client.patch(Secret, keyOf('old'), label('a'))],
  ['is a dry run', (client) => client.delete(Secret, keyOf('old'), { dryRun: true })],
  ['fails', (client) => client.create(Secret, { metadata: keyOf('old') })],
])('a write that %s delays no reconcile', async (_what, act) => {
  await runStalled(act);
  expect(reconciles['writer']).toBeGreaterThan(5);
});

test("a reconcile waits for another controller's write to its object, or to a shared one", async () => {
  await runStalled(patch, { sharedObject: () => runtime.informer(Secret).cache.get(keyOf('old')) });
  expect(Math.max(...Object.values(reconciles))).toBe(1);
});

test('a write whose event never arrives, as after a restore, is given up and never cached', async () => {
  await runStalled(patch);
  await pass(maxCacheWaitMs);
  expect(reconciles['writer']).toBeGreaterThan(5);
  expect(runtime.informer(Secret).cache.get(keyOf('old'))?.metadata.labels).toEqual({ value: 'a' });
});
