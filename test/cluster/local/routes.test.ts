import { expect, test } from 'vitest';
import { routeTables } from '../../../cluster/local/routes.ts';
import { parseRoutes } from '../../../nodeagent/network/service-route.ts';

const bridge = { device: 'gtry-1', subnet: '10.200.0', address: '10.200.0.1' };
const node = (index: number) => ({
  name: `n${index}`,
  address: `10.200.0.1${index}`,
  port: 10_250,
  networkNamespace: `ns${index}`,
  taskCidr: `10.88.${index}.0/24`,
});

test("nodes get a default route and routes to each other's tasks, and the host gets a route to Services", () => {
  const tables = routeTables({ bridge, nodes: [node(1), node(2)], serviceRange: '10.112.64.0/18' });
  expect(tables).toEqual([
    {
      node: { name: 'n1', namespace: 'ns1' },
      gateways: { default: '10.200.0.1', '10.88.2.0/24': '10.200.0.12' },
    },
    {
      node: { name: 'n2', namespace: 'ns2' },
      gateways: { default: '10.200.0.1', '10.88.1.0/24': '10.200.0.11' },
    },
    { gateways: { '10.112.64.0/18': '10.200.0.11' } },
  ]);
  expect(routeTables({ nodes: [{ name: 'n1', address: '127.0.0.1', port: 1 }] })).toEqual([]);
});

test('dual-stack nodes get the same routes for IPv6, except for a default route', () => {
  const dual = (index: number) => ({
    ...node(index),
    secondAddress: `fd01::1${index}`,
    secondTaskCidr: `fd01:0:0:10${index}::/64`,
  });
  const networks = { bridge: { ...bridge, prefix: 'fd01:0:0' }, nodes: [dual(1), dual(2)] };
  const tables = routeTables({ ...networks, serviceRange: '10.112.64.0/18' });
  expect(tables[0]?.gateways).toEqual({
    default: '10.200.0.1',
    '10.88.2.0/24': '10.200.0.12',
    'fd01:0:0:102::/64': 'fd01::12',
  });
  expect(tables[2]?.gateways).toEqual({
    '10.112.64.0/18': '10.200.0.11',
    'fd01:0:0:ffff::/112': 'fd01::11',
  });
});

test('no task routes are added when agents use task-cidr=auto', () => {
  const [table] = routeTables({ bridge, nodes: [node(1), node(2)], agentFlags: ['task-cidr=auto'] });
  expect(table?.gateways).toEqual({ default: '10.200.0.1' });
});

test("parseRoutes parses the kernel's routing table", () => {
  const listed = `Iface\tDestination\tGateway \tFlags\tRefCnt\tUse\tMetric\tMask\t\tMTU\tWindow\tIRTT
eth0\t00000000\t0100C80A\t0003\t0\t0\t0\t00000000\t0\t0\t0
lo\t0040700A\t00000000\t0001\t0\t0\t0\t00C0FFFF\t0\t0\t0
`;
  expect(parseRoutes(listed)).toEqual([
    { device: 'eth0', destination: '0.0.0.0', bits: 0 },
    { device: 'lo', destination: '10.112.64.0', bits: 18 },
  ]);
});
