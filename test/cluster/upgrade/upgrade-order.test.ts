import { expect, it } from 'vitest';
import type { Node } from '../../../api/kinds/resources.ts';
import { upgradeOrder } from '../../../cluster/upgrade/upgrade-order.ts';

const node = (name: string, build: string, { address = name, ready = 'True', gantry = '0.1.0' } = {}): Node =>
  ({
    metadata: { name },
    status: {
      addresses: [{ type: 'InternalIP', address }],
      daemonEndpoints: { kubeletEndpoint: { Port: 10250 } },
      conditions: [{ type: 'Ready', status: ready }],
      nodeInfo: { kubeletVersion: `v1.34.0-gantry.${gantry}+${build}` },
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

it.each([
  ['0.1.0', '0.2.3', true],
  ['0.2.0', '0.1.0', true],
  ['0.1.0', '0.3.0', false],
  ['0.9.0', '1.0.0', false],
])('an upgrade from %s to %s is allowed: %s', (runs, version, isAllowed) => {
  const order = () =>
    upgradeOrder([node('a', 'old', { gantry: runs })], { servers: [], version: `${version}+new` });
  if (isAllowed) expect(names(order().others)).toEqual(['a']);
  else expect(order).toThrow(`node a runs ${runs}: upgrade to ${version}+new one minor version at a time`);
});
