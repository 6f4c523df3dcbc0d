/** Tests autoscaling on custom and external metrics, which an adapter serves through API aggregation. */
import { once } from 'node:events';
import { createServer, type Server } from 'node:https';
import type { AddressInfo } from 'node:net';
import { afterAll, beforeAll, expect, it } from 'vitest';
import type { MetricSpec } from '../../../../api/kinds/autoscaling/metrics.ts';
import type { Task } from '../../../../api/kinds/resources.ts';
import { createCertificateAuthority, issueCertificate } from '../../../../api/server/access/pki.ts';
import type { ReconcileContext } from '../../../../client/controller.ts';
import { evaluateMetrics } from '../../../../controllers/autoscaling/horizontal-autoscaler/metrics.ts';
import { systemClock } from '../../../../lib/clock.ts';
import { type ReachableTask, startReachableTask } from '../../../api/server/reachable-task.ts';
import { eventually } from '../../../kit/eventually.ts';
import { ControlPlane } from '../../control-plane.ts';

/** The adapter's responses by request path, in the format of real metrics adapters. */
const values: Record<string, object[]> = {
  '/apis/custom.metrics.k8s.io/v1beta1/namespaces/default/services/front/requests': [{ value: '70' }],
  '/apis/custom.metrics.k8s.io/v1beta1/namespaces/default/metrics/requests': [{ value: '30' }],
  '/apis/custom.metrics.k8s.io/v1beta1/namespaces/other/metrics/requests': [{ value: '9000' }],
  '/apis/custom.metrics.k8s.io/v1beta1/namespaces/default/pods/*/requests?labelSelector=app%3Dshop&metricLabelSelector=verb%3DGET':
    [
      { describedObject: { name: 'shop-0-0' }, value: '15' },
      { describedObject: { name: 'shop-1-0' }, value: '25' },
    ],
  '/apis/external.metrics.k8s.io/v1beta1/namespaces/default/queue_length?labelSelector=queue%3Dmail': [
    { value: '20' },
    { value: '4500m' },
  ],
};

const groups = ['custom.metrics.k8s.io', 'external.metrics.k8s.io'];

let adapter: Server;
let front: ReachableTask;

beforeAll(async () => {
  const authority = await createCertificateAuthority();
  const hosts = ['front.default.svc'];
  const request = { commonName: 'adapter', usage: 'server', days: 1, hosts } as const;
  const { certPem: cert, keyPem: key } = await issueCertificate(authority, request);
  adapter = createServer({ cert, key }, (request, response) => {
    const url = request.url?.replace(/\?$/, '') ?? '';
    const [, , group, version, ...rest] = url.split('/');
    const resource = { name: 'pods/requests', kind: 'MetricValueList', namespaced: true, verbs: ['get'] };
    const list = { kind: 'APIResourceList', groupVersion: `${group}/${version}`, resources: [resource] };
    const items = values[url];
    response.statusCode = rest.length === 0 || items ? 200 : 404;
    response.setHeader('content-type', 'application/json');
    response.end(JSON.stringify(rest.length === 0 ? list : { items }));
  });
  adapter.listen(0, '127.0.0.1');
  await once(adapter, 'listening');
  front = await startReachableTask({ https: (adapter.address() as AddressInfo).port });
  front.server.server.aggregate(front.authority.authority.certPem);
  for (const group of groups) {
    await front.server.post('/apis/apiregistration.k8s.io/v1/apiservices', {
      metadata: { name: `v1beta1.${group}` },
      spec: {
        group,
        version: 'v1beta1',
        groupPriorityMinimum: 100,
        versionPriority: 100,
        service: { namespace: 'default', name: 'front', port: 80 },
        caBundle: Buffer.from(authority.certPem).toString('base64'),
      },
    });
  }
  for (const group of groups)
    await eventually(`${group} is served`, async () => {
      const { body } = await front.server.get(`/apis/apiregistration.k8s.io/v1/apiservices/v1beta1.${group}`);
      return body.status?.conditions?.[0]?.status === 'True';
    });
});

afterAll(async () => {
  await front.close();
  adapter.close();
  adapter.closeAllConnections();
});

/** Two running pods. */
const tasks = ['shop-0-0', 'shop-1-0'].map((name) => ({
  metadata: { namespace: 'default', name, labels: { app: 'shop' } },
  spec: { containers: [] },
  status: { phase: 'Running', conditions: [{ type: 'Ready', status: 'True' }] },
})) as unknown as Task[];
const scale = {
  metadata: { name: 'shop' },
  spec: { replicas: 2 },
  status: { replicas: 2, selector: 'app=shop' },
};

it('discovery lists the metrics API groups, although they serve no named objects', async () => {
  const { body } = await front.server.get('/apis');
  expect(body.groups.map(({ name }: { name: string }) => name)).toEqual(expect.arrayContaining(groups));
});

const metric = { name: 'requests' };
const inService = { apiVersion: 'v1', kind: 'Service', name: 'front' };
const inNamespace = { apiVersion: 'v1', kind: 'Namespace', name: 'default' };

it.each<[string, MetricSpec, number, object]>([
  [
    'an object',
    {
      type: 'Object',
      object: { metric, describedObject: inService, target: { type: 'Value', value: '35' } },
    },
    4,
    { object: { current: { value: '70' } } },
  ],
  [
    'the namespace',
    {
      type: 'Object',
      object: { metric, describedObject: inNamespace, target: { type: 'AverageValue', averageValue: '10' } },
    },
    3,
    { object: { current: { averageValue: '15' } } },
  ],
  [
    'its own namespace, when it names another,',
    {
      type: 'Object',
      object: {
        metric,
        describedObject: { ...inNamespace, name: 'other' },
        target: { type: 'AverageValue', averageValue: '10' },
      },
    },
    3,
    { object: { current: { averageValue: '15' } } },
  ],
  [
    'pods',
    {
      type: 'Pods',
      pods: {
        metric: { ...metric, selector: { matchLabels: { verb: 'GET' } } },
        target: { type: 'AverageValue', averageValue: '8' },
      },
    },
    5,
    { pods: { current: { averageValue: '20' } } },
  ],
  [
    'an external system',
    {
      type: 'External',
      external: {
        metric: { name: 'queue_length', selector: { matchLabels: { queue: 'mail' } } },
        target: { type: 'AverageValue', averageValue: '7' },
      },
    },
    4,
    { external: { current: { averageValue: '12250m' } } },
  ],
])('a metric of %s determines the replica count', async (_what, spec, replicas, current) => {
  const question = { namespace: 'default', metrics: [spec], scale };
  const context = {
    cache: () => ({ list: (namespace?: string) => (namespace === undefined ? [] : tasks), by: () => tasks }),
    client: ControlPlane.around(front.server).controllersClient(),
    clock: systemClock,
    signal: new AbortController().signal,
  } as unknown as ReconcileContext;
  expect(await evaluateMetrics(question, context)).toMatchObject([{ replicas, status: current }]);
});
