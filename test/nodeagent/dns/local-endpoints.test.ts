import { expect, test } from 'vitest';
import type { Service } from '../../../api/kinds/resources.ts';
import { dnsService, dnsServicePorts, nodeDnsLabel } from '../../../api/kinds/services/dns-service.ts';
import { localDnsSlices } from '../../../nodeagent/dns/local-endpoints.ts';
import { servicePortRules } from '../../../nodeagent/network/virtual-ips.ts';
import { service } from './names.ts';

const { spec } = service('kube-dns', { clusterIP: '10.96.0.10', ports: dnsServicePorts });
const metadata = { ...dnsService, labels: { [nodeDnsLabel]: 'true' } };
const addresses = ['192.0.2.1', '2001:db8::1'];

function targets(changes: object): string[] {
  const own = { metadata, spec, status: {}, ...changes } as unknown as Service;
  const slicesOf = () => localDnsSlices(own, { node: 'n1', addresses, port: 5353 });
  const rules = servicePortRules({ services: [own], slicesOf, node: 'n1', nodeAddresses: addresses });
  return rules.flatMap(({ protocol, targets: all }) => all.map((target) => `${protocol} ${target}`));
}

test("the kube-dns Service leads to the node's own DNS server", () => {
  expect(targets({})).toEqual(['TCP 192.0.2.1 . 5353', 'UDP 192.0.2.1 . 5353']);
});

test.each([
  ['that a user created', { metadata: dnsService }],
  ['with a selector', { spec: { ...spec, selector: { 'k8s-app': 'kube-dns' } } }],
  ['in another namespace', { metadata: { ...metadata, namespace: 'shop' } }],
])('a kube-dns Service %s does not', (_what, changes) => {
  expect(targets(changes)).toEqual([]);
});
