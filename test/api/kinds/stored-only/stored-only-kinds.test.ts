/**
 * Tests how the API server validates the kinds whose schemas are declared as field tables, and which columns
 * kubectl prints for them.
 */
import { afterAll, beforeAll, describe, expect, it } from 'vitest';
import { storedForm, TestServer } from '../../server/test-server.ts';

let server: TestServer;
beforeAll(async () => {
  server = await TestServer.start();
});
afterAll(() => server.close());

const networking = '/apis/networking.k8s.io/v1';
const inDefault = (resource: string) => `${networking}/namespaces/default/${resource}`;
const backend = { service: { name: 'web', port: { number: 80 } } };
const rule = (host: string) => ({ host, http: { paths: [{ path: '/', pathType: 'Prefix', backend }] } });
const asTable = { headers: { accept: 'application/json;as=Table;v=v1;g=meta.k8s.io' } };
const strictly = '?fieldValidation=Strict';

describe('kubectl prints the columns of', () => {
  it.each<[string, string, object, unknown[]]>([
    [
      'an ingress',
      inDefault('ingresses'),
      {
        metadata: {
          generateName: 'x-',
          annotations: { 'gantry.dev/certificate-status': 'until 2027-03-24: cert by a, renewed: b' },
        },
        spec: { ingressClassName: 'nginx', rules: ['a', 'b', 'c', 'd'].map(rule), tls: [{ hosts: ['a'] }] },
      },
      ['nginx', 'a,b,c + 1 more...', '', '80, 443', 'until 2027-03-24', '', ''],
    ],
    [
      'an Ingress with only a default backend',
      inDefault('ingresses'),
      { spec: { defaultBackend: backend } },
      ['gantry', '*', '', '80', '', '', ''],
    ],
    [
      'an IngressClass',
      `${networking}/ingressclasses`,
      { spec: { controller: 'k8s.io/x', parameters: { apiGroup: 'k8s.io', kind: 'P', name: 'p' } } },
      ['k8s.io/x', 'P.k8s.io/p'],
    ],
    [
      'a network policy',
      inDefault('networkpolicies'),
      { spec: { podSelector: { matchLabels: { app: 'web' } }, ingress: [{ ports: [{ port: 'http' }] }] } },
      ['app=web'],
    ],
    [
      'a ServiceCIDR',
      `${networking}/servicecidrs`,
      { spec: { cidrs: ['10.97.0.0/24', '2001:db8::/64'] } },
      ['10.97.0.0/24,2001:db8::/64'],
    ],
    ['a runtime', '/apis/node.k8s.io/v1/runtimeclasses', { handler: 'runsc' }, ['runsc']],
    [
      'a driver',
      '/apis/storage.k8s.io/v1/csidrivers',
      { spec: { attachRequired: false, tokenRequests: [{ audience: 'a' }] } },
      [false, false, false, 'a', false, 'Persistent'],
    ],
    [
      'the drivers of a node',
      '/apis/storage.k8s.io/v1/csinodes',
      { spec: { drivers: [{ name: 'd', nodeID: 'n', topologyKeys: null }] } },
      [1],
    ],
    [
      'an attachment',
      '/apis/storage.k8s.io/v1/volumeattachments',
      { spec: { attacher: 'd', nodeName: 'n', source: { persistentVolumeName: 'v' } } },
      ['d', 'v', 'n', false],
    ],
    [
      'a claim of devices',
      '/apis/resource.k8s.io/v1/namespaces/default/resourceclaims',
      { spec: { devices: { requests: [{ name: 'r', exactly: { deviceClassName: 'gpu' } }] } } },
      ['pending'],
    ],
    [
      'a flow schema',
      '/apis/flowcontrol.apiserver.k8s.io/v1/flowschemas',
      { spec: { priorityLevelConfiguration: { name: 'low' }, distinguisherMethod: { type: 'ByUser' } } },
      ['low', 1000, 'ByUser', '?'],
    ],
    [
      'a priority level',
      '/apis/flowcontrol.apiserver.k8s.io/v1/prioritylevelconfigurations',
      { spec: { type: 'Limited', limited: { limitResponse: { type: 'Queue', queuing: {} } } } },
      ['Limited', '30', '64', '8', '50'],
    ],
  ])('%s', async (_what, path, fields, cells) => {
    const draft = { metadata: { generateName: 'x-' }, ...fields };
    const { status, body } = await server.post(`${path}${strictly}`, draft, storedForm);
    expect([status, body.message]).toEqual([201, undefined]);
    const table = await server.get(`${path}/${body.metadata.name}`, asTable);
    expect(table.body.rows[0].cells.slice(1, -1)).toEqual(cells);
  });
});

describe('a HorizontalPodAutoscaler', () => {
  const path = (version: string) =>
    `/apis/autoscaling/${version}/namespaces/default/horizontalpodautoscalers`;
  const scaleTargetRef = { apiVersion: 'apps/v1', kind: 'Deployment', name: 'web' };

  it('is the same object in v1 and v2, and a v1 update preserves the v2-only fields', async () => {
    const memory = {
      type: 'Resource',
      resource: { name: 'memory', target: { type: 'AverageValue', averageValue: '1Gi' } },
    };
    const cpu = (averageUtilization: number) => ({
      type: 'Resource',
      resource: { name: 'cpu', target: { type: 'Utilization', averageUtilization } },
    });
    const spec = { scaleTargetRef, maxReplicas: 3, metrics: [cpu(50), memory] };
    await server.post(`${path('v2')}${strictly}`, { metadata: { name: 'web' }, spec });
    const older = await server.get(`${path('v1')}/web`);
    expect(older.body.spec).toEqual({
      scaleTargetRef,
      minReplicas: 1,
      maxReplicas: 3,
      targetCPUUtilizationPercentage: 50,
    });
    older.body.spec.targetCPUUtilizationPercentage = 70;
    expect((await server.put(`${path('v1')}/web`, older.body)).status).toBe(200);
    expect((await server.get(`${path('v2')}/web`)).body.spec.metrics).toEqual([cpu(70), memory]);
    for (const [version, targets] of [
      ['v2', 'cpu: <unknown>/70%, memory: <unknown>/1Gi'],
      ['v1', 'cpu: <unknown>/70%'],
    ] as const) {
      const { body } = await server.get(`${path(version)}/web`, asTable);
      expect(body.rows[0].cells.slice(1, -1)).toEqual(['Deployment/web', targets, '1', '3', '0']);
    }
  });

  it.each<[object, string]>([
    [
      { minReplicas: 4 },
      'spec.maxReplicas: Invalid value: 3: must be greater than or equal to `minReplicas`',
    ],
    [
      { metrics: [{ type: 'Pods' }] },
      'spec.metrics[0].pods: Required value: must populate information for the given metric source',
    ],
    [
      { behavior: { scaleDown: { policies: [] } } },
      'spec.behavior.scaleDown.policies: Required value: must specify at least one Policy',
    ],
  ])('is rejected if it is invalid: %j', async (fields, message) => {
    const spec = { scaleTargetRef, maxReplicas: 3, ...fields };
    const { status, body } = await server.post(path('v2'), { metadata: { name: 'wrong' }, spec });
    expect({ status, message: body.message }).toMatchObject({
      status: 422,
      message: expect.stringContaining(message),
    });
  });
});

describe('on create, the API server', () => {
  it('applies the defaults of a NetworkPolicy', async () => {
    const policy = await server.post(inDefault('networkpolicies'), {
      metadata: { name: 'w' },
      spec: { egress: [{}] },
    });
    expect(policy.body.spec).toMatchObject({ podSelector: {}, policyTypes: ['Ingress', 'Egress'] });
    expect(policy.headers['warning']).toBeUndefined();
  });

  it('reports the path of an unknown field at any depth', async () => {
    const spec = { rules: [{ http: { paths: [{ path: '/', pathType: 'Prefix', backend, port: 1 }] } }] };
    const { status, body } = await server.post(`${inDefault('ingresses')}${strictly}`, {
      metadata: { name: 'u' },
      spec,
    });
    expect(status).toBe(400);
    expect(body.message).toContain('unknown field "spec.rules[0].http.paths[0].port"');
  });

  it.each<[string, object, string]>([
    ['ingresses', {}, 'spec: Invalid value: either `defaultBackend` or `rules` must be specified'],
    ['ingresses', { rules: [rule('a_b')] }, 'spec.rules[0].host: '],
    ['ingresses', { rules: [rule('10.0.0.1')] }, 'spec.rules[0].host: '],
    ['ingresses', { defaultBackend: backend, tls: [{ hosts: ['*.*.a'] }] }, 'spec.tls[0].hosts[0]: '],
    [
      'ingresses',
      { defaultBackend: { service: { name: 'a' } } },
      'spec.defaultBackend.service.port: Required value: port name or number is required',
    ],
    [
      'ingresses',
      { rules: [{ http: { paths: [{ path: 'a', pathType: 'Exact', backend }] } }] },
      'spec.rules[0].http.paths[0].path: Invalid value: "a": must be an absolute path',
    ],
    [
      'ingresses',
      { rules: [{ http: { paths: [{ path: '/', backend }] } }] },
      'spec.rules[0].http.paths[0].pathType: Required value',
    ],
    [
      'networkpolicies',
      { ingress: [{ from: [{}] }] },
      'spec.ingress[0].from[0]: Required value: must specify a peer',
    ],
    [
      'networkpolicies',
      { egress: [{ ports: [{ port: 9, endPort: 8 }] }] },
      'spec.egress[0].ports[0].endPort: Invalid value: 8: must be greater than or equal to `port`',
    ],
    [
      'networkpolicies',
      { egress: [{ to: [{ ipBlock: { cidr: '10.0.0.0/33' } }] }] },
      'spec.egress[0].to[0].ipBlock.cidr: Invalid value: "10.0.0.0/33": must be a valid CIDR value',
    ],
    [
      'networkpolicies',
      { ingress: [{ from: [{ ipBlock: { cidr: '10.0.0.0/24', except: ['10.0.1.0/25'] } }] }] },
      'spec.ingress[0].from[0].ipBlock.except[0]: Invalid value: "10.0.1.0/25": must be a strict subset of `cidr`',
    ],
    [
      'networkpolicies',
      { policyTypes: ['In'] },
      'spec.policyTypes[0]: Unsupported value: "In": supported values: "Egress", "Ingress"',
    ],
  ])('rejects invalid %s with the same message as Kubernetes: %j', async (resource, spec, message) => {
    const { status, body } = await server.post(inDefault(resource), { metadata: { name: 'wrong' }, spec });
    expect(status).toBe(422);
    expect(body.message).toContain(message);
  });
});

it('a status update can also change annotations, as in Kubernetes, but not the spec', async () => {
  const path = inDefault('ingresses');
  await server.post(path, { metadata: { name: 'annotated' }, spec: { defaultBackend: backend } });
  const patch = {
    metadata: { annotations: { seen: 'yes' } },
    spec: null,
    status: { loadBalancer: { ingress: [{ ip: '192.0.2.1' }] } },
  };
  const { status, body } = await server.mergePatch(`${path}/annotated/status`, patch);
  expect(status, body.message).toBe(200);
  expect(body).toMatchObject({
    metadata: { annotations: { seen: 'yes' } },
    spec: { defaultBackend: backend },
    status: patch.status,
  });
});
