/** Tests the guard's decisions about the addresses of Services. No test opens a connection or queries DNS. */
import { promisify } from 'node:util';
import { expect, test } from 'vitest';
import type { Task } from '../../../../api/kinds/resources.ts';
import { externalAddressesCondition } from '../../../../api/kinds/services/external-addresses.ts';
import { scaleFromZeroJobsAnnotation } from '../../../../api/kinds/services/service-labels.ts';
import { trafficShareHint } from '../../../../api/kinds/services/traffic-share.ts';
import { type OutgoingOptions, outgoing } from '../../../../controllers/toolkit/outgoing/outgoing.ts';
import { addressRanges } from '../../../../lib/address-guard.ts';
import { plainCaches } from '../../../kit/plain-caches.ts';

const [node, isolatedTask, openTask] = ['192.0.2.7', '10.64.0.9', '10.64.0.10'];
const vault = { namespace: 'vault', name: 'safe' };
const cluster = [
  { kind: 'Node', metadata: { name: 'n1' }, status: { addresses: [{ address: node }] } },
  { kind: 'NetworkPolicy', metadata: vault, spec: { podSelector: {}, policyTypes: ['Ingress'] } },
  {
    kind: 'Task',
    metadata: vault,
    spec: { hostNetwork: false, containers: [{ name: 'main' }] },
    status: { phase: 'Running', addresses: [isolatedTask] },
  },
  {
    kind: 'Task',
    metadata: { namespace: 'default', name: 'on-host', labels: { app: 'on-host' } },
    spec: { nodeName: 'n1', containers: [{ ports: [{ containerPort: 8080 }, { containerPort: 30080 }] }] },
    status: { phase: 'Running', hostIP: node },
  },
];

const inbox = {
  kind: 'Service',
  metadata: { namespace: 'default', name: 'inbox' },
  spec: {
    type: 'LoadBalancer',
    clusterIP: '10.96.0.7',
    clusterIPs: ['10.96.0.7', 'fd00::7'],
    externalIPs: ['198.51.100.2'],
    ports: [
      { name: 'http', port: 80, nodePort: 30080, protocol: 'TCP' },
      { name: 'other', port: 81, protocol: 'TCP' },
    ],
  },
  status: {
    loadBalancer: { ingress: [{ ip: '198.51.100.1' }] },
    conditions: [{ type: externalAddressesCondition, status: 'True' }],
  },
};

const sliceOf = (name: string, addresses: string[], port = 9000) => ({
  kind: 'EndpointSlice',
  metadata: { namespace: 'default', name, labels: { 'kubernetes.io/service-name': name } },
  ports: [{ name: 'http', port }],
  endpoints: addresses.map((address) => ({ addresses: [address] })),
});

const guardWith = (objects: object[], options: Partial<OutgoingOptions> = {}) =>
  outgoing(
    { namespace: 'default', lookup: async () => [{ address: '10.96.0.7', family: 4 }], ...options },
    plainCaches([...cluster, ...objects]),
  );

test.each([
  ['10.96.0.7', 80],
  ['[fd00:0::7]', 80],
  ['::ffff:10.96.0.7', 80],
  ['198.51.100.1', 80],
  ['198.51.100.2', 80],
  [node, 30080],
])('%s port %d of a Service is allowed only if all of its endpoints are', (host, port) => {
  const targetWith = (endpoint: string) =>
    guardWith([inbox, sliceOf('inbox', [openTask, endpoint])]).targetOf(host, port);
  expect(targetWith('10.64.0.11')).toBeUndefined();
  for (const endpoint of ['127.0.0.1', node, isolatedTask])
    expect(() => targetWith(endpoint)).toThrow(`leads to a Service whose endpoint ${endpoint} is`);
});

test('a name that resolves to a cluster IP is checked like that address', async () => {
  const addressWith = (endpoint: string) =>
    promisify(guardWith([inbox, sliceOf('inbox', [endpoint])]).lookupFor(80))('inbox.example', {});
  expect(await addressWith(openTask)).toBe('10.96.0.7');
  await expect(addressWith(node)).rejects.toThrow(`whose endpoint ${node} is the address of a machine`);
});

test("a Service's name does not lead to a blocked endpoint through a node port that its task declares", () => {
  const ports = [{ port: 80, targetPort: 30080, protocol: 'TCP' }];
  const metadata = { namespace: 'default', name: 'front' };
  const front = { kind: 'Service', metadata, spec: { selector: { app: 'on-host' }, ports } };
  expect(() => guardWith([front, inbox, sliceOf('inbox', [isolatedTask])]).targetOf('front', 80)).toThrow(
    `whose endpoint ${isolatedTask}`,
  );
});

test("an endpoint is judged by its own port and by the caller's namespace", () => {
  expect(guardWith([inbox, sliceOf('inbox', [node], 8080)]).targetOf('10.96.0.7', 80)).toBeUndefined();
  expect(guardWith([inbox, sliceOf('inbox', [node])]).targetOf('10.96.0.7', 81)).toBeUndefined();
  const ofVault = guardWith([inbox, sliceOf('inbox', [isolatedTask])], { namespace: 'vault' });
  expect(ofVault.targetOf('10.96.0.7', 80)).toBeUndefined();
});

test('an endpoint that is the address of a Service is followed, even in a circle', () => {
  const spec = { clusterIP: '10.96.0.8', ports: [{ name: 'http', port: 80 }] };
  const relay = { kind: 'Service', metadata: { namespace: 'default', name: 'relay' }, spec };
  const targetWith = (endpoint: string) =>
    guardWith([
      relay,
      sliceOf('relay', ['198.51.100.1'], 80),
      inbox,
      sliceOf('inbox', [endpoint], 80),
    ]).targetOf('10.96.0.8', 80);
  expect(targetWith('10.96.0.8')).toBeUndefined();
  expect(() => targetWith(node)).toThrow(`whose endpoint ${node}`);
});

test('a Service without endpoints is allowed unless a connection would scale it up', () => {
  expect(guardWith([inbox]).targetOf('10.96.0.7', 80)).toBeUndefined();
  const asleep = {
    ...inbox,
    metadata: { ...inbox.metadata, annotations: { [scaleFromZeroJobsAnnotation]: 'inbox' } },
  };
  expect(() => guardWith([asleep]).targetOf('10.96.0.7', 80)).toThrow('scaled to zero');
});

test("--notify-addresses can allow a Service's address or its endpoint", () => {
  for (const range of ['10.96.0.7', node]) {
    const guard = guardWith([inbox, sliceOf('inbox', [node])], { allowed: addressRanges(range) });
    expect(guard.targetOf('10.96.0.7', 80)).toBeUndefined();
  }
});

test('the name of a Service leads to a new version with a limited share only on request', () => {
  const metadata = { namespace: 'default', name: 'web' };
  const [canary, stable] = ['new', 'stable'].map((name, at) => ({
    kind: 'Task',
    metadata: { ...metadata, name, labels: { app: 'web' } },
    spec: { hostNetwork: false, containers: [{ ports: [{ containerPort: 80, protocol: 'TCP' }] }] },
    status: {
      phase: 'Running',
      addresses: [`10.64.1.${at + 1}`],
      conditions: [{ type: 'Ready', status: 'True' }],
    },
  })) as unknown as [Task, Task];
  const hints = { [trafficShareHint]: { job: 'web', percent: 5, isStrict: true } };
  const objects = [
    { kind: 'Service', metadata, spec: { selector: { app: 'web' }, ports: [{ port: 80, protocol: 'TCP' }] } },
    { ...sliceOf('web', []), endpoints: [{ addresses: ['10.64.1.1'], targetRef: { name: 'new' }, hints }] },
    canary,
    stable,
  ];
  const reached = (preferredTasks: Task[]) =>
    guardWith(objects, { preferredTasks }).targetOf('web', 80)?.task;
  expect([reached([]), reached([canary])]).toEqual([stable, canary]);
});
