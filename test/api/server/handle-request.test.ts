/** Request handling apart from the response: audit records, dry runs and the lane that limits a request. */
import { afterAll, beforeAll, beforeEach, expect, test } from 'vitest';
import type { AuditRecord } from '../../../api/server/access/audit.ts';
import { addNode, configMapDraft, configMaps, TestServer, taskDraft, tasks } from './test-server.ts';

const audit: AuditRecord[] = [];
let server: TestServer;
beforeAll(async () => {
  server = await TestServer.start({
    audit: { write: (record) => void audit.push(record), close: async () => {} },
  });
  await server.post(configMaps, configMapDraft('kept'));
});
afterAll(() => server.close());
beforeEach(() => void audit.splice(0));

const dryBody = { dryRun: ['All'] };

test.each<[string, string, object | undefined, boolean]>([
  ['POST', `${configMaps}?dryRun=All`, configMapDraft('tried'), true],
  ['POST', `${configMaps}?dryRun=`, configMapDraft('made'), false],
  ['PUT', `${configMaps}/kept?dryRun=All`, configMapDraft('kept'), true],
  ['DELETE', `${configMaps}/kept?dryRun=All`, undefined, true],
  ['DELETE', `${configMaps}/kept`, dryBody, true],
  ['DELETE', configMaps, dryBody, true],
  ['DELETE', `${configMaps}/made?dryRun=`, undefined, false],
])('the audit log records whether %s %s %j is a dry run', async (method, url, body, dryRun) => {
  const { status } = await server.raw(method, url, body);
  expect(audit).toMatchObject([{ code: status, dryRun }]);
  expect(status).toBeLessThan(300);
  expect((await server.get(`${configMaps}/kept`)).status).toBe(200);
});

test('bindings and transactions reject dryRun and change nothing', async () => {
  await addNode(server, 'n1', { cpu: '1', pods: '10' });
  await server.post(tasks, taskDraft('waiting'));
  const bind = { target: { name: 'n1' } };
  const operations = [{ method: 'POST', path: configMaps, body: configMapDraft('dry') }];
  const answers = [
    await server.post(`${tasks}/waiting/binding?dryRun=All`, bind),
    await server.post('/apis/gantry.dev/v1/transactions?dryRun=All', { operations }),
  ];
  expect(answers.map(({ status }) => status)).toEqual([400, 400]);
  expect((await server.get(`${tasks}/waiting`)).body.spec.nodeName).toBeUndefined();
  expect((await server.get(`${configMaps}/dry`)).status).toBe(404);
});

test('the audit log records the impersonator, also within a transaction', async () => {
  const operations = [{ method: 'POST', path: configMaps, body: configMapDraft('joint') }];
  const { status } = await server.server.handle({
    method: 'POST',
    url: '/apis/gantry.dev/v1/transactions',
    headers: { 'impersonate-user': 'ann', 'impersonate-group': 'system:masters' },
    body: Buffer.from(JSON.stringify({ operations })),
    certificate: { commonName: 'root', organizations: ['system:masters'] },
    signal: new AbortController().signal,
  });
  expect(status).toBe(200);
  const who = { user: 'ann', impersonator: 'root' };
  expect(audit).toMatchObject([
    { ...who, resource: 'configmaps' },
    { ...who, resource: 'transactions.gantry.dev' },
  ]);
});

test.each([
  ['kube-system', 0],
  ['kube-node-lease', 0],
  ['default', 50],
])("of one user's 150 concurrent lease writes in %s, the server rejects %i", async (namespace, refused) => {
  const url = `/apis/coordination.k8s.io/v1/namespaces/${namespace}/leases/none`;
  const answers = await Promise.all(Array.from({ length: 150 }, () => server.mergePatch(url, {})));
  expect(answers.filter(({ status }) => status === 429)).toHaveLength(refused);
});
