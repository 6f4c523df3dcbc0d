import { expect, test } from 'vitest';
import type { Service, Task } from '../../../../api/kinds/resources.ts';
import { closedAddresses } from '../../../../controllers/applications/previews/closed-addresses.ts';
import {
  approveService,
  closedAddressesOf,
  HostApprover,
} from '../../../../controllers/networking/ingress/destinations/decide.ts';
import { outgoing } from '../../../../controllers/toolkit/outgoing/outgoing.ts';
import { plainCaches } from '../../../kit/plain-caches.ts';

const taskOf = (name: string, address: string, { hostNetwork = false, ports = [] as number[] } = {}) =>
  ({
    apiVersion: 'gantry.dev/v1',
    kind: 'Task',
    metadata: { namespace: 'shop', name, labels: { app: name } },
    spec: {
      hostNetwork,
      nodeName: 'n1',
      containers: [{ name, ports: ports.map((containerPort) => ({ containerPort, protocol: 'TCP' })) }],
    },
    status: {
      phase: 'Running',
      conditions: [{ type: 'Ready', status: 'True' }],
      addresses: [address],
      hostIP: '192.0.2.1',
    },
  }) as unknown as Task;

const serviceOf = (name: string, port: number, targetPort: number) =>
  ({
    apiVersion: 'v1',
    kind: 'Service',
    metadata: { namespace: 'shop', name },
    spec: { selector: { app: name }, ports: [{ name: '', port, targetPort, protocol: 'TCP' }] },
    status: {},
  }) as unknown as Service;

const tasks = [
  taskOf('db', '10.64.0.5', { ports: [5432] }),
  taskOf('git', '10.64.0.6', { ports: [3000, 9090] }),
  taskOf('cache', '192.0.2.1', { hostNetwork: true, ports: [6379] }),
];
const git = serviceOf('git', 80, 3000);
const services = [
  serviceOf('db', 80, 5432),
  {
    ...git,
    spec: { ...git.spec, type: 'LoadBalancer' },
    status: { loadBalancer: { ingress: [{ ip: '192.0.2.9' }] } },
  } as Service,
  serviceOf('cache', 6379, 6379),
];

test.each([
  ['https://git.example.com/shop.git', ['10.64.0.5', '10.64.0.6', '192.0.2.1:6379']],
  ['git@git.example.com:shop.git', ['10.64.0.5', '10.64.0.6', '192.0.2.1:6379']],
  ['http://git.other.svc/shop.git', ['10.64.0.5', '10.64.0.6', '192.0.2.1:6379']],
  ['http://git.shop.svc.cluster.local/shop.git', ['10.64.0.5', '10.64.0.6:9090', '192.0.2.1:6379']],
  ['http://git.shop/shop.git', ['10.64.0.5', '10.64.0.6:9090', '192.0.2.1:6379']],
  ['http://git.example.com/shop.git', ['10.64.0.5', '10.64.0.6:9090', '192.0.2.1:6379']],
  ['git://192.0.2.1:6379/shop.git', ['10.64.0.5', '10.64.0.6']],
])('with the repository %s, all but the port of the Git server is closed', async (gitUrl, expected) => {
  const closed = (await closedAddresses({ tasks, services, gitUrl })).flatMap(({ ports, endpoints }) =>
    endpoints.map(({ addresses }) => [...addresses, ...ports.map(({ port }) => port)].join(':')),
  );
  expect(closed.sort()).toEqual(expected);
});

test('controllers and ingress proxies connect to production for other namespaces, but not for its preview', () => {
  const labels = { 'gantry.dev/isolated-from': 'shop' };
  const preview = { apiVersion: 'v1', kind: 'Namespace', metadata: { name: 'preview', labels } };
  const node = {
    apiVersion: 'v1',
    kind: 'Node',
    metadata: { name: 'n1' },
    spec: {},
    status: { addresses: [{ type: 'InternalIP', address: '192.0.2.1' }] },
  };
  const caches = plainCaches([preview, node, ...tasks, ...services]);
  for (const [host, port] of [
    ['db.shop.svc', 80],
    ['cache.shop.svc', 6379],
    ['10.64.0.5', 5432],
    ['192.0.2.1', 6379],
  ] as const) {
    outgoing({ namespace: 'other' }, caches).targetOf(host, port);
    expect(() => outgoing({ namespace: 'preview' }, caches).targetOf(host, port), host).toThrow();
  }
  const balancer = (namespace: string) =>
    new HostApprover(caches).approve(
      { host: 'lb', port: 80 },
      ['192.0.2.9'],
      closedAddressesOf(namespace, caches),
    );
  expect([balancer('other').addresses, balancer('preview').addresses]).toEqual([['192.0.2.9'], undefined]);
  const approve = (namespace: string) => approveService({ service: 'shop/db', port: 80, namespace }, caches);
  expect([approve('other'), approve('preview')]).toEqual([
    {},
    { problem: expect.stringContaining('isolated') },
  ]);
});
