import { expect, test } from 'vitest';
import { externalAddressesCondition } from '../../../api/kinds/services/external-addresses.ts';
import { affinitySetIds, serviceTable } from '../../../nodeagent/network/service-table.ts';
import { serviceTargets, staleConntrackEntries } from '../../../nodeagent/network/stale-conntrack.ts';
import { servicePortRules, type VirtualIpInput } from '../../../nodeagent/network/virtual-ips.ts';
import { service, slice } from '../dns/names.ts';

const endpoints = [
  { addresses: ['10.0.0.2'], nodeName: 'n2' },
  { addresses: ['10.0.0.1'], nodeName: 'n1' },
  { addresses: ['10.0.0.3'], conditions: { ready: false, serving: false } },
];
const web = { clusterIP: '10.96.0.7' };

const tableOf = (input: VirtualIpInput): string =>
  serviceTable(servicePortRules(input), { nodeAddress: input.nodeAddresses[0] ?? '' });

function rules(spec: object, slices = [slice(endpoints)]): string[] {
  const text = tableOf({
    services: [service('web', spec)],
    slicesOf: () => slices,
    node: 'n1',
    nodeAddresses: ['10.0.0.1'],
  });
  return text.split('\n').filter((line) => line.includes('10.96.0.7'));
}

test.each<[string, object, string]>([
  [
    'any of the ready endpoints',
    web,
    'dnat ip addr . port to numgen random mod 2 map { 0 : 10.0.0.1 . 8080, 1 : 10.0.0.2 . 8080 }',
  ],
  ['local endpoints with policy Local', { ...web, internalTrafficPolicy: 'Local' }, 'dnat to 10.0.0.1:8080'],
])('a cluster IP routes to %s', (_name, spec, rule) => {
  expect(rules(spec)).toEqual([`ip daddr 10.96.0.7 tcp dport 80 ${rule}`]);
});

test('PreferSameNode uses the other nodes only while this one has no ready endpoint', () => {
  const spec = { ...web, trafficDistribution: 'PreferSameNode' };
  expect(rules(spec)).toEqual([expect.stringContaining('dnat to 10.0.0.1:8080')]);
  const terminating = { ...endpoints[1]!, conditions: { ready: false, serving: true } };
  expect(rules(spec, [slice([endpoints[0]!, terminating])])).toEqual([
    expect.stringContaining('dnat to 10.0.0.2:8080'),
  ]);
});

test('a rule update preserves session affinity, except for removed endpoints', () => {
  const tableWith = (addresses: string[], known?: string[]): string => {
    const slices = [slice(addresses.map((address) => ({ addresses: [address] })))];
    const services = [service('web', { ...web, sessionAffinity: 'ClientIP' })];
    const input = { services, slicesOf: () => slices, node: 'n1', nodeAddresses: ['10.0.0.1'] };
    return serviceTable(servicePortRules(input), { nodeAddress: '10.0.0.1' }, known);
  };
  const first = tableWith(['10.0.0.1', '10.0.0.2']);
  expect(first).toContain('delete table ip gantry');
  const known = affinitySetIds(first)!;
  expect(known).toHaveLength(2);
  const next = tableWith(['10.0.0.2', '10.0.0.3'], known);
  expect(next).not.toContain('delete table');
  expect(next.match(/^delete set .*/gm)).toEqual([`delete set ip gantry clients_${known[0]}`]);
  expect(affinitySetIds(next)).toContain(known[1]);
  expect(affinitySetIds('')).toBeUndefined();
});

test('a service falls back to terminating endpoints, and rejects connections if it has none', () => {
  const ending = [
    { addresses: ['10.0.0.1'], conditions: { ready: false, serving: true, terminating: true } },
  ];
  expect(rules(web, [slice(ending)])).toEqual(['ip daddr 10.96.0.7 tcp dport 80 dnat to 10.0.0.1:8080']);
  expect(rules(web, [])).toEqual(['ip daddr 10.96.0.7 tcp dport 80 reject with tcp reset']);
});

test('endpoints of one service may have different ports', () => {
  const slices = [slice([{ addresses: ['10.0.0.1'] }], 20001), slice([{ addresses: ['10.0.0.1'] }], 20002)];
  expect(rules(web, slices)[0]).toContain('map { 0 : 10.0.0.1 . 20001, 1 : 10.0.0.1 . 20002 }');
});

test('a service without a cluster IP has no rules', () => {
  expect(rules({ clusterIP: 'None' })).toEqual([]);
  expect(rules({ type: 'ExternalName', externalName: 'x.example' })).toEqual([]);
});

test('finds UDP conntrack entries that point to something other than a current endpoint', () => {
  const spec = { ...web, ports: [{ name: 'http', port: 53, protocol: 'UDP' }] };
  const ports = [{ name: 'http', port: 8080, protocol: 'UDP' as const }];
  const facts = { node: 'n1', nodeAddresses: ['10.0.0.1'], slicesOf: () => [{ ...slice(endpoints), ports }] };
  const targets = serviceTargets(servicePortRules({ ...facts, services: [service('web', spec)] }), 'UDP');
  const entry = (asked: string, answers: string, note = ''): string =>
    `udp 17 29 src=10.0.0.9 dst=${asked} sport=4711 dport=53 ${note}src=${answers} dst=10.0.0.9 sport=8080 dport=4711`;
  const listed = [
    entry('10.96.0.7', '10.0.0.1'),
    entry('10.96.0.7', '10.0.0.3', '[UNREPLIED] '),
    entry('10.96.0.8', '10.0.0.3'),
  ];
  expect([...staleConntrackEntries(listed.join('\n'), targets)]).toEqual([
    '--orig-dst 10.96.0.7 --orig-port-dst 53 --reply-src 10.0.0.3 --reply-port-src 8080',
  ]);
  const others = servicePortRules({ ...facts, services: [service('web', web)] });
  expect(serviceTargets(others, 'UDP').size).toBe(0);
});

test('the rules do not depend on the order of services and endpoints', () => {
  const services = [service('a', web), service('b', { clusterIP: '10.96.0.8' })];
  const table = (list: typeof services, reversed: boolean): string =>
    tableOf({
      services: list,
      slicesOf: () => [slice(reversed ? [...endpoints].reverse() : endpoints)],
      node: 'n1',
      nodeAddresses: ['10.0.0.1'],
    });
  expect(table(services, false)).toBe(table([...services].reverse(), true));
});

test('a node port routes to all endpoints with masquerading, or only to local ones with policy Local', () => {
  const spec = {
    ...web,
    type: 'NodePort',
    ports: [{ name: 'http', port: 80, protocol: 'TCP', nodePort: 30080 }],
  };
  const rulesOfPort = (more: object, slices = [slice(endpoints)]): string[] => {
    const services = [service('web', { ...spec, ...more })];
    const facts = { node: 'n1', nodeAddresses: ['192.0.2.1'] };
    const text = tableOf({ services, slicesOf: () => slices, ...facts });
    return text.split('\n').filter((line) => line.includes('192.0.2.1 tcp'));
  };
  const match = 'ip daddr 192.0.2.1 tcp dport 30080';
  expect(rulesOfPort({})).toEqual([
    `${match} meta mark set meta mark or 0x4000 dnat ip addr . port to numgen random mod 2 map { 0 : 10.0.0.1 . 8080, 1 : 10.0.0.2 . 8080 }`,
  ]);
  expect(rulesOfPort({ externalTrafficPolicy: 'Local' })).toEqual([`${match} dnat to 10.0.0.1:8080`]);
  expect(rulesOfPort({ externalTrafficPolicy: 'Local' }, [slice([endpoints[0]!])])).toEqual([]);
});

test.each<[string, object, string[]]>([
  [
    'routes to all endpoints, with masquerading',
    {},
    [
      'ip daddr 192.0.2.200 tcp dport 80 meta mark set meta mark or 0x4000 dnat ip addr . port to numgen random mod 2 map { 0 : 10.0.0.1 . 8080, 1 : 10.0.0.2 . 8080 }',
    ],
  ],
  [
    'routes external clients only to local endpoints with policy Local',
    { externalTrafficPolicy: 'Local' },
    [
      'ip daddr 192.0.2.200 tcp dport 80 meta mark set meta mark or 0x4000 dnat ip addr . port to numgen random mod 2 map { 0 : 10.0.0.1 . 8080, 1 : 10.0.0.2 . 8080 }',
      'ip daddr 192.0.2.200 tcp dport 80 dnat to 10.0.0.1:8080',
    ],
  ],
  [
    'admits only its source ranges, and ignores invalid ones',
    { loadBalancerSourceRanges: ['10.0.0.0/8', ' 192.0.2.0/24 ', '} accept'] },
    [
      expect.stringContaining('dnat') as never,
      'ip daddr 192.0.2.200 tcp dport 80 ip saddr != { 10.0.0.0/8, 192.0.2.0/24 } drop',
    ],
  ],
])('the address of a load balancer %s', (_name, spec, expected) => {
  const status = {
    loadBalancer: {
      ingress: [{ ip: '192.0.2.200' }, { ip: '} accept' }, { ip: '192.0.2.9', ipMode: 'Proxy' }],
    },
  };
  const services = [{ ...service('web', { ...web, type: 'LoadBalancer', ...spec }), status }];
  const text = tableOf({
    services,
    slicesOf: () => [slice(endpoints)],
    node: 'n1',
    nodeAddresses: ['10.0.0.1'],
  });
  const lines = text.split('\n');
  expect(lines.filter((line) => line.includes('192.0.2.200 tcp'))).toEqual(expected);
  expect(text).not.toMatch(/accept'|\} accept|192\.0\.2\.9/);
});

test('an IPv6 load balancer address uses IPv6 source ranges and endpoints, if the service has that family', () => {
  const status = { loadBalancer: { ingress: [{ ip: '192.0.2.200' }, { ip: '2001:DB8::200' }] } };
  const spec = {
    clusterIP: 'None',
    type: 'LoadBalancer',
    externalTrafficPolicy: 'Local',
    loadBalancerSourceRanges: ['10.0.0.0/8', '2001:db8:1::/48'],
  };
  const near = { addresses: ['fd88::1'], nodeName: 'n1' };
  const rulesWith = (ipFamilies: string[]) =>
    servicePortRules({
      services: [{ ...service('web', { ...spec, ipFamilies }), status }],
      slicesOf: () => [slice([...endpoints, near, { addresses: ['fd88::2'], nodeName: 'n2' }])],
      node: 'n1',
      nodeAddresses: ['10.0.0.1', 'fd00::1'],
    });
  expect(rulesWith(['IPv4', 'IPv6'])).toMatchObject([
    { address: '192.0.2.200', sources: ['10.0.0.0/8'], outside: ['10.0.0.1 . 8080'] },
    { address: '2001:db8::200', sources: ['2001:db8:1::/48'], outside: ['fd88::1 . 8080'] },
  ]);
  expect(rulesWith(['IPv4'])).toMatchObject([{ address: '192.0.2.200' }]);
});

test("external IPs route only for the service's IP families, and invalid ones are ignored", () => {
  const externalIPs = ['192.0.2.10', '2001:DB8::10', '2001:db8:0::10', 'door.example'];
  const status = { conditions: [{ type: externalAddressesCondition, status: 'True' }] };
  const leading = (ipFamilies: string[]): unknown[] =>
    servicePortRules({
      services: [{ ...service('web', { clusterIP: 'None', ipFamilies, externalIPs }), status } as never],
      slicesOf: () => [slice([...endpoints, { addresses: ['fd88::1'] }])],
      node: 'n1',
      nodeAddresses: ['10.0.0.1', 'fd00::1'],
    }).map(({ address, targets }) => [address, targets.length]);
  expect(leading(['IPv4'])).toEqual([['192.0.2.10', 2]]);
  expect(leading(['IPv4', 'IPv6'])).toEqual([
    ['192.0.2.10', 2],
    ['2001:db8::10', 1],
  ]);
});

test('an IPv4 service ignores host name and IPv6 endpoints, and still routes to the rest', () => {
  const written = ['db.example', 'fd00::1', '10.0.0.9 }'].map((each) => slice([{ addresses: [each] }]));
  expect(rules(web, [...written, slice([endpoints[1]!])])).toEqual([
    'ip daddr 10.96.0.7 tcp dport 80 dnat to 10.0.0.1:8080',
  ]);
});

test('a dual-stack service has rules for each IP family, to endpoints of that family', () => {
  const dual = {
    clusterIP: '10.96.0.7',
    clusterIPs: ['10.96.0.7', 'fd96:0::7'],
    ipFamilies: ['IPv4', 'IPv6'],
  };
  const ports = [{ name: 'http', port: 80, nodePort: 30080, protocol: 'TCP' }];
  const second = slice([{ addresses: ['fd88::1'] }, { addresses: ['fd88::2'] }]);
  const input = {
    services: [service('web', { ...dual, type: 'NodePort', ports, sessionAffinity: 'ClientIP' })],
    slicesOf: () => [slice(endpoints), second],
    node: 'n1',
  };
  const found = servicePortRules({ ...input, nodeAddresses: ['192.0.2.1', 'fd00::1'] });
  expect(found.map(({ address, port, targets }) => [`${address} ${port}`, targets])).toEqual([
    ['10.96.0.7 80', ['10.0.0.1 . 8080', '10.0.0.2 . 8080']],
    ['192.0.2.1 30080', ['10.0.0.1 . 8080', '10.0.0.2 . 8080']],
    ['fd00::1 30080', ['fd88::1 . 8080', 'fd88::2 . 8080']],
    ['fd96::7 80', ['fd88::1 . 8080', 'fd88::2 . 8080']],
  ]);
  const text = serviceTable(found.slice(2), { nodeAddress: 'fd00::1', serviceRange: 'fd96::/112' });
  expect(text).toContain('table ip6 gantry {');
  expect(text).toContain('dnat to [fd88::1]:8080');
  expect(text).not.toMatch(/\bip [sd]addr|ipv4_addr/);
  // A node without an IPv6 address gets no IPv6 rules.
  expect(servicePortRules({ ...input, nodeAddresses: ['192.0.2.1'] })).toHaveLength(2);
});

test('the source ranges of a load balancer can be given by the older annotation', () => {
  const made = service('web', { ...web, type: 'LoadBalancer' });
  const annotations = {
    'service.beta.kubernetes.io/load-balancer-source-ranges': '10.0.0.0/8, 192.0.2.0/24',
  };
  const status = { loadBalancer: { ingress: [{ ip: '192.0.2.200' }] } };
  const text = tableOf({
    services: [{ ...made, metadata: { ...made.metadata, annotations }, status }],
    slicesOf: () => [slice(endpoints)],
    node: 'n1',
    nodeAddresses: ['10.0.0.1'],
  });
  expect(text).toContain('ip daddr 192.0.2.200 tcp dport 80 ip saddr != { 10.0.0.0/8, 192.0.2.0/24 } drop');
});
