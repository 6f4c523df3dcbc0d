// @module-tag ci
/** One namespace cannot fill the store, or push the history of others out of it. */
import { randomBytes } from 'node:crypto';
import { afterAll, beforeAll, describe, expect, it } from 'vitest';
import { boundJournal } from '../../../../api/server/journal/journal.ts';
import { fairShare } from '../../../../api/server/objects/fair-share.ts';
import { journalPrefix, storageLimitsKey, versionPrefix } from '../../../../api/server/objects/keys.ts';
import { HistoryTrimmer, removeOldVersions } from '../../../../api/server/reconcilers/history-trimmer.ts';
import { componentNames, type User } from '../../../../api/server/user.ts';
import type { StorageSettings } from '../../../../api/server/writes/storage-limits.ts';
import { openMemoryStore } from '../../../../api/store/memory-store.ts';
import type { Store } from '../../../../api/store/store.ts';
import { VirtualClock } from '../../../../lib/clock.ts';
import { silentLogger } from '../../../../lib/logger.ts';
import { eventually } from '../../../kit/eventually.ts';
import { admin, configMapDraft, jobDraft, TestServer } from '../test-server.ts';

const person = (name: string): User => ({ name, groups: ['system:authenticated'] });
const editor = { user: person('editor') };
const controllers = { user: person(componentNames.controllers) };
const annotation = 'gantry.dev/storage-limit';
const settings: StorageSettings = { namespaceBytes: 1 << 20, writeBytesPerSecond: 100 * 1024 };
const clock = new VirtualClock();
const configMapsIn = (namespace: string): string => `/api/v1/namespaces/${namespace}/configmaps`;
const text = (kilobytes: number) => ({ text: 'x'.repeat(kilobytes * 1000) });
let server: TestServer;

async function start(store: Store = openMemoryStore()): Promise<TestServer> {
  const starting = TestServer.start({ clock, store, storage: settings });
  await clock.advance(1);
  const started = await starting;
  for (const [name, role] of [
    ['editor', 'edit'],
    ['operator', 'cluster-admin'],
  ])
    await started.post('/apis/rbac.authorization.k8s.io/v1/clusterrolebindings', {
      metadata: { name },
      subjects: [{ kind: 'User', name }],
      roleRef: { kind: 'ClusterRole', name: role },
    });
  return started;
}

beforeAll(async () => {
  server = await start();
});
afterAll(() => server.close());

/** Creates the namespace if needed, and ConfigMaps of 100 kB until one is refused or there are `most`. Returns how many. */
async function fill(namespace: string, { user } = editor, most = 30): Promise<number> {
  await server.post('/api/v1/namespaces', { metadata: { name: namespace } });
  const draft = { metadata: { generateName: 'fill-' }, data: text(100) };
  let created = 0;
  while (created < most && (await server.post(configMapsIn(namespace), draft, { user })).status === 201)
    created++;
  return created;
}

async function firstIn(namespace: string): Promise<string> {
  return `${configMapsIn(namespace)}/${(await server.get(`${configMapsIn(namespace)}?limit=1`)).body.items[0].metadata.name}`;
}

describe('a full namespace', () => {
  it('rejects growth through every verb with advice, and does not affect other namespaces', async () => {
    expect(await fill('full')).toBe(10);
    const [collection, first] = [configMapsIn('full'), await firstIn('full')];
    const more = configMapDraft('more', text(100));
    const apply = { ...editor, headers: { 'content-type': 'application/apply-patch+yaml' } };
    const operations = [{ method: 'POST', path: collection, body: more }];
    for (const { status, body } of [
      await server.post(collection, more, editor),
      await server.post(`${collection}?dryRun=All`, more, editor),
      await server.mergePatch(first, { data: text(200) }, editor),
      await server.raw('PATCH', `${collection}/more?fieldManager=test`, more, apply),
      await server.post('/apis/gantry.dev/v1/transactions', { operations }, editor),
    ]) {
      expect(status).toBe(403);
      expect(body.message).toMatch(
        /storage limit of namespace "full": its objects use 9\d\dKi of 1Mi.*storage-limit/,
      );
    }
    const existing = configMapDraft(first.split('/').at(-1)!, text(100));
    expect((await server.post(collection, existing, editor)).body.reason).toBe('AlreadyExists');
    expect(await fill('other')).toBe(10);
  });

  it('always accepts deletes and shrinking updates, which free space', async () => {
    expect(await fill('over', { user: admin }, 20)).toBe(20);
    const first = await firstIn('over');
    const statuses = [];
    for (const kilobytes of [101, 99])
      statuses.push((await server.mergePatch(first, { data: text(kilobytes) }, editor)).status);
    expect(statuses).toEqual([403, 200]);
    expect((await server.delete(configMapsIn('over'), undefined, editor)).status).toBe(200);
    expect(await fill('over')).toBe(10);
  });

  it('gives controllers a quarter more, and lets users scale down after that', async () => {
    await fill('busy', editor, 0);
    const jobs = '/apis/gantry.dev/v1/namespaces/busy/jobs';
    await server.post(jobs, jobDraft('web'), editor);
    expect([await fill('busy'), await fill('busy', controllers)]).toEqual([10, 3]);
    const scaled = await server.mergePatch(
      `${jobs}/web/scale?fieldManager=scaler`,
      { spec: { replicas: 0 } },
      editor,
    );
    expect(scaled.status).toBe(200);
    expect((await server.mergePatch(await firstIn('busy'), { data: text(900) }, controllers)).status).toBe(
      200,
    );
  });

  it('accepts the writes of administrators, who can raise its limit', async () => {
    await fill('raised');
    expect(await fill('raised', { user: person('operator') }, 1)).toBe(1);
    const raise = (limit: string, options = {}) =>
      server.mergePatch(
        '/api/v1/namespaces/raised',
        { metadata: { annotations: { [annotation]: limit } } },
        options,
      );
    expect((await raise('2Mi', editor)).status).toBe(403);
    expect((await raise('plenty')).body.message).toContain('"plenty": must be a positive quantity');
    await raise('2Mi');
    expect(await fill('raised')).toBe(9);
  });
});

it('events have a separate limit, which also applies to controllers', async () => {
  await fill('noisy', editor, 0);
  const event = {
    metadata: { generateName: 'e-' },
    involvedObject: { namespace: 'noisy' },
    message: 'x'.repeat(1000),
  };
  const statuses = [];
  for (let sent = 0; sent < 250; sent++)
    statuses.push((await server.post('/api/v1/namespaces/noisy/events', event, controllers)).status);
  expect(statuses.indexOf(403)).toBeGreaterThan(150);
  expect(await fill('noisy')).toBe(10);
});

it('a namespace that keeps rewriting an object is slowed to its write rate', async () => {
  await fill('churn', editor, 2);
  const first = await firstIn('churn');
  const grow = (step: number) =>
    server.mergePatch(first, { data: { text: 'x'.repeat(800_000 + step) } }, editor);
  let steps = 0;
  while (steps < 100 && (await grow(steps)).status === 200) steps++;
  expect(steps).toBe(39);
  const { status, headers } = await grow(steps);
  expect(status).toBe(429);
  expect(await fill('calm', editor, 1)).toBe(1);
  await clock.advance(Number(headers['retry-after']) * 1000);
  expect([(await grow(100)).status, (await grow(101)).status]).toEqual([200, 429]);
  expect((await server.mergePatch(first, { data: text(1) }, editor)).status).toBe(200);
  expect((await server.delete(first, undefined, editor)).status).toBe(200);
});

describe('a server that starts on an existing store', () => {
  const limitOf = async (on: TestServer, name: string) =>
    (await on.get(`/api/v1/namespaces/${name}`)).body.metadata.annotations?.[annotation];

  it('counts the existing objects and raises no limits', async () => {
    await fill('restarted');
    const next = await start(server.store);
    const { status } = await next.post(configMapsIn('restarted'), configMapDraft('more', text(100)), editor);
    expect([status, await limitOf(next, 'restarted')]).toEqual([403, undefined]);
    await next.server.close();
  });

  it('of a version without limits raises the limits of large namespaces', async () => {
    await fill('large', { user: admin }, 20);
    await fill('small', { user: admin }, 2);
    await server.store.transact({ compares: [], operations: [{ type: 'delete', key: storageLimitsKey }] });
    const next = await start(server.store);
    expect([await limitOf(next, 'large'), await limitOf(next, 'small')]).toEqual(['4Mi', undefined]);
    expect((await next.post(configMapsIn('large'), configMapDraft('more', text(900)), editor)).status).toBe(
      201,
    );
    await next.server.close();
  });
});

describe('trimming', () => {
  let own: TestServer;
  const sizeOf = async (prefix: string): Promise<number> =>
    (await own.store.list(prefix)).items.reduce((sum, { value }) => sum + value.length, 0);
  const journalOf = async (namespace: string): Promise<string[]> =>
    (await own.get(`/journal?from=0&namespace=${namespace}`)).body
      .trim()
      .split('\n')
      .map((line: string) => JSON.parse(line).name);
  const names = Array.from({ length: 200 }, (_, index) => `n${index}-${randomBytes(40).toString('hex')}`);

  beforeAll(async () => {
    own = await start();
    for (const name of ['quiet', 'noisy']) await own.post('/api/v1/namespaces', { metadata: { name } });
    for (const name of ['old', 'older']) await own.post(configMapsIn('quiet'), configMapDraft(name));
    for (const name of names) await own.post(configMapsIn('noisy'), configMapDraft(name));
  });
  afterAll(() => own.close());

  it('of the history removes the oldest versions of the namespace that uses the most', async () => {
    const versions = async (namespace: string, name: string): Promise<number> =>
      (await own.get(`${configMapsIn(namespace)}/${name}?versions=true`)).body.items.length;
    await removeOldVersions(own.store, { perObject: 50, bytes: 10_000 });
    expect(await sizeOf(versionPrefix)).toBeLessThan(10_000);
    expect([
      await versions('quiet', 'old'),
      await versions('noisy', names[0]!),
      await versions('noisy', names.at(-1)!),
    ]).toEqual([1, 0, 1]);
  });

  it('of the journal does the same inside a bundle that several namespaces share', async () => {
    expect(await journalOf('noisy')).toEqual(names);
    const [before] = (await own.store.list(journalPrefix)).items;
    const limit = (await sizeOf(journalPrefix)) / 2;
    await boundJournal(own.store, limit);
    expect(await sizeOf(journalPrefix)).toBeLessThan(limit);
    expect(await journalOf('quiet')).toEqual(['old', 'older']);
    const left = await journalOf('noisy');
    expect(left).toEqual(names.slice(-left.length));
    expect(left.length).toBeGreaterThan(50);
    expect((await own.store.get(before!.key)).kv?.leaseId).toBe(before!.leaseId);
  });

  it('of the history starts early after many writes', async () => {
    const store = openMemoryStore();
    const keys = Array.from({ length: 60 }, (_, index) => `${versionPrefix}core/configmaps/a/b/${index}`);
    const trimmer = new HistoryTrimmer({ store, clock, logger: silentLogger });
    trimmer.start();
    await clock.advance(1);
    for (const key of keys)
      await store.transact({ compares: [], operations: [{ type: 'put', key, value: Buffer.alloc(1) }] });
    expect((await store.list(versionPrefix)).count).toBe(60);
    trimmer.noteVersion(keys[0]!, 128 << 20);
    await eventually('it has trimmed', async () => (await store.list(versionPrefix)).count === 50);
    await trimmer.stop();
    await store.close();
  });

  it.each([
    [[1, 2, 3], 6, Number.POSITIVE_INFINITY],
    [[100, 1, 2], 10, 7],
    [[100, 2, 50], 10, 4],
  ])('sizes %j with a budget of %i are capped at %d', (sizes, budget, cap) => {
    expect(fairShare(sizes, budget)).toBe(cap);
  });
});
