import { describe, expect, it, test } from 'vitest';
import { localMacOf } from '../../../../nodeagent/network/local-mac.ts';
import {
  decideNodeRoutes,
  type KernelRoute,
  type RouteMode,
  routeChanges,
  tunnelChanges,
} from '../../../../nodeagent/network/routes/decide-routes.ts';

const link: KernelRoute = { dst: '192.0.2.0/24', dev: 'eth0', protocol: 'kernel' };
const away: KernelRoute = { dst: 'default', gateway: '192.0.2.1', dev: 'eth0', protocol: 'static' };
const near = { node: 'near', range: '10.64.1.0/24', address: '192.0.2.3' };
const far = { node: 'far', range: '10.64.2.0/24', address: '198.51.100.2' };

describe('the route to a node', () => {
  test.each<[string, KernelRoute[], RouteMode, Record<string, string>]>([
    [
      'is direct on a shared link, and a tunnel behind a router',
      [link, away],
      'auto',
      { near: 'straight', far: 'tunnel' },
    ],
    ['is always a tunnel in vxlan mode', [link, away], 'vxlan', { near: 'tunnel', far: 'tunnel' }],
    ['is not managed in none mode', [link, away], 'none', {}],
    ['waits for a link', [link], 'auto', { near: 'straight' }],
    [
      'is a tunnel where a gateway has the link to itself, as in some clouds',
      [{ dst: '192.0.2.1', dev: 'eth0' }, away],
      'auto',
      { near: 'tunnel', far: 'tunnel' },
    ],
    [
      'is a tunnel where several gateways share the work',
      [link, { dst: 'default', nexthops: [{}, {}] }],
      'auto',
      { near: 'straight', far: 'tunnel' },
    ],
    [
      'is not created if the node is unreachable',
      [link, away, { dst: '198.51.100.0/24', type: 'unreachable' }],
      'auto',
      { near: 'straight' },
    ],
    [
      'is left alone if another program created it',
      [link, away, { dst: near.range, gateway: '192.0.2.9', protocol: 'boot' }],
      'auto',
      { far: 'tunnel' },
    ],
  ])('%s', (_fact, routes, mode, expected) => {
    const ways = decideNodeRoutes([near, far], routes, mode);
    const found = ways.map(({ node, isTunnelled }) => [node, isTunnelled ? 'tunnel' : 'straight']);
    expect(Object.fromEntries(found)).toEqual(expected);
  });
});

describe('the routes', () => {
  const ways = decideNodeRoutes([near, far], [link, away]);
  const made: KernelRoute[] = [
    { dst: near.range, gateway: near.address, dev: 'eth0', protocol: '77' },
    { dst: far.range, gateway: far.address, dev: 'gantry-vxlan', protocol: '77' },
  ];

  it('are created once and then left unchanged', () => {
    expect(routeChanges(ways, [link, away])).toEqual([
      'route replace 10.64.1.0/24 via 192.0.2.3 proto 77',
      'route replace 10.64.2.0/24 via 198.51.100.2 dev gantry-vxlan onlink proto 77',
    ]);
    expect(routeChanges(ways, [link, away, ...made])).toEqual([]);
  });

  it('are deleted with their node, while routes that Gantry did not create stay', () => {
    const others: KernelRoute = { dst: '10.64.9.0/24', gateway: '192.0.2.9', protocol: 'static' };
    expect(routeChanges([], [link, away, others, ...made])).toEqual([
      'route delete 10.64.1.0/24 proto 77',
      'route delete 10.64.2.0/24 proto 77',
    ]);
  });

  it('are updated when a node changes its address or moves behind a router', () => {
    const moved = decideNodeRoutes([{ ...near, address: far.address }], [link, away]);
    expect(routeChanges(moved, made.slice(0, 1))).toEqual([
      'route replace 10.64.1.0/24 via 198.51.100.2 dev gantry-vxlan onlink proto 77',
    ]);
  });
});

it('the tunnel gains entries for the nodes it needs and drops stale ones', () => {
  const ways = decideNodeRoutes([near, far], [link, away]);
  const mac = localMacOf(far.address);
  expect(mac).toBe('02:67:c6:33:64:02');
  const old = { dst: '203.0.113.7', lladdr: localMacOf('203.0.113.7') };
  const stale = { neighbours: [old], forwarding: [{ mac: old.lladdr, dst: old.dst }] };
  expect(tunnelChanges(ways, stale)).toEqual({
    ip: [
      'neighbour delete 203.0.113.7 dev gantry-vxlan',
      `neighbour replace 198.51.100.2 lladdr ${mac} nud permanent dev gantry-vxlan`,
    ],
    bridge: [
      `fdb delete ${old.lladdr} dst 203.0.113.7 dev gantry-vxlan self`,
      `fdb replace ${mac} dst 198.51.100.2 dev gantry-vxlan self permanent`,
    ],
  });
  const whole = { neighbours: [{ dst: far.address, lladdr: mac }], forwarding: [{ mac, dst: far.address }] };
  expect(tunnelChanges(ways, whole)).toEqual({ ip: [], bridge: [] });
});
