// @module-tag ci
/** Voluntary evictions respect the disruption budgets of jobs, even across several API servers. */
import { afterAll, beforeAll, describe, expect, it } from 'vitest';
import { openMemoryStore } from '../../../../api/store/memory-store.ts';
import type { Store } from '../../../../api/store/store.ts';
import { sleep, systemClock } from '../../../../lib/clock.ts';
import { stores } from '../../../kit/stores.ts';
import { addNode, jobDraft, jobs, type TestResponse, TestServer, taskDraft, tasks } from '../test-server.ts';

async function serve(server: TestServer, name: string, job: string): Promise<void> {
  const draft = taskDraft(name) as { spec: object };
  await server.post(tasks, { ...draft, spec: { ...draft.spec, job } });
  await server.post('/apis/gantry.dev/v1/plans', { binds: [{ namespace: 'default', name, node: 'n1' }] });
  await server.mergePatch(`${tasks}/${name}/status`, { status: { phase: 'Running' } });
}

async function serveJob(server: TestServer, name: string, replicas: number): Promise<string[]> {
  await server.post(jobs, jobDraft(name, { type: 'Service', replicas, disruption: { maxUnavailable: 1 } }));
  const members = Array.from({ length: replicas }, (_, index) => `${name}-${index}-0`);
  for (const member of members) await serve(server, member, name);
  return members;
}

const evict = (server: TestServer, name: string): Promise<TestResponse> =>
  server.post(`${tasks}/${name}/eviction`, { apiVersion: 'policy/v1', kind: 'Eviction', metadata: { name } });

const statusesOf = (answers: readonly TestResponse[]): number[] => answers.map(({ status }) => status).sort();

describe('one server', () => {
  let server: TestServer;
  let members: string[];
  beforeAll(async () => {
    server = await TestServer.start();
    await addNode(server, 'n1', { cpu: '4', pods: '20' });
    members = await serveJob(server, 'web', 4);
  });
  afterAll(() => server.close());

  it('grants only as many concurrent evictions as the budget allows', async () => {
    const answers = await Promise.all(members.map((name) => evict(server, name)));
    expect(statusesOf(answers)).toEqual([201, 429, 429, 429]);
    const refused = answers.find(({ status }) => status === 429);
    expect(refused?.body).toMatchObject({
      reason: 'TooManyRequests',
      message: expect.stringContaining(
        'would violate the disruption budget of job web: 3 of 4 tasks are available',
      ),
      details: { causes: [{ reason: 'DisruptionBudget' }] },
    });
  });

  it('allows the next eviction once the evicted task is replaced', async () => {
    await serve(server, 'web-9-0', 'web');
    const answers = await Promise.all(members.map((name) => evict(server, name)));
    expect(answers.filter(({ status }) => status === 201).length).toBe(2);
  });

  it('always allows evicting a task that has no budget or is not serving', async () => {
    await server.post(tasks, taskDraft('alone'));
    expect((await evict(server, 'alone')).status).toBe(201);
    await server.post(tasks, { ...(taskDraft('web-7-0') as object) });
    expect((await evict(server, 'web-7-0')).status).toBe(201);
  });

  it('evicts nothing in a dry run', async () => {
    const [first = ''] = await serveJob(server, 'dry', 2);
    const url = `${tasks}/${first}/eviction`;
    const body = { metadata: { name: first }, deleteOptions: { dryRun: ['All'] } };
    expect((await server.post(url, body)).status).toBe(201);
    expect((await server.get(`${tasks}/${first}`)).body.metadata.deletionTimestamp).toBeUndefined();
  });
});

describe('a plan with evictions', () => {
  let server: TestServer;
  beforeAll(async () => {
    server = await TestServer.start();
    await addNode(server, 'n1', { cpu: '4', pods: '20' });
  });
  afterAll(() => server.close());

  async function preempt(victims: readonly string[], overridesBudget?: boolean): Promise<string | undefined> {
    const name = `preemptor-of-${victims.join('-')}`;
    await server.post(tasks, taskDraft(name));
    const evictions = victims.map((victim) => ({ namespace: 'default', name: victim, overridesBudget }));
    const binds = [{ namespace: 'default', name, node: 'n1', evictions }];
    const { body } = await server.post('/apis/gantry.dev/v1/plans', { binds });
    return body.binds[0].status?.reason;
  }

  it('evicts all victims if the budget allows it, and otherwise none', async () => {
    const [first = '', second = '', third = ''] = await serveJob(server, 'web', 4);
    expect(await preempt([first, second])).toBe('TooManyRequests');
    expect((await server.get(`${tasks}/${first}`)).body.metadata.deletionTimestamp).toBeUndefined();
    expect(await preempt([first])).toBeUndefined();
    expect(await preempt([third])).toBe('TooManyRequests');
  });

  it('ignores the budget with overridesBudget, but still counts against it', async () => {
    const [first = '', second = '', third = ''] = await serveJob(server, 'db', 3);
    expect(await preempt([first, second], true)).toBeUndefined();
    expect((await evict(server, third)).status).toBe(429);
  });
});

/** Wraps a store so that its watch events arrive late. */
function withDelayedWatches(store: Store): Store {
  const watch: Store['watch'] = (prefix, fromRevision, handler) =>
    store.watch(prefix, fromRevision, {
      ...handler,
      onEvents: (...heard) => void sleep(systemClock, 20).then(() => handler.onEvents(...heard)),
    });
  return new Proxy(store, {
    get: (target, name) => (name === 'watch' ? watch : Reflect.get(target, name).bind(target)),
  });
}

it("a plan respects a budget that its server's cache has not observed yet", async () => {
  const store = openMemoryStore();
  const [left, right] = [store, withDelayedWatches(store)].map((each) => new TestServer({ store: each })) as [
    TestServer,
    TestServer,
  ];
  for (const { server } of [left, right]) await server.start();
  await addNode(left, 'n1', { cpu: '4', pods: '20' });
  const [first = '', second = ''] = await serveJob(left, 'web', 2);
  expect((await evict(left, first)).status).toBe(201);
  const evictions = [{ namespace: 'default', name: second }];
  await right.post('/apis/gantry.dev/v1/plans', { mode: 'AllOrNothing', evictions });
  expect((await left.get(`${tasks}/${second}`)).body.metadata.deletionTimestamp).toBeUndefined();
  for (const { server } of [left, right]) await server.close();
  await store.close();
});

/**
 * Wraps a store so that eviction writes are delayed, which lets other servers decide on evictions meanwhile.
 */
function withDelayedEvictions(store: Store): Store {
  const transact: Store['transact'] = async (transaction) => {
    const isEviction = transaction.operations.some(({ key }) => key.startsWith('/registry/disruptions/'));
    if (isEviction) await sleep(systemClock, 5);
    return store.transact(transaction);
  };
  return new Proxy(store, {
    get: (target, name) => (name === 'transact' ? transact : Reflect.get(target, name).bind(target)),
  });
}

describe.each(stores)('two servers over one store (%s)', (_name, open) => {
  it('together never evict more than the budget allows', async () => {
    const { store, stop } = await open();
    const servers = [withDelayedEvictions(store), withDelayedEvictions(store)].map(
      (each) => new TestServer({ store: each }),
    );
    const [left, right] = servers as [TestServer, TestServer];
    for (const { server } of servers) await server.start();
    await addNode(left, 'n1', { cpu: '40', pods: '200' });
    for (let round = 0; round < 10; round++) {
      const members = await serveJob(left, `race-${round}`, 4);
      const drains = members.map((name, index) => evict(servers[index % 2]!, name));
      const plan = right.post('/apis/gantry.dev/v1/plans', {
        mode: 'AllOrNothing',
        evictions: [{ namespace: 'default', name: members[3] }],
      });
      const granted = (await Promise.all(drains)).filter(({ status }) => status === 201).length;
      await plan;
      const { body } = await left.get(`${tasks}?fieldSelector=spec.job=race-${round}`);
      const ending = body.items.filter((task: { metadata: object }) => 'deletionTimestamp' in task.metadata);
      expect(ending.length).toBe(1);
      expect(granted).toBeLessThanOrEqual(1);
    }
    for (const { server } of servers) await server.close();
    await store.close();
    await stop();
  });
});
