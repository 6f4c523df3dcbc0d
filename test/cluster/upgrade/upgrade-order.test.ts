import { expect, it } from 'vitest';
import type { Node } from '../../../api/kinds/resources.ts';
import { upgradeOrder } from '../../../cluster/upgrade/upgrade-order.ts';

const node = (
  name: string,
  build: string,
  { address = name, ready = 'True', gantry = '0.1.0', architecture = 'amd64' } = {},
): Node =>
  ({
    metadata: { name },
    status: {
      addresses: [{ type: 'InternalIP', address }],
      daemonEndpoints: { kubeletEndpoint: { Port: 10250 } },
      conditions: [{ type: 'Ready', status: ready }],
      nodeInfo: { architecture, kubeletVersion: `v1.34.0-gantry.${gantry}+${build}` },
    },
  }) as unknown as Node;

const names = (nodes: readonly Node[]): string[] => nodes.map(({ metadata }) => metadata.name);

it('upgrades servers first and skips nodes that are up to date or unreachable', () => {
  const nodes = [
    node('a', 'old'),
    node('b', 'new'),
    node('c', 'old', { address: '10.0.0.1' }),
    node('d', 'old', { ready: 'Unknown' }),
    { metadata: { name: 'simulated' }, status: {} } as Node,
  ];
  const order = upgradeOrder(nodes, { servers: ['10.0.0.1', '10.0.0.2'], version: '0.1.0+new' });
  expect([order.servers, order.others, order.done, order.lost].map(names)).toEqual([
    ['c'],
    ['a'],
    ['b'],
    ['d'],
  ]);
  expect(order.serversWithoutAgent).toEqual(['10.0.0.2']);
});

it('upgrades a node again that runs the build without its engines, and names the oldest version', () => {
  const nodes = [
    node('a', 'new', { gantry: '0.2.0' }),
    node('b', 'new', { gantry: '0.2.0' }),
    node('c', 'old'),
  ];
  const order = upgradeOrder(nodes, { servers: [], version: '0.2.0+new', unfinished: new Set(['a']) });
  expect([order.others, order.done].map(names)).toEqual([['a', 'c'], ['b']]);
  expect(order.from).toBe('0.1.0');
});

it('skips nodes of another architecture, and upgrades no node before every server', () => {
  const nodes = [node('x', 'old'), node('y', 'old'), node('arm', 'old', { architecture: 'arm64' })];
  const plan = (...servers: string[]) => {
    const order = upgradeOrder(nodes, { servers, version: '0.2.0+new', architecture: 'amd64' });
    return [order.servers, order.others, order.foreign].map(names);
  };
  expect(plan('x')).toEqual([['x'], ['y'], ['arm']]);
  expect(plan('x', 'arm')).toEqual([['x'], [], ['arm', 'y']]);
  expect(() => plan('arm')).toThrow('server arm is arm64, and this release is for amd64');
});

it.each([
  ['0.1.0', '0.2.3', true],
  ['0.2.0', '0.1.0', true],
  ['0.1.0', '0.3.0', true],
  ['0.1.0', '0.4.0', false],
  ['0.3.0', '0.1.0', false],
  ['0.9.0', '1.0.0', false],
])('an upgrade from %s to %s is allowed: %s', (runs, version, isAllowed) => {
  const order = () =>
    upgradeOrder([node('a', 'old', { gantry: runs })], { servers: [], version: `${version}+new` });
  if (isAllowed) expect(names(order().others)).toEqual(['a']);
  else expect(order).toThrow(`node a runs ${runs}: reach ${version}+new in steps`);
});
