/** Metrics history: retention, restarts, several servers and authorization. */
import { afterAll, beforeAll, expect, it } from 'vitest';
import type { Measurements } from '../../../../api/kinds/history/measurements.ts';
import { readMeasured } from '../../../../api/server/journal/read-measurements.ts';
import { measurementPrefix } from '../../../../api/server/objects/keys.ts';
import { VirtualClock } from '../../../../lib/clock.ts';
import { eventually } from '../../../kit/eventually.ts';
import { measuredAgents } from '../../../kit/measured-agents.ts';
import { nodeUser, TestServer, taskDraft, tasks } from '../test-server.ts';

const startMs = Date.parse('2030-01-07T12:00:00Z');
const minuteMs = 60_000;
const clock = new VirtualClock(startMs);
const uids: string[] = [];
const nodeClient = measuredAgents(async () => uids);
let server: TestServer;
const others: TestServer[] = [];

async function startServer(options = {}): Promise<TestServer> {
  const starting = TestServer.start({ clock, nodeClient, ...options });
  await clock.advance(1);
  return starting;
}

beforeAll(async () => {
  server = await startServer();
  await server.post('/api/v1/nodes', { metadata: { name: 'n1' } }, { user: nodeUser('n1') });
  const status = {
    allocatable: { cpu: '4', memory: '4Gi', pods: '10' },
    conditions: [{ type: 'Ready', status: 'True' }],
    addresses: [{ type: 'InternalIP', address: '10.0.0.1' }],
    daemonEndpoints: { kubeletEndpoint: { Port: 10250 } },
  };
  await server.mergePatch('/api/v1/nodes/n1/status', { status });
  const resources = { requests: { cpu: '200m', memory: '64Mi' }, limits: { memory: '128Mi' } };
  const containers = [{ name: 'main', command: ['true'], resources }];
  for (const index of [0, 1]) {
    const spec = { containers, job: 'web', index, attempt: 0 };
    const { body } = await server.post(tasks, { ...taskDraft(`web-${index}-0`), spec });
    uids.push(body.metadata.uid);
    await server.post(`${tasks}/web-${index}-0/binding`, { target: { name: 'n1' } });
    await server.mergePatch(`${tasks}/web-${index}-0/status`, { status: { phase: 'Running' } });
  }
});
afterAll(async () => {
  for (const other of others) await other.server.close();
  await server.close();
});

async function measured(query: string, of = server): Promise<Measurements> {
  const { status, body } = await of.get(`/measurements?${query}`);
  expect(body.message).toBeUndefined();
  expect(status).toBe(200);
  return body;
}

/** Advances the clock to the next minute and waits for its sample. */
async function nextMinute(): Promise<void> {
  const minute = Math.floor(clock.now() / minuteMs) + 1;
  await clock.advance(minute * minuteMs - clock.now());
  await eventually('the minute is measured', async () => {
    await clock.advance(1_000);
    const { times } = await measured('of=task&from=0');
    return Math.floor((times.at(-1) ?? 0) / minuteMs) >= minute;
  });
}

it('records the usage, requests and limits of nodes, jobs and tasks', async () => {
  await nextMinute();
  const mebibytes = (count: number): number => count * 2 ** 20;
  const valuesOf = async (query: string) => {
    const { series } = await measured(query);
    return series.map(({ namespace = '', name, values }) => [
      `${namespace}/${name}`,
      Object.fromEntries(Object.entries(values).map(([measure, column]) => [measure, column.at(-1)])),
    ]);
  };
  const task = {
    cpu: 100,
    cpuRequests: 200,
    memoryRequests: mebibytes(64),
    memoryLimits: mebibytes(128),
    memory: Number(mebibytes(32).toPrecision(3)),
  };
  expect(await valuesOf('of=task&namespace=default&job=web')).toEqual([
    ['default/web-0-0', task],
    ['default/web-1-0', task],
  ]);
  expect(await valuesOf('of=job&namespace=default&name=web')).toEqual([
    [
      'default/web',
      {
        cpu: 200,
        cpuRequests: 400,
        memoryRequests: mebibytes(128),
        memoryLimits: mebibytes(256),
        memory: Number(mebibytes(64).toPrecision(3)),
        running: 2,
        ready: 2,
      },
    ],
  ]);
  expect(await valuesOf('of=node&name=n1')).toMatchObject([
    ['/n1', { cpu: 250, cpuRequests: 400, cpuCapacity: 4000, cpuRoom: 4000, running: 2 }],
  ]);
  expect(await valuesOf('of=cluster')).toMatchObject([
    [
      '/cluster',
      { cpu: 250, cpuRequests: 400, memoryCapacity: 4 * 2 ** 30, memoryRoom: 4 * 2 ** 30, running: 2 },
    ],
  ]);
  expect((await valuesOf('of=namespace')).map(([name]) => name)).toContain('/default');
});

it('continues after a restart, and only one of several servers takes samples', async () => {
  await server.server.close();
  const { store } = server;
  server = await startServer({ store });
  others.push(await startServer({ store }));
  const before = (await measured('of=cluster&from=0')).times.length;
  for (let minute = 0; minute < 3; minute++) await nextMinute();
  const { times } = await measured('of=cluster&from=0', others[0]);
  expect(times.length).toBe(before + 3);
  const minutes = times.map((time) => Math.floor(time / minuteMs));
  expect(new Set(minutes).size).toBe(minutes.length);
});

it('keeps ten-minute steps with their minimum and maximum after the per-minute samples expire', async () => {
  const firstMs = (await measured('of=job&from=0')).times[0]!;
  const kept = uids.splice(0, 1);
  await nextMinute();
  uids.push(...kept);
  await clock.advance(10 * minuteMs);
  await nextMinute();
  const { items } = await server.store.list(`${measurementPrefix}fine/`);
  const operations = items.map(({ key }) => ({ type: 'delete', key }) as const);
  await server.store.transact({ compares: [], operations });
  const { times, series } = await measured('of=job&from=0');
  expect(times[0]! - firstMs).toBeLessThan(10 * minuteMs);
  expect(series[0]?.values).toMatchObject({ cpuLeast: [100], cpuMost: [200] });
});

it('leaves out a step that began before the earliest time that a user may see', async () => {
  const [endMs = 0] = (await measured('of=job&from=0')).times;
  const read = (notBeforeMs: number) =>
    readMeasured(server.store, 'job', { fromMs: 0, toMs: endMs, notBeforeMs, isWanted: () => true });
  expect((await read(startMs)).times).toEqual([endMs]);
  expect(await read(startMs + 1000)).toEqual({ times: [], objects: new Map() });
});

it('aggregates samples to the requested step', async () => {
  const { times, series } = await measured('of=node&from=0&step=24h');
  expect(times.length).toBe(1);
  expect(series[0]?.values.cpuMost).toEqual([250]);
  expect((await measured(`of=node&from=0&to=${startMs - 1}`)).times).toEqual([]);
});

it('requires permission to read the measured objects', async () => {
  const user = { name: 'ann', groups: ['system:authenticated'] };
  const rbac = '/apis/rbac.authorization.k8s.io/v1/namespaces/default';
  const rules = [{ apiGroups: ['gantry.dev'], resources: ['jobs'], resourceNames: ['web'], verbs: ['get'] }];
  await server.post(`${rbac}/roles`, { metadata: { name: 'sees-web' }, rules });
  await server.post(`${rbac}/rolebindings`, {
    metadata: { name: 'sees-web' },
    subjects: [{ kind: 'User', name: 'ann' }],
    roleRef: { kind: 'Role', name: 'sees-web' },
  });
  const statusOf = async (query: string) => (await server.get(`/measurements?${query}`, { user })).status;
  await eventually(
    'ann may see the job',
    async () => (await statusOf('of=job&namespace=default&name=web')) === 200,
  );
  for (const other of [
    '',
    'of=node',
    'of=job',
    'of=job&namespace=default',
    'of=task&namespace=default&job=web',
  ])
    expect(await statusOf(other), other).toBe(403);
});

it.each([
  ['of=pods', 'of: Invalid value: "pods": must be one of cluster, node'],
  ['of=task&name=a', 'name: Invalid value: "a": requires the namespace parameter'],
  ['of=node&namespace=a', 'cannot be used when the query parameter "of" is "node"'],
  ['from=yesterday', 'from: Invalid value'],
  ['step=soon', 'step: Invalid value'],
])('refuses %s', async (query, message) => {
  const { status, body } = await server.get(`/measurements?${query}`);
  expect(status).toBe(400);
  expect(body.message).toContain(message);
});

it('stores all samples with an expiry, and is read-only', async () => {
  const { items } = await server.store.list(measurementPrefix);
  expect(items.length).toBeGreaterThan(0);
  expect(items.filter(({ leaseId }) => leaseId === 0)).toEqual([]);
  expect((await server.post('/measurements', {})).status).toBe(405);
});
