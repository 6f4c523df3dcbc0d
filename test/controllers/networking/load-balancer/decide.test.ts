import { describe, expect, it, test } from 'vitest';
import type { Service } from '../../../../api/kinds/resources.ts';
import { withLoadBalancerAddresses } from '../../../../api/kinds/services/load-balancer.ts';
import { parsePool } from '../../../../controllers/networking/load-balancer/address-pool.ts';
import {
  type BalancerView,
  decideBalancing,
} from '../../../../controllers/networking/load-balancer/decide.ts';
import { parseRange } from '../../../../lib/ip-address.ts';

const link = parseRange('192.0.2.0/24');
const nodes = ['n1', 'n2', 'n3'].map((name) => ({ name, links: [link] }));

function service(name: string, spec: object = {}, status: object = {}): Service {
  const metadata = { name, namespace: 'default', creationTimestamp: `2026-01-01T00:00:0${name.length}Z` };
  return { metadata, spec: { type: 'LoadBalancer', ...spec }, status } as unknown as Service;
}

const having = (address: string, node: string | undefined, each: Service): Service =>
  withLoadBalancerAddresses(each, { addresses: address.split('+'), node }, 0);

/** Returns the outcome for each Service: `address@node`, `released`, or the reason why it waits. */
function outcome(services: Service[], view: Partial<BalancerView> = {}): Record<string, string> {
  const steps = decideBalancing({
    services,
    pool: parsePool('192.0.2.200-192.0.2.201'),
    nodes,
    nodeAddresses: [],
    endpointNodes: () => new Set(),
    ...view,
  });
  return Object.fromEntries(
    steps.map((step) => [
      step.service.metadata.name,
      step.type === 'balance'
        ? `${step.addresses.join('+')}@${step.node}`
        : step.type === 'wait'
          ? step.message
          : 'released',
    ]),
  );
}

const on = (...names: string[]): Partial<BalancerView> => ({
  nodes: nodes.filter(({ name }) => names.includes(name)),
});

describe('the address of a load balancer', () => {
  test.each<[string, Service[], Partial<BalancerView>, Record<string, string>]>([
    ['is the first that is free', [service('a')], on('n1'), { a: '192.0.2.200@n1' }],
    [
      'goes to the oldest Service, and the others report why they wait',
      [service('aaa'), service('aa'), service('a')],
      on('n1'),
      { a: '192.0.2.200@n1', aa: '192.0.2.201@n1', aaa: expect.stringContaining('all addresses') as never },
    ],
    [
      'is never the address of a node',
      [service('a')],
      { ...on('n1'), nodeAddresses: ['192.0.2.200'] },
      { a: '192.0.2.201@n1' },
    ],
    [
      'is not reused while it is being released',
      [
        service('a'),
        { ...having('192.0.2.200', 'n1', service('aa')), spec: { type: 'ClusterIP' } } as Service,
      ],
      on('n1'),
      { a: '192.0.2.201@n1', aa: 'released' },
    ],
    [
      'is the one that was asked for',
      [service('a', { loadBalancerIP: '192.0.2.201' })],
      on('n1'),
      { a: '192.0.2.201@n1' },
    ],
    [
      'stays pending if the requested address is outside the pool',
      [service('a', { loadBalancerIP: '192.0.2.7' })],
      {},
      { a: 'spec.loadBalancerIP: 192.0.2.7 is not in the load balancer address pool' },
    ],
    [
      'stays when the pool has shrunk',
      [having('192.0.2.200', 'n1', service('a'))],
      { pool: parsePool('10.0.0.0/28') },
      {},
    ],
    [
      'is not taken from another balancer, which may have one for all',
      [service('a', {}, { loadBalancer: { ingress: [{ ip: '192.0.2.200' }] } }), service('bb')],
      on('n1'),
      { bb: '192.0.2.201@n1' },
    ],
    [
      'is not for services of another class',
      [service('a', { loadBalancerClass: 'example.com/other' })],
      {},
      {},
    ],
    [
      'is given back when the service is no load balancer any more',
      [having('192.0.2.200', 'n1', service('a', { type: 'ClusterIP' }))],
      {},
      { a: 'released' },
    ],
  ])('%s', (_name, services, view, expected) => {
    expect(outcome(services, view)).toEqual(expected);
  });

  it('stays pending until an address pool is configured', () => {
    expect(outcome([service('a')], { pool: undefined })['a']).toContain('--load-balancer-addresses');
  });
});

describe('with IPv6', () => {
  const pool = parsePool('192.0.2.200-192.0.2.201,2001:db8::200');
  const both = { name: 'both', links: [link, parseRange('2001:db8::/64')] };
  const six = { ipFamilies: ['IPv6'] };
  const dual = { ipFamilies: ['IPv4', 'IPv6'], ipFamilyPolicy: 'PreferDualStack' };
  const four = parsePool('192.0.2.200');

  test.each<[string, Service[], Partial<BalancerView>, Record<string, unknown>]>([
    ['a service gets an address of its family', [service('a', six)], {}, { a: '2001:db8::200@both' }],
    [
      'a service of both families gets one of each, and a node that is on the links of both',
      [having('192.0.2.200', 'n1', service('a', dual))],
      {},
      { a: '192.0.2.200+2001:db8::200@both' },
    ],
    [
      'a node on the link of one address answers where no other can',
      [service('a', dual)],
      on('n1'),
      { a: '192.0.2.200+2001:db8::200@n1' },
    ],
    [
      'the second address goes with the second family',
      [having('192.0.2.200+2001:db8::200', 'both', service('a'))],
      {},
      { a: '192.0.2.200@both' },
    ],
    [
      'an address is asked for in any spelling, and the other family gets any',
      [service('a', { ...dual, loadBalancerIP: '2001:DB8:0::0200' })],
      {},
      { a: '2001:db8::200+192.0.2.200@both' },
    ],
    [
      'an address of another family is not given',
      [service('a', { loadBalancerIP: '2001:db8::200' })],
      {},
      { a: expect.stringContaining('ipFamilies') },
    ],
    [
      'PreferDualStack accepts the one family that the pool has',
      [having('192.0.2.200', 'n1', service('a', dual))],
      { pool: four },
      {},
    ],
    [
      'RequireDualStack keeps its address and reports the missing family',
      [having('192.0.2.200', 'n1', service('a', { ...dual, ipFamilyPolicy: 'RequireDualStack' }))],
      { pool: four },
      { a: expect.stringContaining('no IPv6 addresses') },
    ],
    [
      'a family that is used up is named',
      [service('a', six), service('aa', six)],
      {},
      { a: '2001:db8::200@both', aa: expect.stringContaining('all IPv6 addresses') },
    ],
  ])('%s', (_name, services, view, expected) => {
    expect(outcome(services, { pool, nodes: [...nodes, both], ...view })).toEqual(expected);
  });
});

describe('the node that announces an address', () => {
  const held = having('192.0.2.200', 'n2', service('a'));

  test.each<[string, Service, Partial<BalancerView>, Record<string, string>]>([
    ['stays as long as it can', held, {}, {}],
    ['is another when it is lost', held, on('n1'), { a: '192.0.2.200@n1' }],
    [
      'is on the link of the address, if there is one',
      held,
      { nodes: [{ name: 'n1', links: [] }] },
      { a: '192.0.2.200@undefined' },
    ],
    [
      'has an endpoint if externalTrafficPolicy is Local',
      having('192.0.2.200', 'n2', service('a', { externalTrafficPolicy: 'Local' })),
      { endpointNodes: () => new Set(['n3']) },
      { a: '192.0.2.200@n3' },
    ],
  ])('%s', (_name, each, view, expected) => {
    expect(outcome([each], view)).toEqual(expected);
  });

  it('is not the same for all addresses', () => {
    const services = Array.from({ length: 9 }, (_, index) => service(`s${index}`));
    const found = Object.values(outcome(services, { pool: parsePool('192.0.2.200-192.0.2.220') }));
    expect(new Set(found.map((each) => each.split('@')[1])).size).toBeGreaterThan(1);
  });
});

describe('the load balancer address pool', () => {
  it('accepts single addresses, ranges, and CIDRs without their first and last address', () => {
    expect(parsePool('10.0.0.7, 10.0.1.1-10.0.1.3,10.9.0.0/28')).toEqual([
      parseRange('10.0.0.7/32'),
      { base: parseRange('10.0.1.1/32').base, size: 3n },
      { base: parseRange('10.9.0.1/32').base, size: 14n },
    ]);
  });

  test.each([
    '10.0.0.300',
    '10.0.0.9-10.0.0.1',
    '10.0.0.1-10.0.0.2-10.0.0.3',
    '10.0.0.1-fd00::1',
    'fd00::1/64',
    '10.0.0.1/24',
    'none',
  ])('rejects %s', (text) => {
    expect(() => parsePool(text)).toThrow(JSON.stringify(text));
  });
});
