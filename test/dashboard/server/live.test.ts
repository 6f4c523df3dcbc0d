// @module-tag ci
/** Tests the subscriptions at `/live` against an in-process API server. */

import { once } from 'node:events';
import { firstValueFrom } from 'rxjs';
import { afterEach, beforeEach, expect, test, vi } from 'vitest';
import {
  ClusterRole,
  ConfigMap,
  CustomResourceDefinition,
  Job,
  Lease,
  Namespace,
  RoleBinding,
  Task,
} from '../../../api/kinds/resources.ts';
import { unprocessedGraceMs } from '../../../api/meta/health.ts';
import { microTimestamp } from '../../../api/meta/object-meta.ts';
import type { Kind } from '../../../dashboard/protocol/kinds.ts';
import { maxSubscriptions } from '../../../dashboard/protocol/live.ts';
import type { AuthenticatedViewer } from '../../../dashboard/server/authenticator.ts';
import { KindCatalog } from '../../../dashboard/server/kind-catalog.ts';
import { Collections } from '../../../dashboard/server/live/collections.ts';
import { defaultLimits, type Limits } from '../../../dashboard/server/live/limits.ts';
import { recheckMs } from '../../../dashboard/server/live/list-permissions.ts';
import { Outbox } from '../../../dashboard/server/live/outbox.ts';
import { preload } from '../../../dashboard/server/live/preload.ts';
import { viewOf } from '../../../dashboard/server/live/views.ts';
import { listProblems } from '../../../operations/why/problems.ts';
import { eventuallyPasses } from '../../kit/eventually.ts';
import { ServedDashboard } from './served-dashboard.ts';

let served: ServedDashboard;
beforeEach(async () => {
  served = await ServedDashboard.start();
  for (const name of ['team-a', 'team-b'])
    await served.cluster.client.create(Namespace, { metadata: { name } });
});
afterEach(() => served.stop());

const rows = (...names: string[]) => ({ result: { rows: names.map((name) => ({ name })) } });
const forbidden = { error: { reason: 'Forbidden', isTransient: false } };
const jobsIn = (namespace?: string) => ({ view: 'list', types: ['jobs'], namespace });
const createJob = (namespace: string, name: string): Promise<Job> =>
  served.cluster.client.create(Job, {
    metadata: { namespace, name },
    spec: { template: { spec: { containers: [{ name: 'main', image: 'a' }] } } },
  });

test('a list is searched, sorted and paged by the server, and follows changes', async () => {
  const { client } = served.cluster;
  const query = { view: 'list', types: ['configmaps'], namespace: 'default', search: 'Map app=x' };
  const [all, secondPage, largest] = await Promise.all(
    [{}, { limit: 2, offset: 2 }, { sort: 'Data', descending: true, limit: 1 }].map((more) =>
      served.subscribe({ ...query, ...more }),
    ),
  );
  await all!.becomes(rows());
  for (const name of ['map-10', 'map-2', 'map-1', 'other'])
    await client.create(ConfigMap, {
      metadata: { namespace: 'default', name, labels: { app: 'x' } },
      data: name === 'map-2' ? { a: '' } : {},
    });
  await all!.becomes(rows('map-1', 'map-2', 'map-10'));
  await largest!.becomes({ result: { columns: ['Data'], total: 3, rows: [{ name: 'map-2', cells: [1] }] } });
  await secondPage!.becomes(rows('map-10'));
  await client.delete(ConfigMap, { namespace: 'default', name: 'map-10' });
  await secondPage!.becomes(rows('map-1', 'map-2'));
});

test('every kind from discovery can be listed, and its objects watched by name', async () => {
  const kinds = await served.request<Kind[]>('/kinds');
  expect(kinds.map(({ type }) => type)).toEqual(expect.arrayContaining(['jobs', 'jobs.batch', 'pods']));
  for (const { type } of kinds) {
    const queries = [
      { view: 'list', types: [type] },
      { view: 'object', type, namespace: 'default', name: 'a:b,c=d' },
    ];
    await Promise.all(
      queries.map(async (query) => {
        const { socket, messages, becomes } = await served.subscribe(query);
        await becomes({ id: 1 });
        expect
          .soft(
            messages.flatMap(({ error }) => error ?? []),
            type,
          )
          .toEqual([]);
        socket.close();
      }),
    );
  }
});

test('a user of another namespace receives nothing, even from a watch that is already open', async () => {
  await served.grant('ben', 'view', 'team-b');
  await createJob('team-a', 'private');
  for (const namespace of ['team-a', undefined]) {
    await (await served.subscribe(jobsIn(namespace))).becomes(rows('private'));
    for (const view of ['list', 'object', 'objects', 'nodes', 'problems']) {
      const { becomes, messages } = await served.subscribe(
        { ...jobsIn(namespace), view, type: 'jobs', name: 'private' },
        'ben',
      );
      await becomes(forbidden);
      expect(messages).toHaveLength(1);
    }
  }
  await (await served.subscribe({ view: 'problems', namespace: 'team-b' }, 'ben')).becomes({
    result: { problems: [] },
  });
});

test('a page of one namespace uses the watch of all namespaces, and shows only its own objects', async () => {
  await restartWith({ watches: { ...defaultLimits.watches, login: 1 } });
  await createJob('kube-system', 'other');
  await (await served.subscribe(jobsIn())).becomes(rows('other'));
  const pages = [
    await served.subscribe(jobsIn('default')),
    await served.subscribe(jobsIn('default'), 'anna'),
  ];
  for (const page of pages) await page.becomes(rows());
  await createJob('default', 'own');
  for (const page of pages) await page.becomes(rows('own'));
});

test('a label selector uses the watch of all namespaces, and follows changes of labels', async () => {
  await restartWith({ watches: { ...defaultLimits.watches, login: 1 } });
  const label = ({ metadata }: Job, app: string): Promise<unknown> =>
    served.cluster.client.patch(Job, metadata, { type: 'merge', body: { metadata: { labels: { app } } } });
  const first = await createJob('default', 'first');
  const second = await createJob('default', 'second');
  for (const job of [first, await createJob('kube-system', 'other')]) await label(job, 'shop');
  await (await served.subscribe(jobsIn())).becomes(rows('first', 'other', 'second'));
  const query = { ...jobsIn('default'), labelSelector: 'app=shop' };
  const selected = await served.subscribe(query);
  await selected.becomes(rows('first'));
  await label(first, 'blog');
  await label(second, 'shop');
  await selected.becomes(rows('second'));
  await (await served.subscribe(query, 'ben')).becomes(forbidden);
  await (await served.subscribe({ ...query, labelSelector: 'app in (' })).becomes({
    error: { reason: 'BadRequest' },
  });
});

test("a task's health changes with time alone", async () => {
  await served.cluster.client.create(Task, {
    metadata: { namespace: 'default', name: 'waiting' },
    spec: { schedulerName: 'absent', containers: [{ name: 'main', image: 'a' }] },
  });
  const tasks = await served.subscribe({ view: 'list', types: ['tasks'] });
  await tasks.becomes({ result: { states: { Progressing: 1 } } });
  await served.cluster.clock.advance(unprocessedGraceMs + 10_000);
  const later = await served.subscribe({ view: 'list', types: ['tasks'] });
  await later.becomes({ result: { states: { Unavailable: 1 } } });
});

test('after preloading, the overview lists nothing again', async () => {
  const { client, clock } = served.cluster;
  const viewer = {
    id: 'admin',
    client,
    kinds: new KindCatalog(client, clock),
  } as unknown as AuthenticatedViewer;
  const context = { viewer, clock, collections: new Collections(clock, defaultLimits) };
  const lists = vi.spyOn(client, 'stream');
  await preload(context, new AbortController().signal);
  expect(lists).toHaveBeenCalled();
  lists.mockClear();
  for (const namespace of [undefined, 'team-a'])
    await firstValueFrom(viewOf({ view: 'problems', namespace }, context));
  expect(lists).not.toHaveBeenCalled();
  context.collections.close();
});

test('the overview has the custom resources of gantry why, with short texts, for those who may list them', async () => {
  const { client, clock } = served.cluster;
  const overview = await served.subscribe({ view: 'problems' });
  await overview.becomes({ result: { problems: [] } });
  const schema = { openAPIV3Schema: { type: 'object', 'x-kubernetes-preserve-unknown-fields': true } };
  await client.create(CustomResourceDefinition, {
    metadata: { name: 'caches.example.com' },
    spec: {
      group: 'example.com',
      scope: 'Namespaced',
      names: { kind: 'Cache', plural: 'caches' },
      versions: [{ name: 'v1', served: true, storage: true, schema }],
    },
  });
  const long = 'x'.repeat(50_000);
  const status = { conditions: [{ type: 'Ready', status: 'False', reason: long, message: long }] };
  const body = { apiVersion: 'example.com/v1', kind: 'Cache', metadata: { name: 'pages' }, status };
  await eventuallyPasses(async () => {
    await client.raw('/apis/example.com/v1/namespaces/team-a/caches', { method: 'POST', body });
  });
  await clock.advance(10_000);
  const { object, cause } = (await listProblems({ client, clock })).problems[0]!;
  await overview.becomes({ result: { problems: [{ object, cause }], warnings: [] } });
  const list = await served.subscribe({ view: 'list', types: ['caches.example.com'] });
  await list.becomes(rows('pages'));
  for (const { messages } of [overview, list])
    expect(JSON.stringify(messages.at(-1)).length).toBeLessThan(10_000);
  await served.grant('anna', 'view', 'team-a');
  await (await served.subscribe({ view: 'problems', namespace: 'team-a' }, 'anna')).becomes({
    result: { problems: [], unreadable: expect.arrayContaining(['caches.example.com']) },
  });
});

test('logging out stops the watches of that user only, and another user takes over a shared one', async () => {
  const { cluster } = served;
  await served.grant('anna', 'view');
  const client = cluster.clientAs({ name: 'anna', groups: ['system:authenticated'] });
  const watches = vi.spyOn(client, 'watch');
  vi.spyOn(cluster, 'clientAs').mockReturnValueOnce(client);
  const anna = await served.subscribe({ ...jobsIn('default'), types: ['jobs', 'deployments.apps'] }, 'anna');
  await anna.becomes(rows());
  const admin = await served.subscribe(jobsIn('default'));
  await admin.becomes(rows());
  const open = (): number => watches.mock.calls.filter(([, options]) => !options?.signal?.aborted).length;
  await served.request('/logout', { user: 'ben', body: {} });
  await served.request('/logout', { user: 'anna', body: {}, from: 'http://other.test' });
  expect(open()).toBe(2);
  await served.request('/logout', { user: 'anna', body: {} });
  expect(open()).toBe(0);
  await createJob('default', 'later');
  await admin.becomes(rows('later'));
  expect([...anna.messages, ...admin.messages].filter(({ error }) => error)).toEqual([]);
});

test('a revoked permission ends the updates of that user only, and a new one resumes them', async () => {
  await served.grant('anna', 'view');
  const anna = await served.subscribe(jobsIn('default'), 'anna');
  await anna.becomes(rows());
  const admin = await served.subscribe(jobsIn('default'));
  await served.cluster.client.delete(RoleBinding, { namespace: 'default', name: 'anna' });
  await served.cluster.clock.advance(recheckMs);
  await anna.becomes(forbidden);
  await createJob('default', 'later');
  await admin.becomes(rows('later'));
  // The shared watch still has Anna's credentials. It ends after an hour at most, and must then be taken over.
  for (let seconds = 0; seconds < 3640; seconds += 40) await served.cluster.clock.advance(40_000);
  await createJob('default', 'latest');
  await admin.becomes(rows('later', 'latest'));
  expect(admin.messages.filter(({ error }) => error)).toEqual([]);
  expect(JSON.stringify(anna.messages)).not.toContain('later');
  await served.grant('anna', 'view');
  await served.cluster.clock.advance(recheckMs);
  await anna.becomes(rows('later', 'latest'));
});

test('a user who may list but not watch still sees changes, and which types are missing', async () => {
  await served.cluster.client.create(Namespace, { metadata: { name: 'team-c' } });
  await served.cluster.client.create(ClusterRole, {
    metadata: { name: 'lister' },
    rules: [{ apiGroups: ['gantry.dev'], resources: ['jobs'], verbs: ['list'] }],
  });
  await served.grant('cleo', 'lister', 'team-c');
  const cleo = await served.subscribe({ ...jobsIn('team-c'), types: ['jobs', 'deployments.apps'] }, 'cleo');
  await cleo.becomes({ result: { rows: [], unreadable: ['deployments.apps'] } });
  await createJob('team-c', 'new');
  await served.cluster.clock.advance(recheckMs);
  await cleo.becomes(rows('new'));
  expect(cleo.messages.filter(({ error }) => error)).toEqual([]);
});

test.each([
  [7, 'query: must be an object'],
  [{ view: 'constructor' }, 'view: must be'],
  [{ view: 'list', types: 'jobs' }, 'types: must be a list'],
  [{ ...jobsIn(), limit: 1e6 }, 'limit: must be at most'],
  [jobsIn('..'), 'may not be'],
  [{ view: 'list', types: ['jbos'] }, 'no resource type "jbos"'],
])('the invalid query %j gets an error', async (query, message) => {
  await (await served.subscribe(query)).becomes({ error: { message: expect.stringContaining(message) } });
});

test('other origins, and tabs with too many subscriptions, are refused', async () => {
  await expect(served.subscribe(jobsIn(), 'admin', 'http://other.test')).rejects.toThrow('403');
  const { socket } = await served.subscribe({});
  for (let id = 0; id <= maxSubscriptions; id++) socket.send(JSON.stringify({ id, query: {} }));
  expect(String((await once(socket, 'close'))[1])).toContain('at most 64 subscriptions');
});

const overLimit = (text: string) => ({
  error: { reason: 'TooManyRequests', message: expect.stringContaining(text) },
});
const maps = (labelSelector?: string) => ({
  view: 'objects',
  type: 'configmaps',
  namespace: 'default',
  labelSelector,
});
const total = (count: number) => ({ result: { total: count } });
const createLargeMap = (name: string): Promise<unknown> =>
  served.cluster.client.create(ConfigMap, {
    metadata: { namespace: 'default', name, labels: { large: 'yes' } },
    data: { text: 'x'.repeat(900_000) },
  });

async function restartWith(limits: Partial<Limits>): Promise<void> {
  await served.stop();
  served = await ServedDashboard.start(limits);
  await served.grant('anna', 'view');
}

test('watches are limited per login, per tenant and in total, and idle ones make room', async () => {
  await restartWith({ watches: { ...defaultLimits.watches, login: 1, user: 2, server: 3 } });
  const account = (name: string): string => `system:serviceaccount:default:${name}`;
  for (const name of ['a', 'b', 'c']) await served.grant(account(name), 'view');
  const first = await served.subscribe(maps(), account('a'));
  await first.becomes({ result: {} });
  await (await served.subscribe(maps('x'), account('a'))).becomes(overLimit('1 watches per login'));
  await (await served.subscribe(maps('x'), account('b'))).becomes(total(0));
  await (await served.subscribe(maps('x'), account('c'))).becomes(overLimit('2 watches per user'));
  await (await served.subscribe(maps('x'), 'anna')).becomes(total(0));
  await (await served.subscribe(maps('x'))).becomes(overLimit('3 watches per server'));
  first.socket.send(JSON.stringify({ id: 1, query: { ...maps('y'), view: 'list', types: ['configmaps'] } }));
  await first.becomes(rows());
});

test.each(['objects', 'results'] as const)('the size of %s is limited for each user', async (name) => {
  await restartWith({ [name]: { ...defaultLimits[name], user: 1 } });
  const refused = overLimit(`1 ${defaultLimits[name].unit} per user`);
  await createLargeMap('a');
  const anna = await served.subscribe(maps('large'), 'anna');
  await anna.becomes(total(1));
  const copy = await served.subscribe(maps('large=yes'), 'anna');
  await copy.becomes(refused);
  copy.socket.close();
  await once(copy.socket, 'close');
  await (await served.subscribe(maps('large'))).becomes(total(1));
  await createLargeMap('b');
  await anna.becomes(refused);
  await served.cluster.client.delete(ConfigMap, { namespace: 'default', name: 'b' });
  await served.cluster.clock.advance(recheckMs);
  await anna.becomes(total(1));
});

test('a list of all namespaces leaves out a namespace while its objects do not fit', async () => {
  await restartWith({ objects: { ...defaultLimits.objects, user: 1 } });
  const { client, clock } = served.cluster;
  const metadata = { namespace: 'kube-system', name: 'small', labels: { large: 'no' } };
  await client.create(ConfigMap, { metadata });
  for (const name of 'ab') await createLargeMap(name);
  const query = { view: 'list', types: ['configmaps'], labelSelector: 'large' };
  const all = await served.subscribe(query);
  await all.becomes({ result: { rows: [{ name: 'small' }], omitted: ['default'] } });
  const own = await served.subscribe({ ...query, namespace: 'default' });
  await own.becomes(overLimit('watched objects'));
  own.socket.close();
  await once(own.socket, 'close');
  for (const name of 'ab') await client.delete(ConfigMap, { namespace: 'default', name });
  for (let seconds = 0; seconds < 600; seconds += 20) {
    await clock.advance(20_000);
    // A round trip lets the socket answer the server's heartbeats.
    await served.request('/unknown');
  }
  await all.becomes({ result: { omitted: [] } });
  expect(all.messages.filter(({ error }) => error)).toEqual([]);
});

test('the overview leaves out the largest namespace, even if another kind fills the limit', async () => {
  await restartWith({ objects: { ...defaultLimits.objects, user: 0.25 } });
  const { client } = served.cluster;
  const metadata = (namespace: string, bytes: number) => ({
    namespace,
    name: 'a',
    annotations: { note: 'x'.repeat(bytes) },
  });
  const spec = { schedulerName: 'absent', containers: [{ name: 'main', image: 'a' }] };
  await client.create(Task, { metadata: metadata('default', 200_000), spec });
  const overview = await served.subscribe({ view: 'problems' });
  await overview.becomes({ result: { omitted: [] } });
  await client.create(Job, { metadata: metadata('kube-system', 100_000), spec: { template: { spec } } });
  await overview.becomes({ result: { omitted: ['default'] } });
  await (await served.subscribe(jobsIn())).becomes(rows('a'));
  expect(overview.messages.filter(({ error }) => error)).toEqual([]);
});

test('the objects view ends at its size limit, and reports the total', async () => {
  for (const name of 'abcde') await createLargeMap(name);
  await (await served.subscribe(maps('large'))).becomes({ result: { items: [{}, {}, {}, {}], total: 5 } });
});

test('subscriptions and their permission checks are rate limited for each user', async () => {
  await restartWith({ rate: { burst: 1, refillMs: 1e6 } });
  const refused = overLimit('queries per second');
  await (await served.subscribe({ view: 'problems', namespace: 'default' }, 'anna')).becomes(refused);
  await (await served.subscribe({}, 'anna')).becomes(refused);
  await (await served.subscribe(maps('x'))).becomes(total(0));
});

test('lookups of unknown types share one rediscovery per second', async () => {
  const { client, clock } = served.cluster;
  const kinds = new KindCatalog(client, clock);
  await kinds.list();
  const raw = vi.spyOn(client, 'raw');
  for (const count of [1, 2]) {
    for (const type of ['x', 'y', 'z'])
      await expect(kinds.resourceOf(type)).rejects.toThrow('no resource type');
    expect(raw.mock.calls.filter(([path]) => path === '/apis')).toHaveLength(count);
    await clock.advance(1000);
  }
});

test('only the latest message of each subscription waits for a browser that does not read', () => {
  const sent: string[] = [];
  const unfinished: (() => void)[] = [];
  const outbox = new Outbox<string>((text, onSent) => {
    sent.push(text);
    unfinished.push(onSent);
  });
  for (let version = 0; version < 1000; version++)
    for (const key of ['a', 'b', 'c']) outbox.put(key, `${key}${version}`);
  outbox.drop('c');
  expect(sent).toEqual(['a0']);
  for (const finish of unfinished) finish();
  expect(sent).toEqual(['a0', 'b999', 'a999']);
});

test('lists and the overview show when the controllers stop', async () => {
  const { client, clock } = served.cluster;
  await createJob('team-a', 'web');
  await client.create(Lease, {
    metadata: { namespace: 'kube-system', name: 'gantry-controllers' },
    spec: { renewTime: microTimestamp(clock.now()) },
  });
  const jobs = await served.subscribe(jobsIn('team-a'));
  await jobs.becomes(rows('web'));
  await clock.advance(45_000);
  await jobs.becomes({ result: { rows: [{ health: { state: 'Unknown', reason: 'ControllersDown' } }] } });
  const problems = await served.subscribe({ view: 'problems' });
  await problems.becomes({
    result: { warnings: [expect.stringContaining('the controllers have not run since')] },
  });
});
