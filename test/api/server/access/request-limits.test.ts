/** One tenant's requests never keep out other tenants, administrators or system components. */
import { afterAll, afterEach, beforeAll, expect, it } from 'vitest';
import type { ApiRequest, ApiResponse } from '../../../../api/server/http/request.ts';
import { componentNames, serviceAccountUser, type User } from '../../../../api/server/user.ts';
import { VirtualClock } from '../../../../lib/clock.ts';
import { admin, configMapDraft, configMaps, nodeUser, TestServer } from '../test-server.ts';

const reviews = '/apis/authentication.k8s.io/v1/selfsubjectreviews';
const person = (name: string): User => ({ name, groups: ['system:authenticated'] });
const clock = new VirtualClock();
let server: TestServer;
let clients = new AbortController();

beforeAll(async () => {
  const starting = TestServer.start({
    clock,
    capacities: { reads: 8, writes: 200, longRunning: 20, streams: 12 },
  });
  await clock.advance(1);
  server = await starting;
  for (const [role, subject] of [
    ['view', { kind: 'Group', name: 'system:authenticated' }],
    ['cluster-admin', { kind: 'User', name: 'operator' }],
  ] as const)
    await server.post('/apis/rbac.authorization.k8s.io/v1/clusterrolebindings', {
      metadata: { name: `test-${role}` },
      subjects: [subject],
      roleRef: { kind: 'ClusterRole', name: role },
    });
  await server.post(configMaps, configMapDraft('large', { text: 'x'.repeat(300_000) }));
});
afterAll(() => server.close());
afterEach(async () => {
  clients.abort();
  clients = new AbortController();
  await new Promise(setImmediate);
});

/** Sends a request from a client that stays connected and reads nothing until `clients` aborts. */
function open(user: User, url: string, request: Partial<ApiRequest> = {}): Promise<ApiResponse> {
  const signal = AbortSignal.any([clients.signal]);
  return server.server.handle({
    method: 'GET',
    url,
    headers: {},
    body: Buffer.alloc(0),
    user,
    signal,
    ...request,
  });
}

/** Sends POSTs whose bodies never arrive, and returns how many of them the server waits for. */
async function stall(user: User, count: number, url = reviews): Promise<number> {
  const signal = AbortSignal.any([clients.signal]);
  const gone = new Promise<void>((resolve) => signal.addEventListener('abort', () => resolve()));
  let waiting = 0;
  const receiveBody = (): Promise<void> => {
    waiting++;
    return gone;
  };
  for (let sent = 0; sent < count; sent++) void open(user, url, { method: 'POST', receiveBody });
  await new Promise(setImmediate);
  return waiting;
}

async function accepted(
  user: User,
  count: number,
  url: string,
  request?: Partial<ApiRequest>,
): Promise<number> {
  let total = 0;
  for (let sent = 0; sent < count; sent++) if ((await open(user, url, request)).status === 200) total++;
  return total;
}

const write = async (user: User): Promise<number> => (await server.post(reviews, {}, { user })).status;
const watch = `${configMaps}?watch=true`;

it('all service accounts of a namespace have one share', async () => {
  const held: number[] = [];
  for (let index = 0; index < 8; index++)
    held.push(await stall(serviceAccountUser('team-a', `sa-${index}`), 100));
  expect(held).toEqual([100, 0, 0, 0, 0, 0, 0, 0]);
  expect(await write(serviceAccountUser('team-b', 'default'))).toBe(201);
  const { status, headers, body } = await server.post(
    reviews,
    {},
    { user: serviceAccountUser('team-a', 'new') },
  );
  expect([status, headers['retry-after']]).toEqual([429, '1']);
  expect(body.message).toContain('100 from service accounts of namespace "team-a"');
});

it('administrators and system components get through when tenants have used all their capacity', async () => {
  for (let index = 0; index < 40; index++) await stall(person(`user-${index}`), 100);
  expect(await write(person('late'))).toBe(429);
  const privileged = [
    admin,
    person('operator'),
    nodeUser('n1'),
    serviceAccountUser('kube-system', 'ingress'),
  ];
  for (const user of [...privileged, person(componentNames.controllers), person(componentNames.scheduler)])
    expect([user.name, await write(user)]).toEqual([user.name, 201]);
});

it('busy controllers and the events of nodes keep out neither administrators nor heartbeats', async () => {
  const events = '/api/v1/namespaces/default/events';
  expect(await stall(person(componentNames.controllers), 500, events)).toBe(100);
  for (let index = 0; index < 300; index++) await stall(nodeUser(`n${index}`), 2, events);
  expect([await write(admin), await write(nodeUser('n1'))]).toEqual([201, 201]);
});

it('reconnecting nodes cannot keep a leader from renewing its lease', async () => {
  const leasesIn = (namespace: string) => `/apis/coordination.k8s.io/v1/namespaces/${namespace}/leases`;
  expect(await stall(nodeUser('n1'), 500, leasesIn('kube-node-lease'))).toBe(400);
  expect(await stall(person(componentNames.controllers), 1, leasesIn('kube-system'))).toBe(1);
});

it('a tenant that may write leases in kube-system cannot use up the capacity for heartbeats', async () => {
  const metadata = { name: 'elections' };
  const rbac = '/apis/rbac.authorization.k8s.io/v1/namespaces/kube-system';
  await server.post(`${rbac}/roles`, {
    metadata,
    rules: [{ verbs: ['create'], apiGroups: ['coordination.k8s.io'], resources: ['leases'] }],
  });
  const subjects = [{ kind: 'User', name: 'elector' }];
  await server.post(`${rbac}/rolebindings`, { metadata, subjects, roleRef: { kind: 'Role', ...metadata } });
  const leases = '/apis/coordination.k8s.io/v1/namespaces/kube-system/leases';
  expect(await stall(person('elector'), 500, leases)).toBe(100);
  expect(await write(nodeUser('n1'))).toBe(201);
});

it('a request that has timed out keeps its slot while the server still works on it, for a minute at most', async () => {
  expect(await stall(person('ann'), 100, `${reviews}?timeout=1s`)).toBe(100);
  await clock.advance(2_000);
  expect(await write(person('ann'))).toBe(429);
  await clock.advance(60_000);
  expect(await write(person('ann'))).toBe(201);
});

it('a tenant gets half of the watches, and gets them back when it disconnects', async () => {
  expect(await accepted(person('ann'), 30, watch)).toBe(10);
  expect(await accepted(person('bob'), 30, watch)).toBe(5);
  expect((await open(person('ann'), '/api/v1/namespaces/default/pods/a/log?follow=true')).status).toBe(429);
  for (const user of [admin, person('operator'), person(componentNames.controllers)])
    expect(await accepted(user, 30, watch)).toBe(30);
  clients.abort();
  clients = new AbortController();
  expect(await accepted(person('ann'), 30, watch)).toBe(10);
});

it('tenants together leave some of the upgraded connections to administrators', async () => {
  const held: number[] = [];
  for (const name of 'abcdefg') held.push(await accepted(person(name), 12, watch, { mayUpgrade: true }));
  expect(held).toEqual([4, 2, 2, 2, 0, 0, 0]);
});

it('failed long-running requests release their slots', async () => {
  for (let sent = 0; sent < 30; sent++)
    expect((await open(person('ann'), '/api/v1/namespaces/default/pods/none/log')).status).toBe(404);
});

it.each([configMaps, '/journal?namespace=default'])(
  'GET %s holds its slot until the client has read the response',
  async (url) => {
    const user = person('ann');
    for (let sent = 0; sent < 10; sent++) expect((await server.get(url, { user })).status).toBe(200);
    expect(await accepted(user, 10, url)).toBe(4);
  },
);
