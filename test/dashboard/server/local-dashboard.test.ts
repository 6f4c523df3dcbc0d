/** Tests the server of `gantry dashboard`: authentication, and which requests it serves. */
import { mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { request } from 'node:http';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { afterAll, beforeAll, expect, test, vi } from 'vitest';
import { WebSocket } from 'ws';
import { Job, Lease, Task } from '../../../api/kinds/resources.ts';
import { ApiError } from '../../../api/meta/api-error.ts';
import { microTimestamp } from '../../../api/meta/object-meta.ts';
import { masterLease } from '../../../client/framework/master-address.ts';
import type { ActionRequest } from '../../../dashboard/protocol/http.ts';
import { KindCatalog } from '../../../dashboard/server/kind-catalog.ts';
import { dashboard } from '../../../dashboard/server/local-dashboard.ts';
import { systemClock } from '../../../lib/clock.ts';
import { ControlPlane } from '../../controllers/control-plane.ts';
import { patience } from '../../kit/eventually.ts';

let plane: ControlPlane;
let files: string;
let printed = '';
const stop = new AbortController();
let served: Promise<number>;

beforeAll(async () => {
  plane = await ControlPlane.start();
  files = mkdtempSync(join(tmpdir(), 'gantry-dashboard-'));
  writeFileSync(join(files, 'index.html'), 'the page');
  const options = {
    client: plane.client,
    withWarningHandler: () => plane.client,
    kinds: new KindCatalog(plane.client, systemClock),
    port: 0,
    files,
    signal: stop.signal,
    timeline: async (about: object) => [about],
    allowedActions: async () => ['restart'],
    openShell: ({ task }: { task: string }) => Promise.reject(new Error(`no shell in ${task}`)),
    runAction: async (action: ActionRequest) => {
      if (action.action === 'explode') throw new ApiError('BadRequest', 'there is no action "explode"');
      return JSON.stringify(action);
    },
  };
  served = dashboard(options, { out: (text) => void (printed += text), err: () => {} });
  await vi.waitFor(() => expect(printed).toContain('http'), patience);
});
afterAll(async () => {
  stop.abort();
  expect(await served).toBe(0);
  await plane.stop();
  rmSync(files, { recursive: true });
});

interface Answer {
  status: number | undefined;
  headers: Record<string, string | string[] | undefined>;
  body: string;
}

function ask(
  path: string,
  headers: Record<string, string> = {},
  { method = 'GET', body: sent = '' } = {},
): Promise<Answer> {
  const { port } = new URL(/http\S+/.exec(printed)![0]);
  return new Promise((resolve, reject) => {
    const asked = request({ host: '127.0.0.1', port, path, headers, method }, async (answer) => {
      let body = '';
      for await (const chunk of answer) body += chunk;
      resolve({ status: answer.statusCode, headers: answer.headers, body });
    });
    asked.on('error', reject).end(sent);
  });
}

function withKey(): Record<string, string> {
  const [, key] = /\/#key=(\S+)/.exec(printed)!;
  return { authorization: `Bearer ${key}` };
}

const jobs = '/apis/gantry.dev/v1/jobs';

test('static pages are public, but cluster data requires the key in the printed URL', async () => {
  expect(await ask('/')).toMatchObject({ status: 200, body: 'the page' });
  expect(await ask(jobs)).toMatchObject({
    status: 401,
    body: expect.stringContaining('\\"gantry dashboard\\" printed'),
  });
  expect((await ask(jobs, { authorization: 'Bearer guessed' })).status).toBe(401);
  expect((await ask('/why/default/a')).status).toBe(401);
  expect(await ask(jobs, withKey())).toMatchObject({ status: 200, body: expect.stringContaining('JobList') });
});

test('the dashboard sets no cookies, which a browser would also send to other ports', async () => {
  for (const path of ['/', jobs])
    expect((await ask(path, withKey())).headers).not.toHaveProperty('set-cookie');
});

test('every response has security headers, including error responses', async () => {
  for (const path of ['/', jobs, '/%E0%A4%A'])
    expect((await ask(path)).headers).toMatchObject({
      'cache-control': expect.stringMatching(path === '/' ? /^no-cache$/ : /^no-store$/),
      'content-security-policy': expect.stringContaining("default-src 'self'"),
      'x-content-type-options': 'nosniff',
    });
});

test('the dashboard rejects a foreign Host header, which prevents DNS rebinding', async () => {
  const { port } = new URL(/http\S+/.exec(printed)![0]);
  const host = `evil.example:${port}`;
  for (const path of [jobs, `//${host}${jobs}`, `http://${host}${jobs}`])
    expect((await ask(path, { ...withKey(), host })).status).toBe(403);
});

test('the API proxy is read-only and serves only the resources that the pages show', async () => {
  await plane.client.create(Job, {
    metadata: { namespace: 'default', name: 'a' },
    spec: { template: { spec: { containers: [{ name: 'main', image: 'a' }] } } },
  });
  const path = '/apis/gantry.dev/v1/namespaces/default/jobs/a';
  expect(JSON.parse((await ask(path, withKey())).body)).toMatchObject({ metadata: { name: 'a' } });
  expect((await ask(path, withKey(), { method: 'DELETE' })).status).toBe(405);
  for (const other of [
    '/api/v1/namespaces/default/secrets',
    '/api/v1/nodes/../secrets',
    '/api/v1/nodes/%2e%2e/secrets',
    '/api/v1/nodes/%2e%2e',
    '/api/v1/nodes/..%2fsecrets',
    '/apis/gantry.dev/v1/namespaces/default/tasks/a/exec',
    '/../package.json',
    '/main.map',
    '/chunks/missing.js',
    '/chunks/..%2findex.html',
    '/constructor',
  ])
    expect((await ask(other, withKey())).status, other).toBe(404);
});

test('responses contain only the requested properties and support ETags', async () => {
  const path = `${jobs}?properties=items,metadata,name,spec,type`;
  const { headers, body } = await ask(path, withKey());
  expect(JSON.parse(body)).toEqual({
    metadata: {},
    items: [{ metadata: { name: 'a' }, spec: { type: 'Batch' } }],
  });
  const tag = String(headers['etag']);
  expect(await ask(path, { ...withKey(), 'if-none-match': tag })).toMatchObject({ status: 304, body: '' });
  expect((await ask(path, { 'if-none-match': tag })).status).toBe(401);
});

async function createTask(name: string, cpu: string, spec = {}): Promise<void> {
  const containers = [{ name: 'main', command: ['true'], resources: { requests: { cpu } } }];
  const metadata = { namespace: 'default', name };
  await plane.client.create(Task, { metadata, spec: { priorityClassName: 'batch', containers, ...spec } });
}

test('the dashboard explains why a task is pending', async () => {
  const why = async (name: string) => JSON.parse((await ask(`/why/default/${name}`, withKey())).body);
  await plane.addNode('n1');
  await createTask('huge', '100');
  expect(await why('huge')).toMatchObject({
    fits: false,
    counterfactuals: [{ text: 'if it requested cpu <= 8', node: 'n1' }],
  });
  await createTask('large', '8');
  expect(await why('large')).toMatchObject({
    message: 'it would fit on n1 now, but no scheduler named default-scheduler is running',
  });
  await createTask('launched', '1', { schedulerName: 'frameworks' });
  const spec = {
    holderIdentity: 'a',
    renewTime: microTimestamp(systemClock.now()),
    leaseDurationSeconds: 60,
  };
  await plane.client.create(Lease, { metadata: masterLease, spec });
  expect(await why('launched')).toMatchObject({
    message: 'it would fit on n1 now, but its scheduler (frameworks) has not processed it yet',
  });
  await createTask('lowly', '8', { priorityClassName: 'best-effort' });
  const bind = { namespace: 'default', name: 'lowly', node: 'n1' };
  await plane.client.commit({ mode: 'Incremental', binds: [bind] });
  expect(await why('large')).toMatchObject({
    message: 'it will be placed on n1 by preempting default/lowly',
  });
});

test("actions require the key, the dashboard's own origin and a valid body", async () => {
  const { origin } = new URL(/http\S+/.exec(printed)![0]);
  const type = { 'content-type': 'application/json' };
  const action = { action: 'scale', target: 'job/a', namespace: 'default', replicas: 3 };
  const act = (headers: Record<string, string>, body: unknown = action) =>
    ask('/actions', headers, { method: 'POST', body: JSON.stringify(body) });
  const own = { ...withKey(), ...type, origin };
  expect(await act(own)).toMatchObject({ status: 200, body: `${JSON.stringify(action)}\n` });
  expect((await act({ ...type, origin })).status).toBe(401);
  expect((await act({ ...withKey(), ...type })).status).toBe(403);
  expect((await act({ ...own, origin: 'http://evil.example' })).status).toBe(403);
  expect((await act({ ...own, 'content-type': 'text/plain' })).status).toBe(415);
  for (const [field, value] of Object.entries({ action: '', target: 'job/../a', replicas: -1, force: 'yes' }))
    expect((await act(own, { ...action, [field]: value })).body, field).toContain(`${field}: must `);
  expect((await act(own, [])).status).toBe(400);
  expect((await ask('/actions', { ...withKey(), origin }, { method: 'POST' })).status).toBe(400);
  expect(await act(own, { ...action, action: 'explode' })).toMatchObject({
    status: 400,
    body: expect.stringContaining('there is no action'),
  });
  expect((await ask('/actions?target=job/a', withKey())).body).toBe('["restart"]');
});

test('the dashboard returns the timeline of an object', async () => {
  const { body } = await ask('/timeline?target=job/a&namespace=default', withKey());
  expect(JSON.parse(body)).toEqual([{ target: 'job/a', namespace: 'default' }]);
});

test("a shell requires the key and the dashboard's own origin", async () => {
  const { host, origin, hash } = new URL(/http\S+/.exec(printed)![0]);
  const key = hash.slice('#key='.length);
  const end = (from: string, protocols: string[], path = '/shell/default/a/main'): Promise<string> =>
    new Promise((resolve) => {
      const socket = new WebSocket(`ws://${host}${path}`, protocols, { origin: from });
      socket.on('close', (_code, reason) => resolve(String(reason)));
      socket.on('error', ({ message }) => resolve(message));
    });
  expect(await end(origin, ['gantry.shell', key])).toBe('no shell in a');
  for (const protocols of [['gantry.shell', 'guessed'], ['gantry.shell'], ['other', key], []])
    expect(await end(origin, protocols)).toContain('401');
  expect(await end('http://evil.example', ['gantry.shell', key])).toContain('403');
  expect(await end(origin, ['gantry.shell', key], '/shell/default/../a/main')).toContain('404');
});
