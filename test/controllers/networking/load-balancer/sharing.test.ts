import { expect, test } from 'vitest';
import type { Service } from '../../../../api/kinds/resources.ts';
import {
  allocatedAddresses,
  announcingNodeAnnotation,
  sharesAddresses,
  withLoadBalancerAddresses,
  withoutLoadBalancerAddresses,
} from '../../../../api/kinds/services/load-balancer.ts';
import { parsePool } from '../../../../controllers/networking/load-balancer/address-pool.ts';
import { decideBalancing } from '../../../../controllers/networking/load-balancer/decide.ts';
import { parseRange } from '../../../../lib/ip-address.ts';

const view = {
  pool: parsePool('192.0.2.200-192.0.2.209'),
  nodes: ['n1', 'n2', 'n3'].map((name) => ({ name, links: [parseRange('192.0.2.0/24')] })),
  nodeAddresses: [],
  endpointNodes: () => new Set(['n3']),
};

interface ServiceOptions {
  key?: string;
  namespace?: string;
  spec?: object;
}

/** Returns a Service with port 53. The TCP one is older than the UDP one. */
function dns(protocol: 'TCP' | 'UDP', { key, namespace = 'default', spec }: ServiceOptions): Service {
  const annotation = `${protocol === 'TCP' ? 'metallb.io' : 'metallb.universe.tf'}/allow-shared-ip`;
  const metadata = {
    name: protocol.toLowerCase(),
    namespace,
    creationTimestamp: `2026-01-0${protocol === 'TCP' ? 1 : 2}T00:00:00Z`,
    annotations: key ? { [annotation]: key } : {},
  };
  const ports = [{ port: 53, protocol }];
  return { metadata, spec: { type: 'LoadBalancer', ports, ...spec }, status: {} } as unknown as Service;
}

/** Applies the decisions until nothing changes. `results` has each Service's address, or why it has none. */
function settle(given: Service[]): { services: Service[]; results: (string | undefined)[] } {
  const steps = decideBalancing({ ...view, services: given });
  const services = given.map((service) => {
    const step = steps.find((each) => each.service === service);
    if (step?.type === 'release') return withoutLoadBalancerAddresses(service);
    return step?.type === 'balance' ? withLoadBalancerAddresses(service, step, 0) : service;
  });
  if (steps.some(({ type }) => type !== 'wait')) return settle(services);
  const messages = new Map(
    steps.flatMap((step) => (step.type === 'wait' ? [[step.service, step.message]] : [])),
  );
  return { services, results: services.map((each) => allocatedAddresses(each)[0] ?? messages.get(each)) };
}

const [first, second] = ['192.0.2.200', '192.0.2.201'];
const asking = (spec: object = {}): ServiceOptions => ({ spec: { loadBalancerIP: first, ...spec } });
const samePort = { ports: [{ port: 53, protocol: 'TCP' }] };

test.each<[string, ServiceOptions, ServiceOptions, unknown]>([
  ['the same annotation', { key: 'dns' }, { key: 'dns' }, first],
  ['the same requested address', asking(), asking(), first],
  ['neither', {}, {}, second],
  ['different annotations', { key: 'dns' }, { key: 'web' }, second],
  ['the same annotation and port', { key: 'dns' }, { key: 'dns', spec: samePort }, second],
  ['the same annotation in two namespaces', { key: 'dns' }, { key: 'dns', namespace: 'shop' }, second],
  [
    'the same requested address in two namespaces',
    { ...asking(), key: 'dns' },
    { ...asking(), key: 'dns', namespace: 'shop' },
    `spec.loadBalancerIP: ${first} is already in use`,
  ],
  ['a request by only one', {}, asking(), expect.stringContaining('allow-shared-ip')],
  [
    'the same requested address and port',
    asking(),
    asking(samePort),
    expect.stringMatching(/"tcp".*53\/TCP/),
  ],
  [
    'different IP families',
    asking(),
    asking({ ipFamilies: ['IPv4', 'IPv6'] }),
    expect.stringContaining('ipFamilies'),
  ],
  [
    'the policy Local and different selectors',
    asking({ selector: { app: 'a' } }),
    asking({ selector: { app: 'b' }, externalTrafficPolicy: 'Local' }),
    expect.stringContaining('same selector'),
  ],
])('two Services with %s', (_what, older, younger, expected) => {
  expect(settle([dns('TCP', older), dns('UDP', younger)]).results).toEqual([first, expected]);
});

test('one node announces a shared address, and it has the endpoints that the policy Local needs', () => {
  const { services } = settle([dns('TCP', asking()), dns('UDP', asking({ externalTrafficPolicy: 'Local' }))]);
  expect(services.map(({ metadata }) => metadata.annotations?.[announcingNodeAnnotation])).toEqual([
    'n3',
    'n3',
  ]);
  expect(services.map(sharesAddresses)).toEqual([false, true]);
});

test('an older Service does not displace the one that has the address', () => {
  const { services } = settle([dns('UDP', asking(samePort))]);
  expect(settle([...services, dns('TCP', asking())]).results).toEqual([
    first,
    expect.stringContaining('"udp"'),
  ]);
});

test('a Service that stops sharing gets its own address', () => {
  const [holder, other] = settle([dns('TCP', { key: 'dns' }), dns('UDP', { key: 'dns' })]).services;
  const changed = { ...other, metadata: { ...other?.metadata, annotations: {} } };
  const { services, results } = settle([holder, changed] as Service[]);
  expect(results).toEqual([first, second]);
  expect(services.map(sharesAddresses)).toEqual([false, false]);
});
