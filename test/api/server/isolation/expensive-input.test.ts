// @module-tag ci
/** The API server refuses or paces what would keep shared processes busy (guarantee R14). */
import { afterAll, beforeAll, describe, expect, it } from 'vitest';
import type { User } from '../../../../api/server/user.ts';
import { systemClock } from '../../../../lib/clock.ts';
import { FairTurns } from '../../../../lib/fair-turns.ts';
import { admin, configMapDraft, configMaps, jobDraft, jobs, TestServer } from '../test-server.ts';

class RecordedTurns extends FairTurns {
  readonly tenants: string[] = [];

  override take(tenant: string): Promise<void> {
    this.tenants.push(tenant);
    return super.take(tenant);
  }
}

const turns = new RecordedTurns({ monotonicMs: () => 0, after: systemClock.after });
const ann: User = { name: 'ann', groups: ['system:authenticated'] };
const addOn = 'system:serviceaccount:kube-system:add-on';
const asAnn = { user: ann };
const times = <T>(count: number, make: (index: number) => T): T[] =>
  Array.from({ length: count }, (_, index) => make(index));
const mapOf = (count: number, value: string, prefix = 'k') =>
  Object.fromEntries(times(count, (index) => [`${prefix}${index}`, value]));
let server: TestServer;

beforeAll(async () => {
  server = await TestServer.start({ turns });
  await server.post('/api/v1/namespaces', { metadata: { name: 'other' } });
  await server.post('/apis/rbac.authorization.k8s.io/v1/clusterrolebindings', {
    metadata: { name: 'ann' },
    subjects: ['ann', addOn].map((name) => ({ kind: 'User', name })),
    roleRef: { kind: 'ClusterRole', name: 'edit' },
  });
});
afterAll(() => server.close());

describe('turns', () => {
  async function turnsOf(request: () => Promise<{ status: number }>): Promise<string[]> {
    turns.tenants.length = 0;
    expect((await request()).status).toBeLessThan(300);
    return [...turns.tenants];
  }

  it("are taken for a tenant's request, and again after each wait of a write", async () => {
    const user = 'user "ann"';
    expect(await turnsOf(() => server.post(configMaps, configMapDraft('paced'), asAnn))).toEqual([
      user,
      user,
    ]);
    expect(await turnsOf(() => server.get(configMaps, asAnn))).toEqual([user]);
    for (const query of ['?dryRun=All', ''])
      expect(
        await turnsOf(() => server.mergePatch(`${configMaps}/paced${query}`, { data: { a: '' } }, asAnn)),
      ).toEqual([user, user]);
  });

  it('are taken for each portion of a collection that is deleted', async () => {
    for (const name of ['a', 'b', 'c']) {
      const metadata = { name, labels: { size: 'large' } };
      await server.post(configMaps, { metadata, data: { a: 'x'.repeat(600_000) } });
    }
    const taken = await turnsOf(() =>
      server.delete(`${configMaps}?labelSelector=size=large`, undefined, asAnn),
    );
    expect(taken).toHaveLength(7);
  });

  it('are taken for each operation of a transaction', async () => {
    const operations = times(3, (index) => ({
      method: 'POST',
      path: configMaps,
      body: configMapDraft(`joint-${index}`),
    }));
    const taken = await turnsOf(() => server.post('/apis/gantry.dev/v1/transactions', { operations }, asAnn));
    expect(taken).toHaveLength(7);
  });

  it('count for the namespace if a component changes a large object, and never for an administrator', async () => {
    const user = { name: addOn, groups: [] };
    const labelled = { metadata: { labels: { a: 'b' } } };
    const large = jobDraft('large', {
      template: { spec: { containers: [{ name: 'a', command: ['x'.repeat(70_000)] }] } },
    });
    expect(await turnsOf(() => server.post(jobs, large, { user: admin }))).toEqual([]);
    await server.post(jobs, jobDraft('small'));
    expect(await turnsOf(() => server.mergePatch(`${jobs}/small`, labelled, { user }))).toEqual([]);
    expect(await turnsOf(() => server.mergePatch(`${jobs}/large`, labelled, { user }))).toEqual([
      'namespace "default"',
    ]);
  });
});

describe('the complexity of an object', () => {
  const withTask = (name: string, spec: object) =>
    jobDraft(name, { template: { spec: { containers: [{ name: 'a', command: ['true'] }], ...spec } } });

  it('is limited to 1,000 selector requirements', async () => {
    const fitting = await server.post(jobs, withTask('fits', { nodeSelector: mapOf(900, 'a') }), asAnn);
    expect(fitting.status).toBe(201);
    const { status, body } = await server.post(
      jobs,
      withTask('complex', { nodeSelector: mapOf(1001, 'a') }),
      asAnn,
    );
    expect([status, body.details.causes[0].field]).toEqual([422, 'spec.template.spec.nodeSelector']);
    expect(body.message).toContain('selector requirements, and may have at most 1000');
  });

  it('is limited to 100 resource names', async () => {
    const { status, body } = await server.post(
      '/apis/gantry.dev/v1/namespaces/default/reservations',
      { metadata: { name: 'r' }, spec: { resources: mapOf(101, '1', 'example.com/r') } },
      asAnn,
    );
    expect([status, body.details.causes[0].field]).toEqual([422, 'spec.resources']);
  });

  it("does not include a workflow's values", async () => {
    const value = { requests: mapOf(101, 'GET', '/page/') };
    const spec = {
      parameters: [{ name: 'load', type: 'object', default: value }],
      arguments: { load: value },
      steps: [{ name: 'ask', approval: {} }],
    };
    const workflows = '/apis/gantry.dev/v1/namespaces/default/workflows';
    expect((await server.post(workflows, { metadata: { name: 'values' }, spec }, asAnn)).status).toBe(201);
  });

  it('does not include the schema of a CustomResourceDefinition, which may describe many selectors', async () => {
    const rbac = '/apis/rbac.authorization.k8s.io/v1';
    const metadata = { name: 'installer' };
    await server.post(`${rbac}/clusterroles`, {
      metadata,
      rules: [
        { apiGroups: ['apiextensions.k8s.io'], resources: ['customresourcedefinitions'], verbs: ['create'] },
      ],
    });
    await server.post(`${rbac}/clusterrolebindings`, {
      metadata,
      subjects: [{ kind: 'User', name: 'ann' }],
      roleRef: { kind: 'ClusterRole', ...metadata },
    });
    const matchLabels = { type: 'object', description: 'Labels.', additionalProperties: { type: 'string' } };
    const selectors = times(350, (index) => [`s${index}`, { type: 'object', properties: { matchLabels } }]);
    const openAPIV3Schema = { type: 'object', properties: Object.fromEntries(selectors) };
    const definition = {
      metadata: { name: 'models.example.com' },
      spec: {
        group: 'example.com',
        scope: 'Namespaced',
        names: { plural: 'models', kind: 'Model' },
        versions: [{ name: 'v1', served: true, storage: true, schema: { openAPIV3Schema } }],
      },
    };
    const path = '/apis/apiextensions.k8s.io/v1/customresourcedefinitions';
    expect((await server.post(path, definition, asAnn)).status).toBe(201);
  });

  it('may stay above a limit, but not grow', async () => {
    await server.post(jobs, withTask('stored', { nodeSelector: mapOf(1500, 'a') }));
    const change = (spec: object) => server.mergePatch(`${jobs}/stored`, { spec }, asAnn);
    expect((await change({ replicas: 3 })).status).toBe(200);
    expect((await change({ template: { spec: { nodeSelector: { more: 'a' } } } })).status).toBe(422);
    expect((await server.delete(`${jobs}/stored`, undefined, asAnn)).status).toBe(200);
  });
});

describe('the network configuration of a namespace', () => {
  const networking = '/apis/networking.k8s.io/v1/namespaces/default';
  const gateways = '/apis/gateway.networking.k8s.io/v1/namespaces/default';
  const backend = { service: { name: 'web', port: { number: 80 } } };
  const policy = (name: string, peers: number, ports: object[]) => ({
    metadata: { name },
    spec: { policyTypes: ['Egress'], egress: [{ to: times(peers, () => ({ podSelector: {} })), ports }] },
  });
  const namedPorts = (count: number) => times(count, (index) => ({ port: `p${index}` }));

  it.each<[string, string, object]>([
    ['6000 network policy rules', `${networking}/networkpolicies`, policy('a', 100, namedPorts(59))],
    [
      '60000 address ranges and ports',
      `${networking}/networkpolicies`,
      policy(
        'a',
        100,
        times(600, (index) => ({ port: 1 + index })),
      ),
    ],
    [
      '20401 Ingress entries',
      `${networking}/ingresses`,
      {
        spec: {
          rules: [
            {
              http: {
                paths: times(400, () => ({ path: '/a{900}', pathType: 'ImplementationSpecific', backend })),
              },
            },
          ],
        },
      },
    ],
    [
      '25600 route entries',
      `${gateways}/httproutes`,
      {
        spec: {
          parentRefs: [{ name: 'a' }],
          hostnames: times(400, (index) => `h${index}.example`),
          rules: [{ matches: times(64, () => ({})) }],
        },
      },
    ],
  ])('cannot have %s', async (what, url, object) => {
    const { status, body } = await server.post(url, { metadata: { name: 'a' }, ...object }, asAnn);
    expect(body.message).toContain(`this object has ${what}`);
    expect(status).toBe(403);
  });

  it.each([
    {
      what: 'listeners',
      url: `${gateways}/gateways`,
      max: 1000,
      size: 50,
      specOf: (ports: number[]) => ({
        gatewayClassName: 'other',
        listeners: ports.map((port) => ({ name: `p${port}`, port, protocol: 'HTTP' })),
      }),
    },
    {
      what: 'Service ports',
      url: '/api/v1/namespaces/default/services',
      max: 10_000,
      size: 100,
      specOf: (ports: number[]) => ({
        clusterIP: 'None',
        ports: ports.map((port) => ({ name: `p${port}`, port })),
      }),
    },
  ])('can have $max $what in all, and no more', async ({ what, url: inDefault, max, size, specOf }) => {
    await server.post('/api/v1/namespaces', { metadata: { name: `full-${max}` } });
    const url = inDefault.replace('default', `full-${max}`);
    const create = (name: string, count: number, at = url) =>
      server.post(at, { metadata: { name }, spec: specOf(times(count, (index) => 8000 + index)) }, asAnn);
    for (let index = 0; index < max / size; index++)
      expect(await create(`part-${index}`, size)).toMatchObject({ status: 201 });
    const { status, body } = await create('more', 1);
    expect(body.message).toContain(
      `has 1 ${what}, which brings the namespace to ${max + 1}; the limit is ${max}`,
    );
    expect(status).toBe(403);
    expect((await create('more', 1, inDefault)).status).toBe(201);
    await server.delete(`${url}/part-0`);
    expect((await create('more', size)).status).toBe(201);
    expect((await create('again', 1)).status).toBe(403);
  });

  it('is counted over all objects, also over concurrent writes, and apart from other namespaces', async () => {
    const url = `${networking}/networkpolicies`;
    const create = async (name: string, at = url) =>
      (await server.post(at, policy(name, 100, namedPorts(19)), asAnn)).status;
    expect(await create('dry', `${url}?dryRun=All`)).toBe(201);
    expect(await Promise.all(['a', 'b', 'c'].map((name) => create(name)))).toEqual([201, 201, 403]);
    expect(await create('c', url.replace('default', 'other'))).toBe(201);
    expect((await server.post(url, policy('by-admin', 100, namedPorts(19)))).status).toBe(201);
    expect((await server.put(`${url}/a`, policy('a', 100, namedPorts(18)), asAnn)).status).toBe(200);
    expect((await server.put(`${url}/b`, policy('b', 100, namedPorts(20)), asAnn)).status).toBe(403);
  });
});

it('a page of a list ends at 8 MiB', async () => {
  const url = '/api/v1/namespaces/other/configmaps';
  for (let index = 10; index < 30; index++)
    await server.post(url, configMapDraft(`c${index}`, { a: 'x'.repeat(1_000_000) }));
  const sizes: number[] = [];
  let token = '';
  do {
    const { body } = await server.get(`${url}?limit=500&continue=${token}`);
    sizes.push(body.items.length);
    token = body.metadata.continue;
  } while (token);
  expect(sizes).toEqual([9, 9, 2]);
});

it('an object with thousands of field managers can be applied', async () => {
  const url = `${configMaps}/managed`;
  const managedFields = times(3000, (index) => ({
    manager: `m${index}`,
    operation: 'Apply',
    apiVersion: 'v1',
    fieldsV1: { 'f:data': { [`f:k${index}`]: {} } },
  }));
  await server.post(configMaps, configMapDraft('managed', mapOf(15_000, '')));
  await server.mergePatch(url, { metadata: { managedFields } });
  const { body } = await server.raw(
    'PATCH',
    `${url}?fieldManager=new&force=true`,
    configMapDraft('managed', { k0: 'x' }),
    {
      headers: { 'content-type': 'application/apply-patch+yaml' },
    },
  );
  expect(body.metadata.managedFields).toHaveLength(3000);
});

it('a claim template without a name is refused', async () => {
  const template = { metadata: { labels: { a: 'a' } }, spec: { containers: [{ name: 'a', image: 'a' }] } };
  const claim = {
    metadata: {},
    spec: { accessModes: ['ReadWriteOnce'], resources: { requests: { storage: '1' } } },
  };
  const { status, body } = await server.post('/apis/apps/v1/namespaces/default/statefulsets', {
    metadata: { name: 'a' },
    spec: { selector: { matchLabels: { a: 'a' } }, template, volumeClaimTemplates: [claim] },
  });
  expect([status, body.details.causes[0].field]).toEqual([422, 'spec.volumeClaimTemplates[0].metadata.name']);
});
