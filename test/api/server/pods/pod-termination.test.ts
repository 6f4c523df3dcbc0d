/** What a Pod shows when it is evicted, preempted or deleted, and that its task keeps Gantry's own values. */
import { afterAll, beforeAll, expect, test } from 'vitest';
import { conditionOf } from '../../../../api/meta/conditions.ts';
import { allocationKey } from '../../../../api/server/objects/keys.ts';
import { readAllocation } from '../../../../api/server/writes/allocation.ts';
import { addNode, TestServer, take, tasks } from '../test-server.ts';

const pods = '/api/v1/namespaces/default/pods';
const plans = '/apis/gantry.dev/v1/plans';
const agent = { user: { name: 'system:node:n1', groups: ['system:nodes', 'system:masters'] } };

let server: TestServer;
beforeAll(async () => {
  server = await TestServer.start();
  await addNode(server, 'n1', { cpu: '40', pods: '200' });
});
afterAll(() => server.close());

async function run(name: string, finalizers: string[] = []): Promise<void> {
  const spec = { containers: [{ name: 'main', image: 'busybox' }] };
  await server.post(pods, { metadata: { name, finalizers }, spec });
  await server.post(plans, { binds: [{ namespace: 'default', name, node: 'n1' }] });
  const containerStatuses = [{ name: 'main', ready: true, restartCount: 0, state: { running: {} } }];
  await report(name, {
    phase: 'Running',
    conditions: [{ type: 'Ready', status: 'True' }],
    containerStatuses,
  });
}

async function report(name: string, status: object): Promise<void> {
  const { status: code, body } = await server.mergePatch(`${tasks}/${name}/status`, { status }, agent);
  expect(code, body.message).toBe(200);
}

const statusOf = async (path: string, name: string) => (await server.get(`${path}/${name}`)).body.status;
const disruptionOf = async (path: string, name: string) =>
  conditionOf((await statusOf(path, name)).conditions, 'DisruptionTarget');

async function addCondition(name: string): Promise<void> {
  const conditions = [
    ...(await statusOf(pods, name)).conditions,
    { type: 'example.com/Seen', status: 'True' },
  ];
  const { status, body } = await server.mergePatch(`${pods}/${name}/status`, { status: { conditions } });
  expect(status, body.message).toBe(200);
  expect(conditionOf(body.status.conditions, 'example.com/Seen')).toBeDefined();
}

test('an evicted Pod is a disruption target, and a deleted one is not', async () => {
  for (const name of ['evicted', 'deleted']) await run(name);
  await server.post(`${pods}/evicted/eviction`, { metadata: { name: 'evicted' } });
  await server.delete(`${pods}/deleted`);
  const condition = await disruptionOf(pods, 'evicted');
  expect(condition).toMatchObject({ status: 'True', reason: 'EvictionByEvictionAPI' });
  expect(await disruptionOf(pods, 'deleted')).toBeUndefined();
  await addCondition('evicted');
  await server.delete(`${pods}/evicted?gracePeriodSeconds=5`);
  expect(await disruptionOf(pods, 'evicted')).toEqual(condition);
  expect(await disruptionOf(tasks, 'evicted')).toBeUndefined();
});

test("a preempted Pod has Kubernetes' reason, which a write does not store in its task", async () => {
  await run('victim');
  const eviction = { namespace: 'default', name: 'victim', reason: 'Preempted', message: 'for another' };
  await server.post(plans, { mode: 'AllOrNothing', binds: [], evictions: [eviction] });
  await addCondition('victim');
  expect((await disruptionOf(pods, 'victim'))?.reason).toBe('PreemptionByScheduler');
  expect((await disruptionOf(tasks, 'victim'))?.reason).toBe('Preempted');
  const { body } = await server.get(`${pods}/victim`, { headers: { 'user-agent': 'gantry' } });
  expect(conditionOf(body.status.conditions, 'DisruptionTarget')?.reason).toBe('Preempted');
});

test('a deleted Pod has a final phase and exit codes until its finalizer goes, which frees its resources', async () => {
  await run('held', ['example.com/hold']);
  const { body: deleted } = await server.delete(`${pods}/held`);
  const state = { terminated: { exitCode: 143, reason: 'Error' } };
  const time = '2030-01-01T00:00:00Z';
  await report('held', { finalState: { phase: 'Failed', time, containers: [{ name: 'main', state }] } });
  await server.delete(`${tasks}/held?gracePeriodSeconds=0`, undefined, agent);
  await addCondition('held');

  const shown = await statusOf(pods, 'held');
  expect(shown).toMatchObject({ phase: 'Failed', containerStatuses: [{ ready: false, state }] });
  expect(shown).not.toHaveProperty('finalState');
  const ready = { status: 'False', reason: 'PodFailed', lastTransitionTime: time };
  expect(conditionOf(shown.conditions, 'Ready')).toMatchObject(ready);
  expect((await server.get(`${pods}?fieldSelector=status.phase=Failed`)).body.items).toHaveLength(1);
  const stored = { phase: 'Running', containerStatuses: [{ state: { running: {} } }] };
  expect(await statusOf(tasks, 'held')).toMatchObject(stored);

  const allocated = async () =>
    Object.keys(readAllocation((await server.store.get(allocationKey('n1'))).kv).tasks);
  expect(await allocated()).toContain('default/held');
  await server.mergePatch(`${pods}/held`, { metadata: { finalizers: null } });
  expect(await allocated()).not.toContain('default/held');
  const events = await take(
    server.watch(`${pods}?watch=1&resourceVersion=${deleted.metadata.resourceVersion}`),
    4,
  );
  expect(events.map(({ type, object }) => `${type} ${object.status.phase}`).slice(-2)).toEqual([
    'MODIFIED Failed',
    'DELETED Failed',
  ]);
});
