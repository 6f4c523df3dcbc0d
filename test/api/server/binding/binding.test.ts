// @module-tag ci
/**
 * Binding (guarantee R6): at every revision, the requests of a node's bound tasks fit within its capacity.
 */
import { afterAll, beforeAll, describe, expect, it } from 'vitest';
import { ApiError } from '../../../../api/meta/api-error.ts';
import { registryPrefix } from '../../../../api/server/objects/keys.ts';
import { readAllocation, sumOf } from '../../../../api/server/writes/allocation.ts';
import { openMemoryStore } from '../../../../api/store/memory-store.ts';
import type { Store } from '../../../../api/store/store.ts';
import { onClock } from '../../../../cluster/testing/test-cluster.ts';
import { VirtualClock } from '../../../../lib/clock.ts';
import { stores } from '../../../kit/stores.ts';
import { addNode, nodeUser, TestServer, taskDraft, tasks } from '../test-server.ts';

const plans = '/apis/gantry.dev/v1/plans';

function bindingOf(name: string, node: string, uid?: string): object {
  return {
    apiVersion: 'gantry.dev/v1',
    kind: 'Binding',
    metadata: { name, ...(uid ? { uid } : {}) },
    target: { kind: 'Node', name: node },
  };
}

const bind = (server: TestServer, name: string, node: string, uid?: string) =>
  server.post(`${tasks}/${name}/binding`, bindingOf(name, node, uid));

async function allocationOf(server: TestServer, node: string): Promise<ReturnType<typeof readAllocation>> {
  const { kv } = await server.store.get(`/registry/allocations/${node}`);
  return readAllocation(kv);
}

describe('binding a task', () => {
  let server: TestServer;
  beforeAll(async () => {
    server = await TestServer.start();
    await addNode(server, 'n1', { cpu: '1', memory: '1Gi', pods: '3' });
  });
  afterAll(() => server.close());

  it('sets the node and the Scheduled condition, clears status.pending and allocates the resources', async () => {
    const { body: task } = await server.post(
      tasks,
      taskDraft('first', { cpu: '300m', memory: '64Mi' }, 8080),
    );
    await server.mergePatch(`${tasks}/first/status`, {
      status: { pending: { reason: 'NoNodes', message: 'x', since: '2026-01-01T00:00:00Z' } },
    });
    const { status, body } = await bind(server, 'first', 'n1', task.metadata.uid);
    expect({ status, outcome: body.status }).toEqual({ status: 201, outcome: 'Success' });
    const { body: bound } = await server.get(`${tasks}/first`);
    expect(bound.spec.nodeName).toBe('n1');
    expect(bound.status.pending).toBeUndefined();
    expect(bound.status.conditions).toMatchObject([{ type: 'Scheduled', status: 'True' }]);
    expect((await allocationOf(server, 'n1')).tasks).toEqual({
      'default/first': {
        requests: { cpu: 300, memory: 64 * 1024 ** 2, pods: 1 },
        ports: ['TCP/8080'],
      },
    });
  });

  it('also works through the bindings collection, which Python schedulers use', async () => {
    const { body: pod } = await server.post('/api/v1/namespaces/default/pods', {
      metadata: { name: 'py' },
      spec: { containers: [{ name: 'main', image: 'busybox' }] },
    });
    expect(pod.spec.nodeName).toBeUndefined();
    const bindings = '/api/v1/namespaces/default/bindings';
    expect((await server.post(bindings, bindingOf('py', 'n1'))).status).toBe(201);
    expect((await server.get(`${tasks}/py`)).body.spec.nodeName).toBe('n1');
    expect((await server.post(bindings, { target: { name: 'n1' } })).status).toBe(400);
    expect((await server.get(bindings)).status).toBe(405);
    await server.delete(`${tasks}/py`, { gracePeriodSeconds: 0 }, { user: nodeUser('n1') });
  });

  it('is rejected with the requested and free amounts if the task does not fit', async () => {
    await server.post(tasks, taskDraft('big', { cpu: '800m' }));
    const { status, body } = await bind(server, 'big', 'n1');
    expect({ status, reason: body.reason }).toEqual({ status: 409, reason: 'Conflict' });
    expect(body.message).toContain('it needs cpu 800m, but only 700m of the total 1 is free');
  });

  it.each([
    [
      'to a port that is taken',
      () => server.post(tasks, taskDraft('port', {}, 8080)).then(() => bind(server, 'port', 'n1')),
      409,
      'port TCP/8080 is taken by task default/first',
    ],
    [
      'of a resource the node does not have',
      () =>
        server
          .post(tasks, taskDraft('gpu', { 'example.com/gpu': '1' }))
          .then(() => bind(server, 'gpu', 'n1')),
      409,
      'it needs example.com/gpu 1',
    ],
    ['of a task that is bound', () => bind(server, 'first', 'n1'), 409, 'already bound to node n1'],
    [
      'of a task that is another by now',
      () => server.post(tasks, taskDraft('other')).then(() => bind(server, 'other', 'n1', 'old-uid')),
      409,
      'UID in precondition',
    ],
    [
      'of a task that does not exist',
      () => bind(server, 'none', 'n1'),
      404,
      'tasks.gantry.dev "none" not found',
    ],
    ['to a node that does not exist', () => bind(server, 'other', 'n9'), 404, 'nodes "n9" not found'],
    [
      'without a target',
      () => server.post(`${tasks}/other/binding`, { metadata: { name: 'other' } }),
      400,
      'target.name',
    ],
  ] as const)('%s is refused', async (_case, act, code, message) => {
    const { status, body } = await act();
    expect(status).toBe(code);
    expect(body.message).toContain(message);
  });

  it('allows several tasks the same host port on different host IPs', async () => {
    await addNode(server, 'n-ports', { cpu: '1', memory: '1Gi', pods: '9' });
    const bound = async (name: string, hostIP: string) => {
      const ports = [{ containerPort: 80, hostPort: 8080, hostIP }];
      const containers = [{ name: 'main', command: ['true'], ports }];
      await server.post(tasks, { ...taskDraft(name), spec: { containers } });
      return (await bind(server, name, 'n-ports')).status;
    };
    expect(await bound('on-7', '10.0.0.7')).toBe(201);
    expect(await bound('on-8', '10.0.0.8')).toBe(201);
    expect(await bound('on-8-too', '10.0.0.8')).toBe(409);
    expect(await bound('on-all', '0.0.0.0')).toBe(409);
  });

  it('in bulk succeeds or fails item by item', async () => {
    for (const name of ['bulk-a', 'bulk-b', 'bulk-c'])
      await server.post(tasks, taskDraft(name, { cpu: '300m' }));
    const items = ['bulk-a', 'missing', 'bulk-b', 'bulk-c'].map((name) => ({
      namespace: 'default',
      name,
      node: 'n1',
    }));
    const { status, body } = await server.post(plans, { binds: items });
    expect(status).toBe(200);
    expect(body.binds.map((item: { status?: { reason: string } }) => item.status?.reason)).toEqual([
      undefined,
      'NotFound',
      undefined,
      'Conflict',
    ]);
  });

  it('releases its resources in the revision in which the task finishes', async () => {
    await server.mergePatch(
      `${tasks}/bulk-a/status`,
      { status: { phase: 'Running' } },
      { user: nodeUser('n1') },
    );
    expect(Object.keys((await allocationOf(server, 'n1')).tasks)).toContain('default/bulk-a');
    const { body } = await server.mergePatch(
      `${tasks}/bulk-a/status`,
      { status: { phase: 'Succeeded' } },
      { user: nodeUser('n1') },
    );
    const { kv } = await server.store.get('/registry/allocations/n1');
    expect(Object.keys(readAllocation(kv).tasks)).not.toContain('default/bulk-a');
    expect(String(kv?.modRevision)).toBe(body.metadata.resourceVersion);
  });

  it('holds the resources of a terminating task until the agent confirms the deletion', async () => {
    const { body } = await server.delete(`${tasks}/bulk-b`);
    expect(body.metadata).toMatchObject({ name: 'bulk-b', deletionGracePeriodSeconds: 30 });
    expect(Object.keys((await allocationOf(server, 'n1')).tasks)).toContain('default/bulk-b');
    const gone = await server.delete(
      `${tasks}/bulk-b`,
      { gracePeriodSeconds: 0, preconditions: { uid: body.metadata.uid } },
      { user: nodeUser('n1') },
    );
    expect(gone.body.status).toBe('Success');
    expect(Object.keys((await allocationOf(server, 'n1')).tasks)).not.toContain('default/bulk-b');
  });

  it('releases the resources of many tasks that finish concurrently', async () => {
    await addNode(server, 'n2', { cpu: '10', pods: '100' });
    const names = Array.from({ length: 40 }, (_, n) => `many-${n}`);
    for (const name of names) await server.post(tasks, taskDraft(name));
    const items = names.map((name) => ({ namespace: 'default', name, node: 'n2' }));
    await server.post(plans, { binds: items });
    const ended = await Promise.all(
      names.map((name) => server.mergePatch(`${tasks}/${name}/status`, { status: { phase: 'Succeeded' } })),
    );
    expect(new Set(ended.map(({ status }) => status))).toEqual(new Set([200]));
    expect((await allocationOf(server, 'n2')).tasks).toEqual({});
  });

  it('does not delay the deletion of a task that is unbound or finished', async () => {
    expect((await server.delete(`${tasks}/big`)).body.status).toBe('Success');
    expect((await server.delete(`${tasks}/bulk-a`)).body.status).toBe('Success');
  });
});

describe('racing schedulers', () => {
  it.each(stores)(
    'on several servers over %s never over-commit a node at any revision',
    async (_name, open) => {
      const { store, stop } = await open();
      const servers = await Promise.all([1, 2, 3].map(() => TestServer.start({ store, batchWrites: true })));
      const first = servers[0]!;
      const [nodeNames, taskCount] = [['a', 'b', 'c'], 60];
      for (const name of nodeNames) await addNode(first, name, { cpu: '1', pods: '10' });
      const { revision: start } = await store.get(registryPrefix);
      await Promise.all(
        Array.from({ length: taskCount }, (_, n) =>
          first.post(
            tasks,
            taskDraft(`t${n}`, { cpu: `${(n % 3) * 50 + 50}m` }, n % 7 === 0 ? 8000 : undefined),
          ),
        ),
      );
      const results = await Promise.all(
        servers.flatMap((server, s) =>
          Array.from({ length: taskCount }, async (_, n) => {
            if (n % 2 === 0) return bind(server, `t${n}`, nodeNames[(n + s) % 3]!);
            const items = [0, 1].map((k) => ({
              namespace: 'default',
              name: `t${(n + k) % taskCount}`,
              node: nodeNames[(n + s) % 3],
            }));
            return server.post(plans, { binds: items });
          }),
        ),
      );
      await Promise.all(
        Array.from({ length: 10 }, (_, n) =>
          first.mergePatch(`${tasks}/t${n}/status`, { status: { phase: 'Failed' } }),
        ),
      );
      // A single bind reports success with 201, and a plan with an item that has no error status.
      const isBound = ({ status, body }: (typeof results)[number]) =>
        status === 201 || body.binds?.some((bind: { status?: object }) => bind.status === undefined);
      expect(results.some(isBound)).toBe(true);
      expect(new Set(results.map(({ status }) => status))).not.toContain(500);
      const history = await foldHistory(store, start);
      expect(history.revisions).toBeGreaterThan(10);
      expect(history.broken).toEqual([]);
      for (const server of servers) await server.server.close();
      await store.close();
      await stop();
    },
  );
});

/**
 * Replays every revision and checks that each node's bound tasks match its allocation record and fit on the
 * node.
 */
async function foldHistory(store: Store, start: number): Promise<{ revisions: number; broken: string[] }> {
  const { revision: end } = await store.get(registryPrefix);
  const broken: string[] = [];
  for (let revision = start; revision <= end; revision++) {
    const bound = new Map<string, string[]>();
    for (const { value } of (await store.list('/registry/gantry.dev/tasks/', { revision })).items) {
      const { metadata, spec, status } = JSON.parse(value.toString());
      if (spec.nodeName === undefined || ['Succeeded', 'Failed'].includes(status.phase)) continue;
      bound.set(spec.nodeName, [
        ...(bound.get(spec.nodeName) ?? []),
        `${metadata.namespace}/${metadata.name}`,
      ]);
    }
    for (const { value, key } of (await store.list('/registry/core/nodes/', { revision })).items) {
      const node = JSON.parse(value.toString()).metadata.name;
      const { kv } = await store.get(`/registry/allocations/${node}`, { revision });
      const allocation = readAllocation(kv);
      const used = sumOf(allocation);
      const held = Object.keys(allocation.tasks).sort().join();
      const wanted = (bound.get(node) ?? []).sort().join();
      if (held !== wanted) broken.push(`${revision}: ${key} holds ${held}, bound are ${wanted}`);
      if ((used['cpu'] ?? 0) > 1000 || (used['pods'] ?? 0) > 10)
        broken.push(`${revision}: ${key} is over-committed`);
      const ports = Object.values(allocation.tasks).flatMap((task) => task.ports);
      if (new Set(ports).size !== ports.length) broken.push(`${revision}: ${key} gave a port twice`);
    }
  }
  return { revisions: end - start, broken };
}

describe('binding a task that shares GPUs', () => {
  let server: TestServer;
  beforeAll(async () => {
    server = await TestServer.start();
    await addNode(server, 'g1', { cpu: '8', pods: '20' });
    const devices = [{ name: 'gpu0' }, { name: 'gpu1' }];
    await server.mergePatch('/api/v1/nodes/g1/status', { status: { devices } });
  });
  afterAll(() => server.close());

  const share = async (name: string, milli: number) => {
    await server.post(tasks, taskDraft(name, { 'gantry.dev/gpu-milli': `${milli}` }));
    return bind(server, name, 'g1');
  };

  it('records the device on the task and in the allocation, and never overcommits a device', async () => {
    expect((await share('a', 600)).status).toBe(201);
    expect((await share('b', 600)).status).toBe(201);
    const refused = await share('c', 600);
    expect(refused.status).toBe(409);
    expect(refused.body.message).toContain('no GPU has enough free capacity');
    expect((await share('d', 400)).status).toBe(201);
    const devices = async (name: string) => (await server.get(`${tasks}/${name}`)).body.spec.devices;
    expect([await devices('a'), await devices('b'), await devices('d')]).toEqual([
      { gpu0: 600 },
      { gpu1: 600 },
      { gpu0: 400 },
    ]);
    const record = await allocationOf(server, 'g1');
    expect(record.tasks['default/d']?.devices).toEqual({ gpu0: 400 });
    await server.delete(`${tasks}/a?gracePeriodSeconds=0`, undefined, { user: nodeUser('g1') });
    expect((await share('whole', 1000)).status).toBe(409);
  });

  it('is rejected if the task sets spec.devices itself', async () => {
    const draft = structuredClone(taskDraft('chooser', { 'gantry.dev/gpu-milli': '100' }));
    Object.assign((draft as { spec: object }).spec, { devices: { gpu0: 100 } });
    const { status } = await server.post(tasks, draft);
    expect(status).toBe(422);
  });

  it('is rejected for one and a half devices', async () => {
    const { status, body } = await server.post(tasks, taskDraft('odd', { 'gantry.dev/gpu-milli': '1500' }));
    expect(status).toBe(422);
    expect(body.message).toContain('must be a multiple');
  });
});

it('queued binds on one node and writes to one object fail within seconds while the store is unresponsive', async () => {
  const clock = new VirtualClock();
  const memory = openMemoryStore({ clock });
  const silent = () =>
    new Promise((_resolve, reject) => {
      clock.after(2000, () => reject(new ApiError('Timeout', 'no answer')));
    });
  let isSilent = false;
  const ofStore = (name: string | symbol) =>
    isSilent && name === 'transact' ? silent : Reflect.get(memory, name, memory).bind(memory);
  const store = new Proxy(memory, { get: (_store, name) => ofStore(name) });
  const server = new TestServer({ clock, store });
  await onClock(clock, server.server.start());
  await addNode(server, 'n1', { cpu: '10', memory: '10Gi', pods: '100' });
  const names = Array.from({ length: 20 }, (_, at) => `t${at}`);
  for (const name of names) await server.post(tasks, taskDraft(name));
  isSilent = true;
  const startMs = clock.monotonicMs();
  const binds = names.map((name) => bind(server, name, 'n1'));
  const patches = names.map((label) =>
    server.mergePatch('/api/v1/nodes/n1', { metadata: { labels: { [label]: '' } } }),
  );
  const answers = await onClock(clock, Promise.all([...binds, ...patches]));
  expect(clock.monotonicMs() - startMs).toBeLessThan(5000);
  expect(answers.filter(({ status }) => status === 503)).toHaveLength(38);
  isSilent = false;
  expect((await bind(server, 't0', 'n1')).status).toBe(201);
  await onClock(clock, server.close());
});
