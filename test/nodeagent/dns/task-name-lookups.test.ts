/** Tests the task names of Deployments, from a DNS query to the real API server, on a virtual clock. */
import { mkdirSync, rmSync } from 'node:fs';
import { decode, encode, type RecordType } from 'dns-packet';
import { afterEach, beforeEach, expect, test } from 'vitest';
import { replacementFirst, surgeAnnotation } from '../../../api/kinds/disruptions/surge-replacement.ts';
import { Job, Namespace, Task } from '../../../api/kinds/resources.ts';
import type { NameAnswers, NameKey } from '../../../api/kinds/services/task-names.ts';
import { ApiError } from '../../../api/meta/api-error.ts';
import { ownerReference } from '../../../api/meta/object-meta.ts';
import { desiredJobEndpointGroups } from '../../../controllers/networking/endpoints/desired-endpoints.ts';
import { sleep, VirtualClock } from '../../../lib/clock.ts';
import { silentLogger } from '../../../lib/logger.ts';
import { seededRandom } from '../../../lib/random.ts';
import { answerMessage } from '../../../nodeagent/dns/dns-message.ts';
import type { Forwarder } from '../../../nodeagent/dns/forwarder.ts';
import { NameCache } from '../../../nodeagent/dns/name-cache.ts';
import { TaskNameLookups } from '../../../nodeagent/dns/task-name-lookups.ts';
import type { ServiceNames } from '../../../nodeagent/dns/zone.ts';
import { TestServer } from '../../api/server/test-server.ts';
import { ControlPlane } from '../../controllers/control-plane.ts';
import { scratchPath } from '../../kit/scratch-path.ts';
import { namesOf, service, slice } from './names.ts';

const directory = scratchPath('gantry-task-names-');
const web = 'web.default.task.cluster.local';
const taskSpec = {
  hostNetwork: false,
  containers: [{ name: 'main', image: 'web', ports: [{ name: 'http', containerPort: 8080 }] }],
};
const ready = { type: 'Ready', status: 'True' };

let clock: VirtualClock;
let server: TestServer;
let plane: ControlPlane;
let job: Job;
let taskNames: TaskNameLookups;
let names: ServiceNames;
let requests: number;
let state: 'up' | 'down' | 'silent' | 'earlier';

async function startAgent(): Promise<void> {
  const raw = async (
    path: string,
    { signal, deadlineMs = 0 }: { signal?: AbortSignal; deadlineMs?: number } = {},
  ) => {
    requests++;
    if (state === 'silent') await sleep(clock, deadlineMs, signal);
    if (state === 'silent' || state === 'down') throw new ApiError('ServiceUnavailable', 'no response');
    return plane.clientOfNode('n2').raw(state === 'earlier' ? '/no-such-route' : path);
  };
  taskNames = new TaskNameLookups({ client: { raw }, directory, clock, logger: silentLogger });
  await taskNames.start();
}

async function addTask(name: string, status: object, namespace = 'default'): Promise<void> {
  const metadata = { namespace, name, ownerReferences: [ownerReference(job)] };
  const spec = { ...taskSpec, nodeName: 'n1', job: 'web', index: Number(name.split('-')[1]) };
  await plane.client.create(Task, { metadata, spec: spec as never });
  const body = { status: { phase: 'Running', conditions: [ready], ...status } };
  await plane.client.patch(Task, metadata, { type: 'merge', body }, { subresource: 'status' });
}

/** Returns the sorted records, or else the response code. REFUSED stands for a query that a node would forward. */
async function ask(type: RecordType, name: string, from = '10.0.9.1'): Promise<unknown> {
  const zone = { names, zones: ['cluster.local', 'dev'], hasVirtualIps: () => true, random: seededRandom(1) };
  const options = { zone, taskNames, from, forwarder: {} as Forwarder, isRecursive: false };
  const response = await answerMessage(options, encode({ questions: [{ type, name }] }), 'tcp');
  const { rcode, answers } = decode(response!) as unknown as {
    rcode: string;
    answers: { data: string | object }[];
  };
  return answers.length > 0
    ? answers.map(({ data }) => (typeof data === 'string' ? data : Object.values(data).join(' '))).sort()
    : rcode;
}

async function within<T>(limitMs: number, answer: Promise<T>): Promise<T> {
  await clock.advance(limitMs);
  return answer;
}

beforeEach(async () => {
  mkdirSync(directory);
  [clock, requests, state] = [new VirtualClock(), 0, 'up'];
  names = { ...namesOf([], {}), hasNames: () => false };
  server = await TestServer.start({ clock });
  plane = ControlPlane.around(server);
  await plane.addNode('n1');
  const spec = { type: 'Service', template: { spec: taskSpec }, update: { replicaSets: [], maxSurge: 1 } };
  job = await plane.client.create(Job, {
    metadata: { namespace: 'default', name: 'web' },
    spec: spec as never,
  });
  await addTask('web-0-0', { addresses: ['10.0.0.1'] });
  await startAgent();
});

afterEach(async () => {
  await taskNames.stop();
  await server.close();
  rmSync(directory, { recursive: true });
});

test('a lookup gives the same records as the slices of the job', async () => {
  await addTask('web-1-0', { addresses: ['10.0.0.2', 'fd00::2'] });
  await addTask('web-2-0', { addresses: ['10.0.0.3'], conditions: [] });
  await addTask('web-3-0', { addresses: ['10.0.0.4'], phase: 'Failed' });
  await addTask('web-4-0', { addresses: ['10.0.0.5'] });
  await addTask('web-4-1', { addresses: ['10.0.0.6'] });
  await addTask('web-5-0', { addresses: ['10.0.0.7'] });
  for (const name of ['web-4-0', 'web-5-0']) {
    const metadata = { name, annotations: { [surgeAnnotation]: replacementFirst } };
    await server.post(`/api/v1/namespaces/default/pods/${name}/eviction`, {
      apiVersion: 'policy/v1',
      kind: 'Eviction',
      metadata,
    });
  }
  await addTask('web-6-0', { addresses: ['10.0.0.8'] });
  await plane.client.delete(Task, { namespace: 'default', name: 'web-6-0' });
  const asked = [
    ...['', '_http._tcp.', '_http._tcp.1.', '10-0-0-2.'].map((prefix) => prefix + web),
    ...[0, 1, 2, 3, 4, 5, 6, 7].flatMap((at) => [`${at}.${web}`, `${at + 1}.0.0.10.in-addr.arpa`]),
    ...['0.WEB.default.task.dev', 'default.task.dev', 'other.task.dev', 'db.default.task.dev'],
    `2.${'0.'.repeat(29)}d.f.ip6.arpa`,
  ];
  const askAll = () =>
    Promise.all(
      asked.flatMap((name) => (['A', 'AAAA', 'SRV', 'PTR'] as const).map((type) => ask(type, name))),
    );
  const lookedUp = await askAll();
  expect(lookedUp[0]).toEqual(['10.0.0.1', '10.0.0.2', '10.0.0.6', '10.0.0.7']);
  expect(lookedUp.at(-1)).toEqual([`1.${web}`]);
  const groups = desiredJobEndpointGroups(await plane.tasks());
  names = namesOf([], {}, { web: groups.map((group) => ({ ...slice([]), ...group })) });
  state = 'earlier';
  await clock.advance(60_000);
  expect(taskNames.slicesFor('job/default/web')).toEqual([]);
  expect(await askAll()).toEqual(lookedUp);
});

test('tasks with only an IPv6 address have AAAA records', async () => {
  await plane.end('web-0-0');
  await addTask('web-0-1', { addresses: ['fd00::1'] });
  expect(await ask('AAAA', `0.${web}`)).toEqual(['fd00::1']);
});

test('an ExternalName Service can point to a task name', async () => {
  names = namesOf([service('alias', { type: 'ExternalName', externalName: web })], {});
  expect(await ask('A', 'alias.default.svc.dev')).toEqual(['10.0.0.1', web]);
});

test('other names cause no request', async () => {
  names = namesOf([], { db: [slice([{ addresses: ['10.0.0.9'] }])] }, { own: [slice([])] });
  for (const name of [
    'db.default.svc.dev',
    'x.svc.cluster.local',
    'example.test',
    'own.default.task.dev',
    '9.0.0.10.in-addr.arpa',
    '0.10.in-addr.arpa',
    'a&b.default.task.dev',
  ])
    await ask('A', name);
  await clock.advance(60_000);
  expect(requests).toBe(0);
});

test('repeated queries share a request, and follow changes within the TTL', async () => {
  for (let count = 0; count < 50; count++) await ask('A', web);
  expect(requests).toBe(1);
  await plane.end('web-0-0');
  await clock.advance(4000);
  expect(await ask('A', web)).toBe('NXDOMAIN');
  await addTask('web-0-1', { addresses: ['10.0.0.2'] });
  await clock.advance(2000);
  expect(await ask('A', web)).toEqual(['10.0.0.2']);
});

test.each(['down', 'silent'] as const)(
  'names in use resolve while the server is %s, also after a restart',
  async (outage) => {
    await ask('A', web);
    await ask('PTR', '1.0.0.10.in-addr.arpa');
    await addTask('web-1-0', { addresses: ['10.0.0.2'] });
    await clock.advance(31_000);
    state = outage;
    await clock.advance(5000);
    expect(await within(750, ask('A', web))).toEqual(['10.0.0.1', '10.0.0.2']);
    await taskNames.stop();
    await startAgent();
    await clock.advance(3_700_000);
    expect(await ask('A', `1.${web}`)).toEqual(['10.0.0.2']);
    expect(await ask('PTR', '1.0.0.10.in-addr.arpa')).toEqual([`0.${web}`]);
    expect(await ask('PTR', '7.0.0.10.in-addr.arpa')).toBe('REFUSED');
    expect(await within(2000, ask('A', 'db.default.task.dev'))).toBe('SERVFAIL');
    state = 'up';
    await clock.advance(10_000);
    expect(await ask('A', 'db.default.task.dev')).toBe('NXDOMAIN');
  },
);

test('a name that is unused for an hour causes no more requests', async () => {
  await ask('A', web);
  await clock.advance(3_700_000);
  requests = 0;
  await clock.advance(120_000);
  expect([requests, taskNames.slicesFor('job/default/web')]).toEqual([0, undefined]);
});

test('a client with very many queries causes two requests a second, and another client gets the next', async () => {
  const idleTimers = clock.pendingTimers;
  for (let round = 0; round < 100; round++) {
    for (let at = 0; at < 200; at++) void taskNames.lookUp(`job/default/j${round}-${at}`, '10.0.9.2');
    await clock.advance(100);
  }
  expect(requests).toBeLessThanOrEqual(20 + 2 * 10);
  expect(clock.pendingTimers - idleTimers).toBeLessThan(140);
  expect(await within(500, ask('A', web))).toEqual(['10.0.0.1']);
});

test('a client that fills the cache displaces only its own names', () => {
  const cache = new NameCache();
  const add = (key: NameKey, usedMs: number, slices = [slice([])]): void =>
    cache.set({ key, version: '1', slices, holder: 'busy', usedMs, confirmedMs: usedMs });
  add('job/default/web', 0);
  cache.use('job/default/web', 'quiet', 0);
  for (let at = 1; at < 1100; at++) add(`job/default/j${at}`, at);
  for (let at = 1; at < 5000; at++) add(`job/default/missing${at}`, at, []);
  expect(cache.existing()).toHaveLength(1024);
  expect(cache.get('job/default/web')).toBeDefined();
  expect([cache.get('job/default/j1'), cache.get('job/default/missing1')]).toEqual([undefined, undefined]);
});

test('the server sends only addresses, indexes and ports, and only if they have changed', async () => {
  const get = async (version = '') =>
    ((await plane.clientOfNode('n2').raw(`/task-names?key=job/default/web@${version}`)) as NameAnswers)
      .answers[0];
  const first = await get();
  expect(first?.slices?.flatMap(({ endpoints }) => endpoints)).toEqual([
    { addresses: ['10.0.0.1'], conditions: {}, hostname: '0' },
  ]);
  expect(await get(first?.version)).toEqual({ key: 'job/default/web', version: first?.version });
  for (const query of ['key=job/web', 'key=namespace/a&'.repeat(33)])
    expect((await server.get(`/task-names?${query}`)).status).toBe(400);
});

test('a user of another namespace can neither read the names nor add to them', async () => {
  await plane.client.create(Namespace, { metadata: { name: 'other' } });
  const apiGroup = 'rbac.authorization.k8s.io';
  const binding = await server.post(`/apis/${apiGroup}/v1/namespaces/other/rolebindings`, {
    apiVersion: `${apiGroup}/v1`,
    kind: 'RoleBinding',
    metadata: { name: 'ann' },
    roleRef: { apiGroup, kind: 'ClusterRole', name: 'admin' },
    subjects: [{ apiGroup, kind: 'User', name: 'ann' }],
  });
  const user = { name: 'ann', groups: ['system:authenticated'] };
  const read = await server.get('/task-names?key=job/default/web', { user });
  expect([binding.status, read.status]).toEqual([201, 403]);
  job = await plane.client.create(Job, { metadata: { namespace: 'other', name: 'web' }, spec: job.spec });
  await addTask('web-1-0', { addresses: ['10.0.0.2'] }, 'other');
  expect(await ask('A', web)).toEqual(['10.0.0.1']);
  expect(await ask('PTR', '2.0.0.10.in-addr.arpa')).toEqual(['1.web.other.task.cluster.local']);
});
