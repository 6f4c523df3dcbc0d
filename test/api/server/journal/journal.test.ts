// @module-tag ci
/** Cluster history: the journal, and reading objects as they were at an earlier time. */
import { afterAll, beforeAll, expect, it } from 'vitest';
import type { JournalEntry } from '../../../../api/kinds/history/journal-entry.ts';
import { boundJournal } from '../../../../api/server/journal/journal.ts';
import { journalPrefix } from '../../../../api/server/objects/keys.ts';
import { VirtualClock } from '../../../../lib/clock.ts';
import { eventually } from '../../../kit/eventually.ts';
import { jobDraft, jobs, nodeUser, TestServer, taskDraft, tasks } from '../test-server.ts';

const clock = new VirtualClock(Date.parse('2030-01-07T12:00:00Z'));
const configMaps = '/api/v1/namespaces/default/configmaps';
let server: TestServer;
let markers = 0;
beforeAll(async () => {
  const starting = TestServer.start({ clock });
  await clock.advance(1);
  server = await starting;
});
afterAll(() => server.close());

/** Waits until all earlier writes have reached the journal, then returns the entries that match `query`. */
async function journal(query = ''): Promise<JournalEntry[]> {
  const marker = `marker-${++markers}`;
  await server.post(configMaps, { metadata: { name: marker } });
  await eventually('the journal is written', async () => {
    await clock.advance(1_000);
    return JSON.stringify((await server.get(`/journal?from=0&name=${marker}`)).body).includes(marker);
  });
  const { body } = await server.get(`/journal?from=0${query}`);
  const lines = typeof body === 'string' ? body.split('\n').filter(Boolean) : [JSON.stringify(body)];
  return lines.map((line) => JSON.parse(line) as JournalEntry);
}

it('the journal records object changes, events and task terminations', async () => {
  await server.post(jobs, jobDraft('web'));
  await server.mergePatch(`${jobs}/web`, { spec: { replicas: 3 } });
  await server.mergePatch(`${jobs}/web`, { metadata: { labels: { tier: 'front' } } });
  const involvedObject = { kind: 'Job', namespace: 'default', name: 'web' };
  for (const reason of ['BackOff', 'Pulled'])
    await server.post('/api/v1/namespaces/default/events', {
      metadata: { name: reason.toLowerCase() },
      involvedObject,
      reason,
      type: 'Warning',
      message: 'again',
    });
  const allocatable = { cpu: '4', memory: '4Gi', pods: '10' };
  await server.post('/api/v1/nodes', { metadata: { name: 'n1' } }, { user: nodeUser('n1') });
  await server.mergePatch('/api/v1/nodes/n1/status', { status: { allocatable } });
  await server.post(tasks, taskDraft('one'));
  await server.post(`${tasks}/one/binding`, { target: { name: 'n1' } });
  await server.mergePatch(`${tasks}/one/status`, { status: { phase: 'Failed' } });
  await server.delete(`${tasks}/one`);
  const told = (await journal('&namespace=default')).map(({ kind, name, what, message }) =>
    [kind, name, what, message].filter(Boolean).join(' '),
  );
  expect(told.filter((line) => /^(Job|Task)/.test(line))).toEqual([
    'Job web Created',
    'Job web Changed',
    'Job web BackOff again',
    'Task one Ended Failed',
  ]);
  expect(await journal('&kind=Task&node=n1')).toMatchObject([
    { name: 'one', isWarning: true, containers: ['main'] },
  ]);
  expect(await journal('&to=1')).toEqual([]);
  const namesIn = async (query: string) =>
    new Set((await journal(query)).map(({ kind, name }) => `${kind} ${name}`));
  expect(await namesIn('&about=Job/web')).toEqual(new Set(['Job web']));
  expect(await namesIn('&about=Node/n1')).toEqual(new Set(['Node n1', 'Task one']));
  const notable = await namesIn('&notable=true');
  expect(notable).toContain('Task one');
  expect(notable).not.toContain('Node n1');
});

it('the journal records writes through events.k8s.io and the Pod API', async () => {
  const regarding = { kind: 'Job', namespace: 'default', name: 'newer' };
  const event = {
    metadata: { name: 'newer' },
    regarding,
    reason: 'Stuck',
    note: 'it waits',
    action: 'Wait',
    type: 'Warning',
  };
  const instance = {
    reportingController: 'x.example/y',
    reportingInstance: 'y-1',
    eventTime: '2030-01-07T12:00:00.000000Z',
  };
  const events = '/apis/events.k8s.io/v1/namespaces/default/events';
  expect((await server.post(events, { ...event, ...instance })).status).toBe(201);
  await server.post(tasks, taskDraft('by-pod'));
  await server.post(`${tasks}/by-pod/binding`, { target: { name: 'n1' } });
  const status = { phase: 'Succeeded' };
  expect((await server.mergePatch('/api/v1/namespaces/default/pods/by-pod/status', { status })).status).toBe(
    200,
  );
  expect(await journal('&name=newer')).toMatchObject([{ kind: 'Job', what: 'Stuck', message: 'it waits' }]);
  expect(await journal('&name=by-pod')).toMatchObject([
    { kind: 'Task', what: 'Ended', message: 'Succeeded' },
  ]);
});

it("the journal records the node's reason for killing a task along with the exit code", async () => {
  await server.post(tasks, taskDraft('guest'));
  await server.post(`${tasks}/guest/binding`, { target: { name: 'n1' } });
  const state = { terminated: { exitCode: 137, reason: 'Error' } };
  const containerStatuses = [{ name: 'main', ready: false, restartCount: 0, state }];
  const status = { phase: 'Failed', reason: 'RoomReclaimed', containerStatuses };
  await server.mergePatch(`${tasks}/guest/status`, { status });
  expect(await journal('&name=guest')).toMatchObject([{ message: 'Failed: RoomReclaimed, exit code 137' }]);
});

it('the journal requires permission to list events, and rejects invalid requests', async () => {
  const user = { name: 'eve', groups: ['system:authenticated'] };
  expect((await server.get('/journal?from=0', { user })).status).toBe(403);
  expect((await server.get('/journal?from=yesterday')).status).toBe(400);
  expect((await server.post('/journal', {})).status).toBe(405);
});

it('the journal hides the entries of an earlier namespace with the same name', async () => {
  await server.post('/api/v1/namespaces', { metadata: { name: 'shop' } });
  await server.post('/apis/rbac.authorization.k8s.io/v1/namespaces/shop/rolebindings', {
    metadata: { name: 'eve' },
    subjects: [{ kind: 'User', name: 'eve' }],
    roleRef: { kind: 'ClusterRole', name: 'view' },
  });
  expect(await journal('&namespace=shop')).toMatchObject([{ name: 'eve' }]);
  const user = { name: 'eve', groups: ['system:authenticated'] };
  const read = async () => (await server.get('/journal?from=0&namespace=shop', { user })).body;
  expect(await read()).toMatchObject({ name: 'eve' });
  const { kv } = await server.store.get('/registry/core/namespaces/shop');
  const text = kv!.value.toString().replace(/"creationTimestamp":"\d+/, '"creationTimestamp":"2999');
  const operation = { type: 'put', key: kv!.key, value: Buffer.from(text) } as const;
  await server.store.transact({ compares: [], operations: [operation] });
  await eventually('the namespace is another one', async () => {
    await clock.advance(1_000);
    return (await read()) === '';
  });
});

it('the journal drops its oldest entries when it exceeds its size limit', async () => {
  await journal();
  await server.post(configMaps, { metadata: { name: 'late' } });
  await journal();
  const sizes = (await server.store.list(journalPrefix)).items.map(({ value }) => value.length);
  expect(sizes.length).toBeGreaterThan(1);
  await boundJournal(server.store, sizes.at(-1)!);
  expect((await journal()).map(({ name }) => name)).not.toContain('web');
});

it('objects can be read as of an earlier time, including deleted ones', async () => {
  const texts = async (atMs: number): Promise<string[]> =>
    (await server.get(`${configMaps}?at=${atMs}&labelSelector=of=past`)).body.items.map(
      ({ metadata, data }: { metadata: { name: string }; data: { text: string } }) =>
        `${metadata.name} ${data.text}`,
    );
  const settings = (name: string, text: string) => ({
    metadata: { name, labels: { of: 'past' } },
    data: { text },
  });
  const before = clock.now();
  await clock.advance(10_000);
  await server.post(configMaps, settings('kept', 'one'));
  await server.post(configMaps, settings('gone', 'one'));
  const large = { metadata: { name: 'large' }, data: { text: 'x'.repeat(300 * 1024) } };
  await server.post(configMaps, large);
  await clock.advance(86_400_000);
  const yesterday = clock.now();
  await clock.advance(10_000);
  await server.mergePatch(`${configMaps}/kept`, { data: { text: 'two' } });
  await server.mergePatch(`${configMaps}/large`, { data: { text: 'two' } });
  await server.delete(`${configMaps}/gone`);
  await server.post(configMaps, settings('new', 'one'));
  await clock.advance(10_000);
  expect(await texts(before)).toEqual([]);
  expect(await texts(yesterday)).toEqual(['gone one', 'kept one']);
  expect(await texts(clock.now())).toEqual(['kept two', 'new one']);
  expect((await server.get(`${configMaps}/gone?at=${yesterday}`)).body.data.text).toBe('one');
  // The old version was too large to record, so the server falls back to the next version.
  expect((await server.get(`${configMaps}/large?at=${yesterday}`)).body.data.text).toBe('two');
  expect((await server.get(`${configMaps}/new?at=${yesterday}`)).status).toBe(404);
  expect((await server.get(`${tasks}?at=${yesterday}`)).body.message).toContain(
    'no long-term history is recorded',
  );
});

it('the journal records the node of an event, and only those containers of a task that have run', async () => {
  const event = (name: string, more: object): Promise<unknown> =>
    server.post('/api/v1/namespaces/default/events', {
      metadata: { name },
      involvedObject: { kind: 'Task', namespace: 'default', name: 'placed-0-0' },
      reason: name,
      type: 'Normal',
      message: name,
      ...more,
    });
  await event('placed', { related: { kind: 'Node', name: 'n7' } });
  await event('killed', { source: { component: 'gantry-node', host: 'n7' } });
  await event('elsewhere', {});
  expect((await journal('&node=n7')).map(({ what }) => what)).toEqual(['placed', 'killed']);

  const allocatable = { cpu: '4', memory: '4Gi', pods: '10' };
  await server.post('/api/v1/nodes', { metadata: { name: 'n8' } }, { user: nodeUser('n8') });
  await server.mergePatch('/api/v1/nodes/n8/status', { status: { allocatable } });
  for (const [name, state] of [
    ['ran', { running: {} }],
    ['waited', { waiting: { reason: 'ErrImagePull' } }],
  ] as const) {
    await server.post(tasks, taskDraft(name));
    await server.post(`${tasks}/${name}/binding`, { target: { name: 'n8' } });
    const containerStatuses = [{ name: 'main', ready: false, restartCount: 0, state }];
    await server.mergePatch(`${tasks}/${name}/status`, { status: { phase: 'Pending', containerStatuses } });
    await server.mergePatch(`${tasks}/${name}/status`, { status: { phase: 'Failed' } });
  }
  expect((await journal('&node=n8&kind=Task')).map(({ name, containers }) => [name, containers])).toEqual([
    ['ran', ['main']],
    ['waited', []],
  ]);
});
