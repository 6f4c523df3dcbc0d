// @module-tag ci
/**
 * Tests the dashboard served at the API server's `/ui`: each user can see and do only what their own token
 * permits.
 */
import { mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { afterAll, beforeAll, expect, test } from 'vitest';
import { WebSocket } from 'ws';
import { clusterDashboard } from '../../../dashboard/server/cluster-dashboard.ts';
import { type LazyListener, listenLazily } from '../../../dashboard/server/lazy-listener.ts';
import { VirtualClock } from '../../../lib/clock.ts';
import { providerFetch } from '../../../lib/provider-fetch.ts';
import { ApiServerProcess } from '../../kit/api-server-process.ts';
import { patience } from '../../kit/eventually.ts';

const clock = new VirtualClock();
const stop = new AbortController();
let directory: string;
let api: ApiServerProcess;
let dashboard: LazyListener;
let origin = '';
/**
 * The tokens of two service accounts: `editor` has the edit role in `team-a`, and `stranger` has no
 * permissions.
 */
const tokens = { editor: '', stranger: '' };

const jobs = '/apis/gantry.dev/v1/namespaces/team-a/jobs';
const bindings = '/apis/rbac.authorization.k8s.io/v1/namespaces/team-a/rolebindings';
const accounts = '/api/v1/namespaces/team-a/serviceaccounts';

async function create(path: string, object: object): Promise<{ status: { token: string } }> {
  const { status, body } = await api.request({ method: 'POST', path, body: JSON.stringify(object) });
  expect(status, body).toBe(201);
  return JSON.parse(body);
}

function bind(account: string, role: string): Promise<unknown> {
  return create(bindings, {
    metadata: { name: account },
    roleRef: { apiGroup: 'rbac.authorization.k8s.io', kind: 'ClusterRole', name: role },
    subjects: [{ kind: 'ServiceAccount', name: account, namespace: 'team-a' }],
  });
}

async function tokenOf(account: string): Promise<string> {
  await create(accounts, { metadata: { name: account } });
  const request = { apiVersion: 'authentication.k8s.io/v1', kind: 'TokenRequest', spec: {} };
  return (await create(`${accounts}/${account}/token`, request)).status.token;
}

function start(): Promise<LazyListener> {
  return listenLazily(join(directory, 'socket'), () =>
    clusterDashboard({
      server: origin,
      ca: async () => api.authority.certPem,
      files: directory,
      signal: stop.signal,
      clock,
    }),
  );
}

beforeAll(async () => {
  directory = mkdtempSync(join(tmpdir(), 'gantry-dashboard-'));
  writeFileSync(join(directory, 'index.html'), '<p>the page</p>');
  api = await ApiServerProcess.start(['--dashboard-socket', join(directory, 'socket')]);
  origin = `https://127.0.0.1:${api.port}`;
  dashboard = await start();
  await create('/api/v1/namespaces', { metadata: { name: 'team-a' } });
  tokens.editor = await tokenOf('editor');
  tokens.stranger = await tokenOf('stranger');
  await bind('editor', 'edit');
  const template = { spec: { containers: [{ name: 'main', command: ['true'] }] } };
  await create(jobs, { metadata: { name: 'shop' }, spec: { type: 'Service', template } });
});
afterAll(async () => {
  stop.abort();
  await dashboard?.close();
  await api?.stop();
  rmSync(directory, { recursive: true, force: true });
});

async function ask(path: string, token?: string, more: { body?: object; origin?: string } = {}) {
  const answer = await providerFetch({ ca: api.authority.certPem, timeoutMs: 60_000 })(
    `${origin}/ui${path}`,
    {
      method: more.body ? 'POST' : 'GET',
      headers: {
        // Accept cached responses as a polling page does, including responses cached for another viewer.
        'cache-control': 'max-age=3600',
        ...(token === undefined ? {} : { authorization: `Bearer ${token}` }),
        ...(more.body ? { 'content-type': 'application/json', origin: more.origin ?? origin } : {}),
      },
      body: more.body && JSON.stringify(more.body),
    },
  );
  return { status: answer.status, body: await answer.text(), location: answer.headers.get('location') };
}

test('static pages are public, but cluster data requires a valid token', async () => {
  expect(await ask('')).toMatchObject({ status: 308, location: '/ui/' });
  expect(await ask('/')).toMatchObject({ status: 200, body: '<p>the page</p>' });
  expect(await ask('/login')).toMatchObject({ status: 200, body: '[]' });
  for (const token of [undefined, 'guessed'])
    for (const path of [jobs, '/user', '/timeline']) expect((await ask(path, token)).status, path).toBe(401);
});

test('a client certificate, which a browser sends automatically, does not authenticate to the dashboard', async () => {
  expect((await api.request({ path: `/ui${jobs}` })).status).toBe(401);
});

test('a response cached for one viewer is not served to a viewer without permission', async () => {
  expect((await ask('/user', tokens.editor)).body).toBe('{"name":"system:serviceaccount:team-a:editor"}');
  expect(await ask(jobs, tokens.editor)).toMatchObject({
    status: 200,
    body: expect.stringContaining('shop'),
  });
  expect(await ask(jobs, tokens.stranger)).toMatchObject({
    status: 403,
    body: expect.stringContaining('team-a:stranger'),
  });
  const actions = '/actions?target=job/shop&namespace=team-a';
  expect(JSON.parse((await ask(actions, tokens.editor)).body)).toContain('scale');
  expect((await ask(actions, tokens.stranger)).body).toBe('[]');
});

test("a user of one namespace cannot read another namespace's objects or logs", async () => {
  const other = '/apis/gantry.dev/v1/namespaces/default';
  const collections = ['jobs', 'tasks', 'workflows', 'cronjobs', 'frameworks'];
  const paths = [
    ...collections.flatMap((kind) => [`${other}/${kind}`, `/apis/gantry.dev/v1/${kind}`]),
    ...['jobs/web', 'frameworks/web', 'tasks/web-0-0', 'tasks/web-0-0/log'].map((path) => `${other}/${path}`),
    '/api/v1/namespaces/default/events',
    '/why/default/web-0-0',
    '/why/default/job/web',
  ];
  for (const path of paths) expect((await ask(path, tokens.editor)).status, path).toBe(403);

  const ownLog = '/apis/gantry.dev/v1/namespaces/team-a/tasks/gone/log?uid=x&node=n1';
  expect(await ask(`${ownLog}&container=../../default/web-0-0/main`, tokens.editor)).toMatchObject({
    status: 400,
    body: expect.stringContaining('invalid container'),
  });
});

test('history responses are not shared, because viewers may be allowed to see different parts', async () => {
  const token = await tokenOf('historian');
  await bind('historian', 'view');
  const versions = `${jobs}/later?versions=true`;
  const own = await ask(versions, tokens.editor);
  const template = { spec: { containers: [{ name: 'main', command: ['true'] }] } };
  await create(jobs, { metadata: { name: 'later' }, spec: { type: 'Service', template } });
  await expect.poll(async () => (await ask(versions, token)).body, patience).toContain('"revision"');
  expect(own).toMatchObject({ status: 200, body: expect.not.stringContaining('"revision"') });
  expect(await ask(versions, tokens.editor)).toEqual(own);
});

test('a revoked permission takes effect within 30 seconds', async () => {
  const token = await tokenOf('guest');
  await bind('guest', 'view');
  const status = async (): Promise<number> => (await ask(jobs, token)).status;
  await expect.poll(status, patience).toBe(200);
  await api.request({ method: 'DELETE', path: `${bindings}/guest` });
  const headers = { 'impersonate-user': 'system:serviceaccount:team-a:guest' };
  await expect.poll(async () => (await api.request({ path: jobs, headers })).status, patience).toBe(403);
  await clock.advance(30_000);
  await ask(jobs, tokens.editor);
  expect(await status()).toBe(403);
  await api.request({ method: 'DELETE', path: `${accounts}/guest` });
  await expect.poll(status, patience).toBe(401);
});

test("actions run as the requesting user, and only from the dashboard's own origin", async () => {
  const body = { action: 'scale', target: 'job/shop', namespace: 'team-a', replicas: 3 };
  expect((await ask('/actions', tokens.editor, { body, origin: 'https://evil.example' })).status).toBe(403);
  expect(await ask('/actions', tokens.stranger, { body })).toMatchObject({
    status: 403,
    body: expect.stringContaining('team-a:stranger'),
  });
  const replicas = async () => JSON.parse((await api.request({ path: `${jobs}/shop` })).body).spec.replicas;
  expect(await replicas()).toBe(1);
  expect((await ask('/actions', tokens.editor, { body })).body).toContain('scaled');
  expect(await replicas()).toBe(3);
});

test('a rejected request with a large body still gets its error response', async () => {
  const long = { body: { text: 'x'.repeat(2 ** 18) }, origin: 'https://evil.example' };
  for (let time = 0; time < 50; time++) expect((await ask('/actions', tokens.editor, long)).status).toBe(403);
});

test('a shell is opened with the permissions of the requesting user', async () => {
  const end = (token: string, from = origin): Promise<string> =>
    new Promise((resolve) => {
      const address = `wss://127.0.0.1:${api.port}/ui/shell/team-a/none/main`;
      const socket = new WebSocket(address, ['gantry.shell', token], {
        origin: from,
        ca: api.authority.certPem,
      });
      socket.on('close', (_code, reason) => resolve(String(reason)));
      socket.on('error', ({ message }) => resolve(message));
    });
  expect(await end(tokens.editor)).toContain('not found');
  expect(await end(tokens.stranger)).toContain('forbidden');
  expect(await end('guessed')).toContain('401');
  expect(await end(tokens.editor, 'https://evil.example')).toContain('403');
});

test('a login can start only with a provider that the cluster trusts', async () => {
  expect(await ask('/login/begin', undefined, { body: { provider: origin } })).toMatchObject({
    status: 400,
    body: expect.stringContaining('provider: must be an identity provider that the cluster trusts'),
  });
});

test('the API server returns 503 while the dashboard is down, and tokens keep working after it restarts', async () => {
  await dashboard.close();
  expect((await ask('/')).status).toBe(503);
  writeFileSync(join(directory, 'socket'), 'what a killed one leaves');
  dashboard = await start();
  expect((await ask(jobs, tokens.editor)).status).toBe(200);
});
