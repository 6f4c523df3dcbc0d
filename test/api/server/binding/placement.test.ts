// @module-tag ci
/**
 * Tasks that are created with `spec.nodeName`, in a single write, get the same guarantees as a separate
 * binding.
 */
import { afterAll, beforeAll, describe, expect, it } from 'vitest';
import { allocationKey } from '../../../../api/server/objects/keys.ts';
import { readAllocation, sumOf } from '../../../../api/server/writes/allocation.ts';
import { stores } from '../../../kit/stores.ts';
import { addNode, TestServer, taskDraft, tasks } from '../test-server.ts';

const role = '/apis/rbac.authorization.k8s.io/v1/clusterroles';
const roleBinding = '/apis/rbac.authorization.k8s.io/v1/namespaces/default/rolebindings';

function placed(name: string, nodeName: string, requests?: Record<string, string>, more: object = {}) {
  const { spec, ...rest } = taskDraft(name, requests) as { spec: object };
  return { ...rest, spec: { ...spec, nodeName, ...more } };
}

describe.each(stores)('a task created with spec.nodeName, on %s,', (_name, open) => {
  let server: TestServer;
  let stop: () => Promise<void>;
  const sum = async (node: string) => sumOf(readAllocation((await server.store.get(allocationKey(node))).kv));
  beforeAll(async () => {
    const opened = await open();
    server = await TestServer.start({ store: opened.store, batchWrites: true });
    stop = () => opened.stop();
    for (const name of ['n1', 'n2']) await addNode(server, name, { cpu: '1', memory: '1Gi', pods: '50' });
  });
  afterAll(async () => {
    await server.close();
    await stop();
  });

  it('is bound from its first revision, and releases its resources when it finishes', async () => {
    const { status, body } = await server.post(tasks, placed('first', 'n1', { cpu: '300m' }));
    expect(status).toBe(201);
    expect(body.spec.nodeName).toBe('n1');
    expect(body.status.conditions).toMatchObject([{ type: 'Scheduled', status: 'True' }]);
    expect(await sum('n1')).toEqual({ cpu: 300, pods: 1 });
    await server.mergePatch(`${tasks}/first/status`, { status: { phase: 'Running' } });
    await server.mergePatch(`${tasks}/first/status`, { status: { phase: 'Succeeded' } });
    expect(await sum('n1')).toEqual({});
  });

  it('is not created if it does not fit on the node', async () => {
    const { status, body } = await server.post(tasks, placed('big', 'n1', { cpu: '1100m' }));
    expect({ status, reason: body.reason }).toEqual({ status: 409, reason: 'Conflict' });
    expect(body.message).toContain(
      'does not fit on node n1: it needs cpu 1100m, but only 1 of the total 1 is free',
    );
    expect((await server.get(`${tasks}/big`)).status).toBe(404);
    expect((await server.post(tasks, placed('lost', 'n9'))).status).toBe(404);
  });

  it.each([
    ['scheduling gates', { schedulingGates: [{ name: 'example.com/wait' }] }],
    ['PersistentVolumeClaims', { volumes: [{ name: 'data', persistentVolumeClaim: { claimName: 'data' } }] }],
    [
      'dynamic host ports',
      { containers: [{ name: 'main', command: ['a'], ports: [{ containerPort: 80, hostPort: 0 }] }] },
    ],
  ])('must be bound separately if it has %s', async (words, spec) => {
    const { status, body } = await server.post(tasks, placed('later', 'n1', {}, spec));
    expect(status).toBe(409);
    expect(body.message).toContain(`${words}`);
    expect(body.message).toContain('create it without spec.nodeName, then bind it');
  });

  it('must be bound separately if it uses a reservation', async () => {
    const draft = placed('guest', 'n1');
    const metadata = { name: 'guest', labels: { 'gantry.dev/reservation': 'mine' } };
    const { status, body } = await server.post(tasks, { ...draft, metadata });
    expect(status).toBe(409);
    expect(body.message).toContain('the task uses a Reservation');
  });

  it('is placed atomically with the other tasks of its transaction', async () => {
    const create = (name: string, node: string, cpu: string) => ({
      method: 'POST',
      path: tasks,
      body: placed(name, node, { cpu }),
    });
    const transact = (...operations: object[]) =>
      server.post('/apis/gantry.dev/v1/transactions', { operations });
    const fits = [create('a', 'n2', '300m'), create('b', 'n2', '300m'), create('c', 'n1', '300m')];
    expect((await transact(...fits)).status).toBe(200);
    expect([await sum('n1'), await sum('n2')]).toEqual([
      { cpu: 300, pods: 1 },
      { cpu: 600, pods: 2 },
    ]);
    const tooMuch = await transact(create('d', 'n2', '300m'), create('e', 'n2', '300m'));
    expect(tooMuch.status).toBe(409);
    expect(await sum('n2')).toEqual({ cpu: 600, pods: 2 });
  });

  it('never exceeds the capacity of the node, even with concurrent creations', async () => {
    await addNode(server, 'busy', { cpu: '1', memory: '1Gi', pods: '50' });
    const answers = await Promise.all(
      Array.from({ length: 30 }, (_, at) => server.post(tasks, placed(`many-${at}`, 'busy', { cpu: '90m' }))),
    );
    expect(answers.filter(({ status }) => status === 201)).toHaveLength(11);
    expect(await sum('busy')).toEqual({ cpu: 990, pods: 11 });
  });
});

it('creating a task with spec.nodeName requires permission to bind tasks', async () => {
  const server = await TestServer.start();
  await addNode(server, 'n1', { cpu: '1', memory: '1Gi', pods: '50' });
  const user = { name: 'dev', groups: ['system:authenticated'] };
  const make = () => server.post(tasks, placed('mine', 'n1'), { user });
  const allow = async (name: string, resources: string[]) => {
    await server.post(role, {
      metadata: { name },
      rules: [{ apiGroups: ['gantry.dev'], resources, verbs: ['create'] }],
    });
    const roleRef = { apiGroup: 'rbac.authorization.k8s.io', kind: 'ClusterRole', name };
    await server.post(roleBinding, {
      metadata: { name },
      roleRef,
      subjects: [{ kind: 'User', name: 'dev' }],
    });
  };
  await allow('makes', ['tasks']);
  const { status, body } = await make();
  expect(status).toBe(422);
  expect(body.details.causes).toMatchObject([{ field: 'spec.nodeName' }]);
  await allow('binds', ['tasks/binding']);
  expect((await make()).status).toBe(201);
  await server.close();
});
