/**
 * Tests how the API server validates and serves all versions of the Gateway API kinds, and which columns
 * kubectl prints for them.
 */
import { afterAll, beforeAll, describe, expect, it } from 'vitest';
import { conditionOf, definitions, untilCondition, untilGone } from '../../server/reconcilers/crontab.ts';
import { TestServer } from '../../server/test-server.ts';

let server: TestServer;
beforeAll(async () => {
  server = await TestServer.start();
});
afterAll(() => server.close());

const group = 'gateway.networking.k8s.io';
const inDefault = (resource: string, version = 'v1') =>
  `/apis/${group}/${version}/namespaces/default/${resource}`;
const asTable = { headers: { accept: 'application/json;as=Table;v=v1;g=meta.k8s.io' } };
const strictly = '?fieldValidation=Strict';
const listener = (fields: object = {}) => ({ name: 'http', port: 80, protocol: 'HTTP', ...fields });
const gateway = (...listeners: object[]) => ({ gatewayClassName: 'gantry', listeners });
const certificate = { certificateRefs: [{ name: 'shop' }] };

describe('kubectl prints the columns of', () => {
  it.each<[string, string, object, unknown[]]>([
    ['a gateway', inDefault('gateways'), { spec: gateway(listener()) }, ['gantry', '', 'Unknown']],
    [
      'a GatewayClass',
      `/apis/${group}/v1/gatewayclasses`,
      { spec: { controllerName: 'example.com/gateways', description: 'theirs' } },
      ['example.com/gateways', 'Unknown'],
    ],
    [
      'a route for HTTP',
      inDefault('httproutes'),
      { spec: { hostnames: ['a.example', '*.b.example'] } },
      ['["a.example","*.b.example"]'],
    ],
    ['a route for gRPC', inDefault('grpcroutes'), { spec: {} }, ['']],
    [
      'a route for TLS',
      inDefault('tlsroutes'),
      { spec: { hostnames: ['a.example'], rules: [{ backendRefs: [{ name: 'web', port: 443 }] }] } },
      [],
    ],
    [
      'a grant',
      inDefault('referencegrants'),
      {
        spec: { from: [{ group, kind: 'HTTPRoute', namespace: 'a' }], to: [{ group: '', kind: 'Service' }] },
      },
      [],
    ],
  ])('%s', async (_what, path, fields, cells) => {
    const { status, body } = await server.post(`${path}${strictly}`, {
      metadata: { generateName: 'x-' },
      ...fields,
    });
    expect([status, body.message]).toEqual([201, undefined]);
    const table = await server.get(`${path}/${body.metadata.name}`, asTable);
    expect(table.body.rows[0].cells.slice(1, 1 + cells.length)).toEqual(cells);
  });
});

it('an HTTPRoute gets the defaults of the published CRD', async () => {
  const { body } = await server.post(inDefault('httproutes'), {
    metadata: { name: 'filled' },
    spec: { parentRefs: [{ name: 'web' }], rules: [{ backendRefs: [{ name: 'web', port: 80 }] }] },
  });
  expect(body.spec).toEqual({
    parentRefs: [{ group, kind: 'Gateway', name: 'web' }],
    rules: [
      {
        matches: [{ path: { type: 'PathPrefix', value: '/' } }],
        backendRefs: [{ group: '', kind: 'Service', name: 'web', port: 80, weight: 1 }],
      },
    ],
  });
});

it.each([
  [
    'referencegrants',
    'v1beta1',
    { from: [{ group, kind: 'Gateway', namespace: 'a' }], to: [{ group: '', kind: 'Secret' }] },
  ],
  ['gateways', 'v1beta1', gateway(listener())],
  ['tcproutes', 'v1alpha2', { rules: [{ backendRefs: [{ name: 'db', port: 5432 }] }] }],
  ['tlsroutes', 'v1alpha2', { rules: [{ backendRefs: [{ name: 'db', port: 5432 }] }] }],
])('%s are the same objects in version %s and in v1', async (resource, version, spec) => {
  const apiVersion = `${group}/${version}`;
  const sent = { apiVersion, metadata: { name: 'older' }, spec };
  const made = await server.post(`${inDefault(resource, version)}${strictly}`, sent);
  expect([made.status, made.body.message, made.body.apiVersion]).toEqual([201, undefined, apiVersion]);
  const newer = await server.get(`${inDefault(resource)}/older`);
  expect(newer.body).toEqual({ ...made.body, apiVersion: `${group}/v1` });
});

describe('validation', () => {
  const rule = (fields: object) => ({ rules: [fields] });
  const redirect = { type: 'RequestRedirect', requestRedirect: { scheme: 'https' } };
  const shorter = {
    type: 'URLRewrite',
    urlRewrite: { path: { type: 'ReplacePrefixMatch', replacePrefixMatch: '/' } },
  };
  it.each<[string, object, string]>([
    ['gateways', gateway(listener({ tls: certificate })), 'spec.listeners[0].tls: '],
    ['gateways', gateway(listener({ protocol: 'TLS' })), 'spec.listeners[0].tls: '],
    [
      'gateways',
      gateway(listener({ protocol: 'HTTPS', tls: {} })),
      'certificateRefs or options must be specified',
    ],
    [
      'gateways',
      gateway(listener({ protocol: 'HTTPS', tls: { mode: 'Passthrough' } })),
      'tls mode must be Terminate',
    ],
    [
      'gateways',
      gateway(listener({ protocol: 'TCP', hostname: 'a.example' })),
      'spec.listeners[0].hostname: ',
    ],
    [
      'gateways',
      gateway(listener(), listener({ name: 'other' })),
      'Combination of port, protocol and hostname',
    ],
    ['gateways', gateway(listener({ hostname: 'a b' })), 'spec.listeners[0].hostname: '],
    ['httproutes', { hostnames: ['a.*.example'] }, 'spec.hostnames[0]: '],
    ['httproutes', rule({ matches: [{ path: { value: 'a' } }] }), 'spec.rules[0].matches[0].path.value: '],
    ['httproutes', rule({ matches: [{ path: { value: '/a//b' } }] }), "must not contain '//'"],
    ['httproutes', rule({ filters: [redirect, redirect] }), 'RequestRedirect filter cannot be repeated'],
    [
      'httproutes',
      rule({ filters: [{ type: 'URLRewrite' }] }),
      'spec.rules[0].filters[0].urlRewrite: Required value',
    ],
    [
      'httproutes',
      rule({ filters: [redirect], backendRefs: [{ name: 'web', port: 80 }] }),
      'together with backendRefs',
    ],
    ['httproutes', rule({ filters: [shorter], matches: [{}, {}] }), 'exactly one PathPrefix match'],
    ['httproutes', rule({ timeouts: { request: '1s', backendRequest: '1m' } }), 'cannot be longer than'],
    ['httproutes', rule({ timeouts: { request: '1 s' } }), 'spec.rules[0].timeouts.request: '],
    ['httproutes', { parentRefs: [{ name: 'a' }, { name: 'a' }] }, 'sectionName or port must be specified'],
    ['httproutes', { rules: [{ name: 'a' }, { name: 'a' }] }, 'Rule name must be unique'],
    ['grpcroutes', rule({ matches: [{ method: {} }] }), "One or both of 'service' or 'method'"],
    ['tcproutes', { rules: [] }, 'spec.rules: '],
  ])('rejects invalid %s and reports the problem: %j', async (resource, spec, message) => {
    const { status, body } = await server.post(inDefault(resource), { metadata: { name: 'wrong' }, spec });
    expect(body.message).toContain(message);
    expect(status).toBe(422);
  });
});

describe('a Gateway API CRD installed by a chart or by standard-install.yaml', () => {
  const name = `httproutes.${group}`;
  const version = (word: string, storage: boolean) => ({
    name: word,
    served: true,
    storage,
    schema: {
      openAPIV3Schema: { type: 'object', 'x-kubernetes-validations': [{ rule: 'notYetKnown(self)' }] },
    },
  });
  const definition = {
    metadata: { name, annotations: { 'api-approved.kubernetes.io': 'https://example.com' } },
    spec: {
      group,
      scope: 'Namespaced',
      names: { kind: 'HTTPRoute', listKind: 'HTTPRouteList', plural: 'httproutes', singular: 'httproute' },
      versions: [version('v1', true), version('v1beta1', false)],
    },
  };

  it('becomes Established, has no effect, and leaves the routes in place when it is deleted', async () => {
    const spec = { hostnames: ['kept.example'] };
    await server.post(inDefault('httproutes'), { metadata: { name: 'kept' }, spec });
    expect((await server.post(definitions, definition)).status).toBe(201);
    await untilCondition(server, name, 'Established', 'True');
    expect(await conditionOf(server, name, 'NamesAccepted')).toMatchObject({
      status: 'True',
      reason: 'BuiltIn',
    });
    const isKept = async () => {
      const { body } = await server.get(`${inDefault('httproutes')}/kept`);
      expect(body.spec).toMatchObject(spec);
    };
    await isKept();
    await server.delete(`${definitions}/${name}`);
    await untilGone(server, name);
    await isKept();
    const next = await server.post(inDefault('httproutes'), { metadata: { name: 'next' }, spec });
    expect(next.status).toBe(201);
  });
});
