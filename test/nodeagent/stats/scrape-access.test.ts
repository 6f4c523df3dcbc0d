/** Tests bearer tokens on the agent's real HTTPS server, with the real API server answering the reviews. */
import { type RequestOptions, request } from 'node:https';
import { afterAll, afterEach, beforeAll, beforeEach, expect, it } from 'vitest';
import {
  ClusterRole,
  ClusterRoleBinding,
  Namespace,
  RoleBinding,
  ServiceAccount,
} from '../../../api/kinds/resources.ts';
import { ApiError } from '../../../api/meta/api-error.ts';
import {
  createCertificateAuthority,
  issueCertificate,
  type KeyPair,
} from '../../../api/server/access/pki.ts';
import type { Client } from '../../../client/client.ts';
import { VirtualClock } from '../../../lib/clock.ts';
import { silentLogger } from '../../../lib/logger.ts';
import { AgentServer } from '../../../nodeagent/server.ts';
import { ScrapeAccess } from '../../../nodeagent/stats/scrape-access.ts';
import type { StreamServer } from '../../../nodeagent/streams/stream-server.ts';
import { ControlPlane } from '../../controllers/control-plane.ts';
import { eventually } from '../../kit/eventually.ts';

const metricsPaths = ['/metrics', '/metrics/cadvisor', '/metrics/probes', '/metrics/resource'];
const tokens = { scraper: '', elsewhere: '', tenant: '', everything: '', revoked: '' };
let plane: ControlPlane;
let authority: KeyPair;
let serving: KeyPair;
let clock: VirtualClock;
let access: ScrapeAccess;
let server: AgentServer;
let port = 0;
let reviews = 0;
let isApiServerDown = false;

const issue = (by: KeyPair, commonName: string, organizations: string[] = []) =>
  issueCertificate(by, { commonName, organizations, hosts: ['127.0.0.1'], usage: 'both', days: 1 });

beforeAll(async () => {
  plane = await ControlPlane.start();
  authority = await createCertificateAuthority();
  serving = await issue(authority, 'system:node:n1', ['system:nodes']);
  const { client } = plane;
  const namespace = 'team';
  await client.create(Namespace, { metadata: { name: namespace } });
  for (const node of ['n1', 'n2']) {
    const rules = [{ verbs: ['get'], apiGroups: [''], resources: ['nodes/metrics'], resourceNames: [node] }];
    await client.create(ClusterRole, { metadata: { name: node }, rules });
  }
  const roles = {
    scraper: 'n1',
    elsewhere: 'n2',
    tenant: 'cluster-admin',
    everything: 'cluster-admin',
    revoked: 'n1',
  };
  for (const [name, role] of Object.entries(roles)) {
    await client.create(ServiceAccount, { metadata: { namespace, name } });
    const subjects = [{ kind: 'ServiceAccount' as const, namespace, name }];
    const binding = { subjects, roleRef: { kind: 'ClusterRole' as const, name: role } };
    if (name === 'tenant') await client.create(RoleBinding, { metadata: { namespace, name }, ...binding });
    else await client.create(ClusterRoleBinding, { metadata: { name }, ...binding });
    const path = `/api/v1/namespaces/${namespace}/serviceaccounts/${name}/token`;
    const answer = await client.raw(path, { method: 'POST', body: { spec: {} } });
    tokens[name as keyof typeof tokens] = (answer as { status: { token: string } }).status.token;
  }
  await untilAllowed('revoked', true);
});
afterAll(() => plane.stop());

/** Waits until the API server's authorizer has seen the account's ClusterRoleBinding come or go. */
function untilAllowed(account: string, expected: boolean): Promise<unknown> {
  const resourceAttributes = { verb: 'get', resource: 'nodes', subresource: 'metrics', name: 'n1' };
  const body = { spec: { user: `system:serviceaccount:team:${account}`, resourceAttributes } };
  return eventually('the binding applies', async () => {
    const review = await plane.client.raw('/apis/authorization.k8s.io/v1/subjectaccessreviews', {
      method: 'POST',
      body,
    });
    return (review as { status: { allowed: boolean } }).status.allowed === expected;
  });
}

beforeEach(async () => {
  [clock, reviews, isApiServerDown] = [new VirtualClock(), 0, false];
  const raw: Client['raw'] = async (path, options) => {
    if (isApiServerDown) throw new ApiError('ServiceUnavailable', 'connection refused');
    reviews++;
    return plane.clientOfNode('n1').raw(path, options);
  };
  access = new ScrapeAccess({ client: { raw }, node: 'n1', clock, logger: silentLogger });
  server = new AgentServer({
    nodeName: 'n1',
    tls: { ca: authority.certPem, cert: serving.certPem, key: serving.keyPem },
    runtime: { logRotation: 'reopen' },
    records: () => [],
    logDirectory: '/nowhere',
    parts: [{ serve: (routes) => void routes.get('/images', async () => ({})) }],
    stats: {
      summary: async () => ({}),
      resourceMetrics: async () => '',
      containerMetrics: async () => '',
      claimMetrics: async () => '',
      probeMetrics: () => '',
    },
    streams: { accept: () => expect.unreachable(), close: async () => {} } as unknown as StreamServer,
    scrapers: access,
    logger: silentLogger,
  });
  port = await server.listen('127.0.0.1', 0);
});
afterEach(() => server.close());

function statusOf(
  path: string,
  token?: string,
  { headers, ...options }: RequestOptions = {},
): Promise<number> {
  const all = { ...headers, ...(token === undefined ? {} : { authorization: `Bearer ${token}` }) };
  return new Promise((resolve, reject) => {
    const place = { host: '127.0.0.1', port, path, ca: authority.certPem, agent: false };
    request({ ...place, headers: all, ...options }, (answer) => resolve(answer.resume().statusCode ?? 0))
      .on('error', reject)
      .end();
  });
}

it('nodes/metrics opens the metrics, and nodes/stats is needed for the summary', async () => {
  for (const path of metricsPaths) expect(await statusOf(path, tokens.scraper)).toBe(200);
  expect(await statusOf('/stats/summary', tokens.scraper)).toBe(403);
  expect(await statusOf('/stats/summary?only_cpu_and_memory=true', tokens.everything)).toBe(200);
});

it("a namespace's administrator, another node's scraper and an invalid token get nothing", async () => {
  for (const path of [...metricsPaths, '/stats/summary']) {
    const callers = [tokens.tenant, tokens.elsewhere, 'invalid', undefined];
    expect(await Promise.all(callers.map((token) => statusOf(path, token)))).toEqual([403, 403, 401, 401]);
  }
});

it('no other route accepts a token, even that of a cluster administrator', async () => {
  const others = [
    '/healthz',
    '/images',
    '/release',
    '/logs/team/web/main',
    '/metrics/../images',
    '/metrics/x',
    '/%E0',
  ];
  for (const path of others) expect(await statusOf(path, tokens.everything)).toBe(401);
  expect(await statusOf('/metrics', tokens.everything, { method: 'POST' })).toBe(401);
  const headers = { connection: 'upgrade', upgrade: 'websocket' };
  for (const path of ['/exec/team/web/main', '/metrics'])
    expect(await statusOf(path, tokens.everything, { headers })).toBe(403);
  expect(reviews).toBe(0);
});

it('client certificates work without the API server, and one of another CA is disconnected', async () => {
  isApiServerDown = true;
  const as = ({ certPem: cert, keyPem: key }: KeyPair) => statusOf('/images', undefined, { cert, key });
  expect(await as(await issue(authority, 'gantry-admin', ['system:masters']))).toBe(200);
  expect(await as(serving)).toBe(403);
  const forged = await issue(await createCertificateAuthority(), 'gantry-admin', ['system:masters']);
  await expect(as(forged)).rejects.toThrow();
});

it('a decision is shared and cached, and a revoked permission ends after two minutes', async () => {
  await Promise.all(metricsPaths.map((path) => statusOf(path, tokens.revoked)));
  await plane.client.delete(ClusterRoleBinding, { name: 'revoked' });
  await untilAllowed('revoked', false);
  expect([await statusOf('/metrics', tokens.revoked), reviews]).toEqual([200, 2]);
  await clock.advance(120_000);
  expect(await statusOf('/metrics', tokens.revoked)).toBe(403);
});

it('a token is refused while the API server is down, and the failure is not cached', async () => {
  isApiServerDown = true;
  expect(await statusOf('/metrics', tokens.scraper)).toBe(503);
  isApiServerDown = false;
  expect(await statusOf('/metrics', tokens.scraper)).toBe(200);
});

it('unknown tokens cause a limited number of reviews, and do not lock out a known scraper', async () => {
  const reasonOf = (token: string, remoteAddress: string): Promise<string> =>
    access
      .admit({
        method: 'GET',
        url: '/metrics',
        headers: { authorization: `Bearer ${token}` },
        socket: { remoteAddress },
      })
      .then(
        () => 'allowed',
        (error: ApiError) => error.reason,
      );
  expect(await reasonOf(tokens.scraper, 'a')).toBe('allowed');
  await clock.advance(120_000);
  reviews = 0;
  for (let at = 0; at < 20; at++) await reasonOf(`a${at}`, 'a');
  expect(reviews).toBe(10);
  for (let at = 0; at < 300; at++) await reasonOf(`b${at}`, `b${at}`);
  expect(reviews).toBe(50);
  expect(await reasonOf('one-more', 'c')).toBe('TooManyRequests');
  expect(await reasonOf(tokens.scraper, 'a')).toBe('allowed');
});
