/** YAML and pretty-printed responses, and requests for unsupported formats. */
import { afterAll, beforeAll, describe, expect, it } from 'vitest';
import { parse } from 'yaml';
import { configMapDraft, configMaps, TestServer } from '../test-server.ts';

let server: TestServer;
beforeAll(async () => {
  server = await TestServer.start();
  await server.post(configMaps, configMapDraft('a', { answer: 'yes', port: '0777' }));
});
afterAll(() => server.close());

const yaml = { headers: { accept: 'application/yaml' } };
const table = 'application/json;as=Table;v=v1;g=meta.k8s.io';

describe('YAML', () => {
  it.each([
    'application/yaml',
    'application/json;q=0.5,application/yaml',
    'application/yaml,application/json',
  ])('is returned for Accept: %s, and has the same content as JSON', async (accept) => {
    const { headers, body } = await server.get(`${configMaps}/a`, { headers: { accept } });
    expect(headers['content-type']).toBe('application/yaml');
    const { body: json } = await server.get(`${configMaps}/a`);
    expect(parse(body, { version: '1.1' })).toEqual(json);
  });

  it('is available for lists, tables, errors and discovery', async () => {
    expect(parse((await server.get(configMaps, yaml)).body).kind).toBe('ConfigMapList');
    expect(parse((await server.get(`${configMaps}/none`, yaml)).body)).toMatchObject({ code: 404 });
    expect(parse((await server.get('/api/v1', yaml)).body).kind).toBe('APIResourceList');
    const accept = table.replace('json', 'yaml');
    expect(parse((await server.get(configMaps, { headers: { accept } })).body).kind).toBe('Table');
  });

  it('is accepted as a request body', async () => {
    const headers = { 'content-type': 'application/yaml' };
    const text = Buffer.from('apiVersion: v1\nkind: ConfigMap\nmetadata: {name: b}\ndata: {x: "1"}\n');
    expect((await server.raw('POST', configMaps, text, { headers })).status).toBe(201);
    expect((await server.get(`${configMaps}/b`)).body.data).toEqual({ x: '1' });
  });

  it('is not available for a watch', async () => {
    expect((await server.get(`${configMaps}?watch=1`, yaml)).status).toBe(406);
  });
});

it('JSON is pretty-printed on request', async () => {
  const response = await server.server.handle({
    method: 'GET',
    url: `${configMaps}/a?pretty=True`,
    headers: {},
    body: Buffer.alloc(0),
    user: { name: 'gantry-admin', groups: ['system:masters'] },
    signal: new AbortController().signal,
  });
  expect(String(response.body)).toMatch(/^\{\n {2}"apiVersion": "v1",\n/);
});

describe('a request that accepts an unsupported format', () => {
  const review = { spec: { resourceAttributes: { verb: 'get', resource: 'pods' } } };
  const reviews = '/apis/authorization.k8s.io/v1/selfsubjectaccessreviews';

  it.each([
    ['GET', configMaps, 'application/json;as=Table;v=v9;g=meta.k8s.io', undefined],
    ['POST', configMaps, 'application/json;as=Nonsense;v=v1;g=meta.k8s.io', configMapDraft('never')],
    ['POST', reviews, table, review],
    ['POST', '/api/v1/namespaces/default/serviceaccounts/default/token', table, {}],
  ])('%s %s is refused', async (method, url, accept, body) => {
    expect((await server.raw(method, url, body, { headers: { accept } })).status).toBe(406);
  });

  it('writes nothing when it is rejected', async () => {
    expect((await server.get(`${configMaps}/never`)).status).toBe(404);
  });

  it('succeeds if it also accepts a supported format', async () => {
    const headers = { accept: `${table},application/json` };
    expect((await server.post(reviews, review, { headers })).body.status.allowed).toBe(true);
  });
});
