/** Authentication with bootstrap tokens, which follows the rules of Kubernetes. */
import { afterAll, beforeAll, expect, it } from 'vitest';
import { openMemoryStore } from '../../../../api/store/memory-store.ts';
import { VirtualClock } from '../../../../lib/clock.ts';
import { TestServer } from '../test-server.ts';

const secrets = '/api/v1/namespaces/kube-system/secrets';
const reviews = '/apis/authentication.k8s.io/v1/selfsubjectreviews';
const tokenSecret = '0123456789abcdef';
const clock = new VirtualClock(Date.parse('2030-01-01T00:00:00Z'));
let server: TestServer;
let count = 0;

beforeAll(async () => {
  server = await TestServer.start({ clock, store: openMemoryStore({ clock }) });
});
afterAll(() => server.close());

/** Sends a request that is authenticated only by `token`, like a network request. */
async function as(token: string | undefined, method: string, url: string, body?: unknown) {
  const response = await server.server.handle({
    method,
    url,
    headers: {
      ...(body ? { 'content-type': 'application/json' } : {}),
      ...(token ? { authorization: `Bearer ${token}` } : {}),
    },
    body: Buffer.from(body ? JSON.stringify(body) : ''),
    signal: new AbortController().signal,
  });
  return { status: response.status, body: JSON.parse(String(response.body)) };
}

async function store(data: Record<string, string | undefined>, more: object = {}): Promise<string> {
  const id = `id${String(count++).padStart(4, '0')}`;
  const all = {
    'token-id': id,
    'token-secret': tokenSecret,
    'usage-bootstrap-authentication': 'true',
    ...data,
  };
  const { status } = await server.post(secrets, {
    metadata: { name: `bootstrap-token-${id}` },
    type: 'bootstrap.kubernetes.io/token',
    stringData: JSON.parse(JSON.stringify(all)),
    ...more,
  });
  expect(status).toBe(201);
  return `${id}.${tokenSecret}`;
}

it('a bootstrap token authenticates as its own user, with the groups in its Secret', async () => {
  const token = await store({ 'auth-extra-groups': 'system:bootstrappers:a,system:bootstrappers:b' });
  const { status, body } = await as(token, 'POST', reviews, {});
  expect(status).toBe(201);
  expect(body.status.userInfo).toMatchObject({
    username: `system:bootstrap:${token.slice(0, 6)}`,
    groups: [
      'system:bootstrappers',
      'system:bootstrappers:a',
      'system:bootstrappers:b',
      'system:authenticated',
    ],
  });
});

it.each([
  ['it has expired', { expiration: '2029-12-31T23:59:59Z' }, {}],
  ['its expiration is malformed', { expiration: 'tomorrow' }, {}],
  ['it is not enabled for authentication', { 'usage-bootstrap-authentication': undefined }, {}],
  ['a group is not a bootstrappers group', { 'auth-extra-groups': 'system:masters' }, {}],
  ['it has the id of another', { 'token-id': 'abcdef' }, {}],
  ['the secret is of another type', {}, { type: 'Opaque' }],
])('a bootstrap token is rejected when %s', async (_why, data, more) => {
  expect((await as(await store(data, more), 'POST', reviews, {})).status).toBe(401);
});

it('a bootstrap token stops working when it expires or is deleted', async () => {
  const [brief, deleted] = [await store({ expiration: '2030-01-01T01:00:00+00:30' }), await store({})];
  for (const token of [brief, deleted]) expect((await as(token, 'POST', reviews, {})).status).toBe(201);
  await clock.advance(30 * 60_000);
  await server.delete(`${secrets}/bootstrap-token-${deleted.slice(0, 6)}`);
  for (const token of [brief, deleted]) expect((await as(token, 'POST', reviews, {})).status).toBe(401);
  expect((await as(`${deleted.slice(0, 6)}.fedcba9876543210`, 'POST', reviews, {})).status).toBe(401);
});

it('a bootstrap token stops working as soon as it is deleted, even if a finalizer keeps its Secret', async () => {
  const token = await store({});
  const url = `${secrets}/bootstrap-token-${token.slice(0, 6)}`;
  await server.mergePatch(url, { metadata: { finalizers: ['example.com/hold'] } });
  expect((await as(token, 'POST', reviews, {})).status).toBe(201);
  expect((await server.delete(url)).body.metadata).toHaveProperty('deletionTimestamp');
  expect((await as(token, 'POST', reviews, {})).status).toBe(401);
});

it('a bootstrap token gives access only to certificate signing requests', async () => {
  const token = await store({});
  const requests = '/apis/certificates.k8s.io/v1/certificatesigningrequests';
  expect((await as(token, 'GET', requests)).status).toBe(200);
  for (const url of ['/api/v1/nodes', secrets, '/api/v1/namespaces/default/configmaps'])
    expect((await as(token, 'GET', url)).status).toBe(403);
});

it('an anonymous user can read the CA from cluster-info, but no other ConfigMap', async () => {
  server.server.advertise({ address: '10.0.0.1', port: 6443 }, () => 'PEM');
  await clock.advance(0);
  const maps = '/api/v1/namespaces/kube-public/configmaps';
  const { body } = await as(undefined, 'GET', `${maps}/cluster-info`);
  expect(JSON.parse(body.data.kubeconfig).clusters[0].cluster).toEqual({
    server: 'https://10.0.0.1:6443',
    'certificate-authority-data': Buffer.from('PEM').toString('base64'),
  });
  for (const url of [maps, `${maps}/kube-root-ca.crt`])
    expect((await as(undefined, 'GET', url)).status).toBe(401);
});
