/** Which requests the audit log records, by default and under a Policy, and what its lines contain. */
import { readFileSync } from 'node:fs';
import { afterAll, beforeAll, beforeEach, describe, expect, it } from 'vitest';
import { ApiError } from '../../../../api/meta/api-error.ts';
import type { AuditRecord } from '../../../../api/server/access/audit.ts';
import {
  type AuditPolicy,
  type AuditRule,
  defaultAuditPolicy,
  parseAuditPolicy,
} from '../../../../api/server/access/audit-policy.ts';
import type { ApiRequest } from '../../../../api/server/http/request.ts';
import { codeBlocksIn } from '../../../docs/manual.ts';
import { configMapDraft, configMaps, TestServer, take, tasks } from '../test-server.ts';

const secrets = '/api/v1/namespaces/default/secrets';
const marker = 'marker-that-must-stay-secret';
const encodedMarker = Buffer.from(marker).toString('base64');
const eve = { name: 'eve', groups: ['team-e', 'system:authenticated'] };
const records: AuditRecord[] = [];
let policy: AuditPolicy;
let server: TestServer;

beforeAll(async () => {
  policy = defaultAuditPolicy;
  const audit = { write: (record: AuditRecord) => void records.push(record), close: async () => {} };
  server = await TestServer.start({ audit, auditPolicy: () => policy });
  await server.post(secrets, { metadata: { name: 'db' }, stringData: { password: marker } });
  await server.post(configMaps, configMapDraft('settings'));
});
afterAll(() => server.close());
beforeEach(() => {
  policy = defaultAuditPolicy;
  records.length = 0;
});

/** Sends a request that is authenticated only by the credentials in `request`, like a network request. */
const send = (url: string, request: Partial<ApiRequest> = {}) =>
  server.server.handle({
    method: 'GET',
    url,
    headers: {},
    body: Buffer.alloc(0),
    signal: new AbortController().signal,
    ...request,
  });
const root = { commonName: 'root', organizations: ['system:masters'] };

describe('the default policy', () => {
  it.each<[string, Partial<AuditRecord>]>([
    [`${secrets}/db`, { verb: 'get', resource: 'secrets', namespace: 'default', name: 'db', code: 200 }],
    ['/api/v1/secrets', { verb: 'list', resource: 'secrets', namespace: undefined }],
    [`${secrets}/db?versions=true`, { name: 'db', query: { versions: 'true' } }],
    [`${secrets}?at=1`, { verb: 'list', query: { at: '1' } }],
    [`${secrets}/db?asOf=1`, { name: 'db', query: { asOf: '1' } }],
    [`${secrets}/db?resourceVersion=1&resourceVersionMatch=Exact`, { query: { resourceVersion: '1' } }],
    [`${tasks}/web/log?container=main`, { subresource: 'log', query: { container: 'main' } }],
    ['/api/v1/namespaces/default/pods/web/log', { resource: 'pods', subresource: 'log' }],
    ['/backup', { verb: 'get', resource: '', path: '/backup', code: 200 }],
    ['/backup/', { path: '/backup', code: 200 }],
    ['/secret-keys/content', { path: '/secret-keys/content', code: 200 }],
  ])('records GET %s once', async (url, line) => {
    await server.get(url);
    expect(records).toMatchObject([{ user: 'gantry-admin', ...line }]);
  });

  it('records a restore', async () => {
    const { status } = await server.post('/restore', Buffer.from('not a backup'));
    expect(records).toMatchObject([{ verb: 'post', path: '/restore', code: status }]);
  });

  it('records the start and the end of a watch of Secrets', async () => {
    const stop = new AbortController();
    await take(server.watch('/api/v1/watch/namespaces/default/secrets/db', { signal: stop.signal }), 1);
    expect(records).toMatchObject([{ verb: 'watch', query: { fieldSelector: 'metadata.name=db,' } }]);
    stop.abort();
    expect(records.map(({ stage }) => stage)).toEqual([undefined, 'ended']);
  });

  it('leaves out other reads that are allowed', async () => {
    for (const url of [configMaps, `${configMaps}/none`, '/healthz', '/apis', '/metrics', '/journal', '/ui/'])
      await server.get(url);
    expect(records).toEqual([]);
  });

  it('records denied requests, also those without a valid identity', async () => {
    await server.get(configMaps, { user: eve });
    await server.get('/metrics', { user: eve });
    await send(configMaps, { remoteAddress: '192.0.2.7' });
    await send(configMaps, { headers: { authorization: `Bearer ${marker}` } });
    const certificate = { commonName: 'eve', organizations: [] };
    await send(configMaps, { certificate, headers: { 'impersonate-user': 'root' } });
    expect(records).toMatchObject([
      { user: 'eve', verb: 'list', resource: 'configmaps', code: 403, reason: 'Forbidden' },
      { user: 'eve', path: '/metrics', code: 403 },
      { user: 'system:anonymous', verb: 'list', code: 401, sourceIP: '192.0.2.7' },
      { user: 'system:anonymous', verb: 'list', code: 401, reason: 'Unauthorized' },
      { user: 'eve', code: 403 },
    ]);
    expect(JSON.stringify(records)).not.toContain(marker);
  });

  it('names created objects, also generated and rejected ones', async () => {
    await server.post(configMaps, configMapDraft('named'));
    await server.post(configMaps, configMapDraft('named'));
    const { body } = await server.post(configMaps, { metadata: { generateName: 'some-' } });
    expect(records).toMatchObject([
      { verb: 'create', name: 'named', code: 201 },
      { verb: 'create', name: 'named', code: 409 },
      { verb: 'create', name: body.metadata.name },
    ]);
  });

  it('records no Secret values and no tokens', async () => {
    await server.mergePatch(`${secrets}/db`, { stringData: { other: marker } });
    await server.mergePatch(`${secrets}/db`, { data: { invalid: `${marker}!` } });
    await server.get(`${secrets}/db?access_token=${marker}`);
    await server.post('/apis/authentication.k8s.io/v1/tokenreviews', { spec: { token: marker } });
    await server.post(`${tasks}/web/proxy/${marker}?uid=${marker}`, {});
    expect(records).toHaveLength(5);
    expect(JSON.stringify(records)).not.toMatch(new RegExp(`${marker}|${encodedMarker}`));
  });

  it('is the one that the documentation prints', async () => {
    const page = readFileSync(new URL('../../../../docs/security/audit.md', import.meta.url), 'utf8');
    const printed = codeBlocksIn(page)
      .filter(({ language }) => language === 'yaml')
      .map(({ code }) => parseAuditPolicy(code, 'docs'));
    const header = { apiVersion: 'audit.k8s.io/v1', kind: 'Policy' };
    expect(await Promise.all(printed)).toContainEqual({ ...header, ...defaultAuditPolicy });
  });
});

describe('a policy', () => {
  const follow = (...rules: AuditRule[]): void => {
    policy = { omitStages: ['RequestReceived'], rules };
  };

  it.each([
    '/healthz',
    '/version',
    '/apis',
    '/metrics',
    '/journal',
    '/measurements',
    '/backup',
    '/secret-keys',

    '/ui',
    '/ui/api/jobs',
    '/nothing',
    '/api/v1//pods',
    '*',
    configMaps,
    `${configMaps}/none?pretty=true`,
  ])('that matches everything records %s exactly once', async (url) => {
    follow({ level: 'Metadata' });
    const { status } = await server.get(url);
    expect(records).toMatchObject([{ code: status }]);
  });

  const pods = '/api/v1/namespaces/default/pods';
  const core = (resources: string[], resourceNames?: string[]) => ({
    resources: [{ resources, resourceNames }],
  });
  it.each<[Omit<AuditRule, 'level'>, string, boolean]>([
    [{ users: ['gantry-admin'] }, pods, true],
    [{ users: ['eve'] }, pods, false],
    [{ userGroups: ['other', 'system:masters'] }, pods, true],
    [{ userGroups: ['team-e'] }, pods, false],
    [{ verbs: ['list'] }, pods, true],
    [{ verbs: ['get'] }, pods, false],
    [{ namespaces: ['default'] }, pods, true],
    [{ namespaces: ['default'] }, '/api/v1/namespaces/default', true],
    [{ namespaces: ['default'] }, '/api/v1/nodes', false],
    [{ namespaces: [''] }, '/api/v1/nodes', true],
    [{ namespaces: [''] }, '/version', false],
    [core(['pods']), `${pods}/a`, true],
    [core(['pods']), `${pods}/a/status`, false],
    [core(['pods/status']), `${pods}/a/status`, true],
    [core(['pods/*']), `${pods}/a/status`, true],
    [core(['*/status']), `${pods}/a/status`, true],
    [core(['*/status']), `${pods}/a`, false],
    [core(['pods'], ['a']), `${pods}/a`, true],
    [core(['pods'], ['a']), `${pods}/b`, false],
    [core(['pods/status']), `${tasks}/a/status`, true],
    [{ resources: [{ group: 'gantry.dev', resources: ['tasks'] }] }, pods, true],
    [{ resources: [{ group: '' }] }, configMaps, true],
    [{ resources: [{ group: 'apps' }] }, configMaps, false],
    [{ resources: [{ group: '*', resources: ['configmaps'] }] }, configMaps, true],
    [{ nonResourceURLs: ['/health*'] }, '/healthz', true],
    [{ nonResourceURLs: ['/health'] }, '/healthz', false],
    [{ nonResourceURLs: ['*'] }, pods, false],
  ])('with the rule %j records GET %s: %s', async (rule, url, isRecorded) => {
    follow({ level: 'Metadata', ...rule });
    await server.get(url);
    expect(records).toHaveLength(isRecorded ? 1 : 0);
  });

  it('applies its first matching rule, and records denials unless that rule says None', async () => {
    follow({ level: 'None', ...core(['configmaps']) }, { level: 'Metadata', users: ['gantry-admin'] });
    await server.get(configMaps);
    await server.get(configMaps, { user: eve });
    await server.get(pods, { user: eve });
    expect(records).toMatchObject([{ user: 'eve', resource: 'pods', code: 403 }]);
  });

  it('cannot be evaded by impersonating a user whom it ignores', async () => {
    follow({ level: 'None', users: ['quiet'] }, { level: 'Metadata' });
    await send('/version', { certificate: root, headers: { 'impersonate-user': 'quiet' } });
    expect(records).toMatchObject([{ user: 'quiet', impersonator: 'root' }]);
  });

  it('records the stages that it does not omit', async () => {
    policy = {
      rules: [
        { level: 'Metadata', verbs: ['watch'], omitStages: ['ResponseStarted'] },
        { level: 'Metadata' },
      ],
    };
    await server.get(configMaps);
    const stop = new AbortController();
    await take(server.watch(`${configMaps}?watch=true`, { signal: stop.signal }), 1);
    stop.abort();
    expect(records.map(({ verb, stage, code }) => [verb, stage, code])).toEqual([
      ['list', 'received', 0],
      ['list', undefined, 200],
      ['watch', 'received', 0],
      ['watch', 'ended', 200],
    ]);
  });

  it('records bodies from the level Request on', async () => {
    const patch = { data: { mode: 'fast' } };
    for (const level of ['Metadata', 'Request', 'RequestResponse'] as const) {
      follow({ level, omitManagedFields: true });
      await server.mergePatch(`${configMaps}/settings`, patch, { headers: { accept: 'application/yaml' } });
    }
    expect(records.map(({ requestObject }) => requestObject)).toEqual([undefined, patch, patch]);
    expect(records.map(({ responseObject }) => responseObject)).toMatchObject([undefined, undefined, patch]);
    expect(JSON.stringify(records)).not.toContain('managedFields');
  });

  it("that records every body leaves out a volume's key", async () => {
    follow({ level: 'RequestResponse' });
    const [system, name] = ['/api/v1/namespaces/kube-system/secrets', 'volume-key-pvc-1-0123abcd'];
    const data = { key: encodedMarker };
    await server.post(system, { metadata: { name }, type: 'gantry.dev/volume-key', data });
    await server.mergePatch(`${system}/${name}`, { data });
    for (const url of [`${system}/${name}`, `${system}/${name}?versions=true`, '/api/v1/secrets'])
      await server.get(url);
    expect(records.map(({ code }) => code)).toEqual([201, 200, 200, 200, 200]);
    expect(JSON.stringify(records)).not.toContain(encodedMarker);
  });

  it('that keeps Secrets at Metadata also keeps them out of the line of a transaction', async () => {
    follow({ level: 'Metadata', ...core(['secrets']) }, { level: 'RequestResponse' });
    const body = { metadata: { name: 'joint' }, data: { password: encodedMarker } };
    await server.post('/apis/gantry.dev/v1/transactions', {
      operations: [{ method: 'POST', path: secrets, body }],
    });
    await server.get('/secret-keys/content');
    expect(records).toMatchObject([{ name: 'joint', code: 201 }, { code: 200 }, { code: 200 }]);
    expect(JSON.stringify(records)).not.toMatch(/requestObject|responseObject/);
  });
});

it.each([
  ['rules: [{level: Everything}]', 'rules[0].level: '],
  ['rules: [{level: None}, {verbs: [get]}]', 'rules[1].level: '],
  ['rules: [{level: None, user: [ann]}]', 'rules[0].user: unknown field'],
  ['rules: [{level: None, omitStages: [Never]}]', 'rules[0].omitStages[0]: '],
  ['rules: [{level: None, nonResourceURLs: [/a*/b]}]', 'rules[0].nonResourceURLs[0]: "/a*/b" must'],
  ['rules: [{level: None, nonResourceURLs: [/a], namespaces: [b]}]', 'rules[0].nonResourceURLs: cannot'],
  ['rules: [{level: None, resources: [{group: apps/v1}]}]', 'rules[0].resources[0].group: "apps/v1" must'],
  ['rules: [{level: None, resources: [{resourceNames: [a]}]}]', 'rules[0].resources[0].resourceNames: '],
  ['rules: []', 'rules: '],
  ['rules: [', 'is not valid YAML'],
])('a policy with %s is rejected with the path of the field', async (text, problem) => {
  const error = await parseAuditPolicy(
    `apiVersion: audit.k8s.io/v1\nkind: Policy\n${text}`,
    'audit.yaml',
  ).catch((thrown: unknown) => thrown);
  expect(error).toBeInstanceOf(ApiError);
  expect((error as ApiError).message).toMatch(/^audit\.yaml/);
  expect((error as ApiError).message).toContain(problem);
});
