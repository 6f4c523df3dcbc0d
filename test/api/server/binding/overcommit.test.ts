/**
 * Overcommit (guarantee R6 for each priority band): tasks on reclaimed resources never use guaranteed
 * capacity.
 */
import { afterAll, beforeAll, describe, expect, it } from 'vitest';
import type { Node } from '../../../../api/kinds/nodes/node.ts';
import { schedulableCapacity } from '../../../../api/kinds/scheduling/reclaimed-resources.ts';
import { registryPrefix } from '../../../../api/server/objects/keys.ts';
import { readAllocation, sumOf } from '../../../../api/server/writes/allocation.ts';
import { openMemoryStore } from '../../../../api/store/memory-store.ts';
import type { Store } from '../../../../api/store/store.ts';
import { type Random, seededRandom } from '../../../../lib/random.ts';
import { addNode, nodeUser, type TestResponse, TestServer, taskDraft, tasks } from '../test-server.ts';

const plans = '/apis/gantry.dev/v1/plans';

async function addTask(server: TestServer, name: string, band: string, cpu: string): Promise<void> {
  const draft = structuredClone(taskDraft(name, { cpu })) as { spec: object };
  Object.assign(draft.spec, { priorityClassName: band, job: 'any', restartPolicy: 'Never' });
  const { status, body } = await server.post(tasks, draft);
  if (status !== 201) throw new Error(body.message);
}

const bind = (server: TestServer, name: string, node: string, lent?: unknown): Promise<TestResponse> =>
  server.post(plans, { binds: [{ namespace: 'default', name, node, lent }] });

const reclaimable = (server: TestServer, node: string, cpu: string): Promise<TestResponse> =>
  server.mergePatch(`/api/v1/nodes/${node}/status`, { status: { reclaimable: { cpu } } });

describe('a task on reclaimed resources', () => {
  let server: TestServer;
  beforeAll(async () => {
    server = await TestServer.start();
    await addNode(server, 'n1', { cpu: '4', memory: '1Gi', pods: '10' });
    await reclaimable(server, 'n1', '2');
    await addTask(server, 'service', 'production', '3');
    expect((await bind(server, 'service', 'n1')).body.binds).toEqual([{}]);
  });
  afterAll(() => server.close());

  it('cannot be a service that has not opted in', async () => {
    const draft = structuredClone(taskDraft('web', { cpu: '1' })) as { spec: object };
    Object.assign(draft.spec, { job: 'any', restartPolicy: 'Always' });
    await server.post(tasks, draft);
    const { body } = await bind(server, 'web', 'n1', true);
    expect(JSON.stringify(body.binds)).toContain('the task may not use reclaimed resources');
  });

  it('is marked with spec.lent and leaves the guaranteed capacity of its node free', async () => {
    await addTask(server, 'guest', 'best-effort', '1500m');
    expect((await bind(server, 'guest', 'n1')).body.binds[0].status.message).toContain(
      'it needs cpu 1500m, but only 1 of the total 4 is free',
    );
    expect((await bind(server, 'guest', 'n1', true)).body.binds).toEqual([{}]);
    expect((await server.get(`${tasks}/guest`)).body.spec).toMatchObject({ nodeName: 'n1', lent: true });
    await addTask(server, 'second-service', 'production', '1');
    expect((await bind(server, 'second-service', 'n1')).body.binds).toEqual([{}]);
  });

  it('is rejected with the free amount if other tasks already use them', async () => {
    await addTask(server, 'late', 'batch', '1');
    expect((await bind(server, 'late', 'n1', true)).body.binds[0].status.message).toContain(
      'it needs lent cpu 1, but only 500m of the total 2 is free',
    );
  });

  it('cannot be in the production band', async () => {
    await addTask(server, 'proud', 'production', '100m');
    expect((await bind(server, 'proud', 'n1', true)).body.binds[0].status.message).toContain(
      'the task may not use reclaimed resources',
    );
  });

  it('can be resized only up to the free reclaimed resources', async () => {
    const resize = async (cpu: string) => {
      const resources = { requests: { cpu } };
      const patch = { spec: { containers: [{ name: 'main', resources }] } };
      const { body } = await server.raw('PATCH', `${tasks}/guest/resize`, patch, {
        headers: { 'content-type': 'application/strategic-merge-patch+json' },
      });
      return body.status.conditions.at(-1);
    };
    expect(await resize('1900m')).toMatchObject({ type: 'PodResizeInProgress' });
    expect(await resize('3')).toMatchObject({ reason: 'Deferred' });
  });

  it('cannot be requested in the task spec, or with a non-boolean value', async () => {
    const draft = structuredClone(taskDraft('sly', { cpu: '1' })) as { spec: object };
    Object.assign(draft.spec, { lent: true });
    expect((await server.post(tasks, draft)).body.message).toContain('spec.lent');
    const { status, body } = await bind(server, 'late', 'n1', 'yes');
    expect({ status, message: body.message }).toEqual({
      status: 400,
      message:
        'lent: must be true or false; true means that the task borrows resources that other tasks have requested but are not using',
    });
  });
});

/**
 * Simulates one of several uncoordinated schedulers: randomly binds tasks, fails tasks and changes
 * reclaimable CPU.
 */
async function act(server: TestServer, random: Random, count: number): Promise<void> {
  const below = (limit: number): number => Math.floor(random.next() * limit);
  for (let step = 0; step < 60; step++) {
    const [name, node] = [`t${below(count)}`, `n${below(3)}`];
    const choice = below(10);
    if (choice === 0) await reclaimable(server, node, `${below(20) * 100}m`);
    else if (choice === 1)
      await server.mergePatch(
        `${tasks}/${name}/status`,
        { status: { phase: 'Failed' } },
        { user: nodeUser(node) },
      );
    else await bind(server, name, node, choice < 6);
  }
}

it.each([1, 2, 3])(
  'concurrent schedulers never allocate capacity twice while the reclaimable amount changes (%i)',
  async (seed) => {
    const store = openMemoryStore();
    const servers = await Promise.all([1, 2, 3].map(() => TestServer.start({ store })));
    const first = servers[0]!;
    for (const name of ['n0', 'n1', 'n2']) await addNode(first, name, { cpu: '2', pods: '20' });
    const bands = ['production', 'batch', 'best-effort'];
    const count = 60;
    for (let at = 0; at < count; at++)
      await addTask(first, `t${at}`, bands[at % 3]!, `${(at % 5) * 100 + 100}m`);
    const { revision: start } = await store.get(registryPrefix);
    await Promise.all(servers.map((server, at) => act(server, seededRandom(seed * 10 + at), count)));
    expect(await capacityViolations(store, start)).toEqual({ lent: true, broken: [] });
    for (const { server } of servers) await server.close();
    await store.close();
  },
);

/**
 * Checks every revision: guaranteed tasks must fit on the node, and new tasks on reclaimed resources must fit
 * within the amount that was reclaimable then.
 */
async function capacityViolations(store: Store, start: number): Promise<{ lent: boolean; broken: string[] }> {
  const { revision: end } = await store.get(registryPrefix);
  const broken: string[] = [];
  const before = new Map<string, number>();
  for (let revision = start; revision <= end; revision++) {
    for (const { value } of (await store.list('/registry/core/nodes/', { revision })).items) {
      const { metadata, status } = JSON.parse(value.toString()) as Node;
      const { kv } = await store.get(`/registry/allocations/${metadata.name}`, { revision });
      const [used, room] = [sumOf(readAllocation(kv)), schedulableCapacity(status)];
      const lent = used['lent cpu'] ?? 0;
      if ((used['cpu'] ?? 0) > room['cpu']!) broken.push(`${revision}: ${metadata.name} is over-committed`);
      if (lent > (before.get(metadata.name) ?? 0) && lent > (room['lent cpu'] ?? 0))
        broken.push(`${revision}: ${metadata.name} allocated more reclaimed CPU than it had`);
      before.set(metadata.name, lent);
    }
  }
  return { lent: [...before.values()].some((amount) => amount > 0), broken };
}
