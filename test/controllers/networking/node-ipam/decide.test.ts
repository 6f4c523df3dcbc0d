import { describe, expect, it, test } from 'vitest';
import { type NodeRange, nodeRangesData, readNodeRanges } from '../../../../api/kinds/nodes/node-ranges.ts';
import type { Node } from '../../../../api/kinds/resources.ts';
import {
  defaultClusterRange,
  readClusterRanges,
} from '../../../../controllers/networking/node-ipam/cluster-range.ts';
import { decideRanges } from '../../../../controllers/networking/node-ipam/decide.ts';

const cluster = readClusterRanges({ ...defaultClusterRange, clusterCidr: '10.64.0.0/22' });

/**
 * Builds a node. `range` is its podCIDR, `waits` if it is waiting for one, or `uses` if it uses a range that
 * only the allocation record lists.
 */
function node(
  name: string,
  range: string | 'waits' | 'uses' | undefined,
  address = `192.0.2.${name.slice(1)}`,
): Node {
  const isRange = range?.includes('/');
  const condition =
    range === 'waits'
      ? { type: 'TaskNetworks', status: 'False', reason: 'AwaitsAddresses' }
      : { type: 'TaskNetworks', status: range === undefined ? 'False' : 'True' };
  return {
    metadata: { name, uid: name },
    spec: isRange ? { podCIDR: range } : {},
    status: { conditions: [condition], addresses: [{ type: 'InternalIP', address }] },
  } as Node;
}

const record = (name: string, range: string): NodeRange => ({
  node: name,
  range,
  address: `192.0.2.${name.slice(1)}`,
});

const [a, b, c, d] = ['10.64.0.0/24', '10.64.1.0/24', '10.64.2.0/24', '10.64.3.0/24'] as const;

/** Returns each node's range or problem. Ranges in parentheses are newly assigned to the Node object. */
function outcome(nodes: readonly Node[], recorded: readonly NodeRange[] = []): Record<string, string> {
  const { ranges, allocated, problems } = decideRanges(nodes, recorded, cluster);
  const told = new Set(allocated.map((each) => each.node.metadata.name));
  return {
    ...Object.fromEntries(
      ranges.map((each) => [each.node, told.has(each.node) ? `(${each.range})` : each.range]),
    ),
    ...Object.fromEntries(problems.map((each) => [each.node.metadata.name, each.reason])),
  };
}

describe('the pod CIDR of a node', () => {
  test.each<[string, Node[], NodeRange[], Record<string, string>]>([
    [
      'is allocated to waiting nodes in order',
      [node('n1', 'waits'), node('n2', 'waits')],
      [],
      { n1: `(${a})`, n2: `(${b})` },
    ],
    ['is not allocated to a node that does not request one', [node('n1', undefined)], [], {}],
    ['stays as it is', [node('n1', b)], [record('n1', b)], { n1: b }],
    [
      'is the podCIDR that the node already has',
      [node('n1', '10.64.0.0/25'), node('n2', 'waits')],
      [],
      { n1: '10.64.0.0/25', n2: `(${b})` },
    ],
    [
      'is rejected if it is outside the cluster CIDR or contains a node address',
      [
        node('n1', '10.0.0.0/8'),
        node('n2', '203.0.113.0/24'),
        node('n3', a),
        node('n4', 'waits', '10.64.0.7'),
      ],
      [],
      { n1: 'CIDROutside', n2: 'CIDROutside', n3: 'CIDROverlaps', n4: `(${b})` },
    ],
    [
      'stays when the cluster gets another range',
      [node('n1', '10.88.1.0/24'), node('n2', 'waits')],
      [record('n1', '10.88.1.0/24')],
      { n1: '10.88.1.0/24', n2: `(${a})` },
    ],
    [
      'lies behind those that are taken',
      [node('n1', b), node('n2', 'waits')],
      [record('n1', b)],
      { n1: b, n2: `(${c})` },
    ],
    [
      'reuses the range of a deleted node last',
      [node('n1', b), node('n2', c), node('n3', d), node('n4', 'waits')],
      [record('n0', a)],
      { n1: b, n2: c, n3: d, n4: `(${a})` },
    ],
    [
      'is the recorded range if the Node has none',
      [node('n1', 'waits'), node('n2', 'uses')],
      [record('n2', c)],
      { n1: `(${d})`, n2: `(${c})` },
    ],
    ['never contains a node address', [node('n1', 'waits', '10.64.0.7')], [], { n1: `(${b})` }],
    [
      'skips a larger range that a node brings',
      [node('n1', '10.64.0.0/23'), node('n2', 'waits')],
      [],
      { n1: '10.64.0.0/23', n2: `(${c})` },
    ],
    [
      'is none when all are taken, and others keep theirs',
      [node('n1', '10.64.0.0/22'), node('n2', 'waits')],
      [],
      { n1: '10.64.0.0/22', n2: 'CIDRNotAvailable' },
    ],
    [
      'stays with the recorded node if two overlap',
      [node('n1', a), node('n2', '10.64.0.128/25')],
      [record('n2', '10.64.0.128/25')],
      { n2: '10.64.0.128/25', n1: 'CIDROverlaps' },
    ],
  ])('%s', (_fact, nodes, recorded, expected) => {
    expect(outcome(nodes, recorded)).toEqual(expected);
  });

  it('is allocated per IP family that the cluster and the node share, and is not extended later', () => {
    const flags = { ...defaultClusterRange, clusterCidr: 'fd64::/48,10.64.0.0/22' };
    const clusters = readClusterRanges(flags);
    const dual = (name: string, range: string): Node => {
      const known = node(name, range);
      const second = { type: 'InternalIP', address: `fd00::${name.slice(1)}` } as const;
      return { ...known, status: { ...known.status, addresses: [...known.status.addresses!, second] } };
    };
    const nodes = [dual('n1', 'waits'), dual('n2', 'waits'), node('n3', 'waits'), dual('n4', d)];
    const { ranges, allocated, problems } = decideRanges(nodes, [record('n4', d)], clusters);
    expect(allocated.map((each) => [each.node.metadata.name, ...each.ranges])).toEqual([
      ['n1', 'fd64::/64', a],
      ['n2', 'fd64:0:0:1::/64', b],
      ['n3', c],
    ]);
    expect(problems).toEqual([]);
    const data = nodeRangesData(ranges);
    expect(data['n2']).toBe(`fd64:0:0:1::/64 via fd00::2 ${b} via 192.0.2.2`);
    expect(readNodeRanges(data)).toHaveLength(ranges.length);
    const again = nodes.map((each, index) => {
      const podCIDRs = allocated[index]?.ranges ?? [d];
      return { ...each, spec: { podCIDR: podCIDRs[0]!, podCIDRs } };
    });
    expect(decideRanges(again, readNodeRanges(data), clusters)).toMatchObject({
      allocated: [],
      problems: [],
    });
    const stranger = decideRanges([node('n1', 'waits')], [], clusters.slice(0, 1));
    expect(stranger.problems.map(({ reason }) => reason)).toEqual(['CIDRNotAvailable']);
  });

  it('is not allocated until every IP family has a free range, because it cannot change later', () => {
    const clusters = readClusterRanges({ ...defaultClusterRange, clusterCidr: '10.64.0.0/22,fd64::/48' });
    const second = { type: 'InternalIP', address: 'fd00::2' } as const;
    const waiting = node('n2', 'waits');
    waiting.status.addresses?.push(second);
    const plan = decideRanges([node('n1', '10.64.0.0/22'), waiting], [], clusters);
    expect(plan.allocated).toEqual([]);
    // No partial allocation is recorded, because the node agent would treat it as complete.
    expect(plan.ranges.map((each) => each.node)).toEqual(['n1']);
    expect(plan.problems.map(({ reason }) => reason)).toEqual(['CIDRNotAvailable']);
    const later = decideRanges([waiting], plan.ranges, clusters);
    expect(later.allocated).toMatchObject([{ ranges: [a, 'fd64::/64'] }]);
  });

  it('is unique across a thousand nodes', () => {
    const many = Array.from({ length: 1000 }, (_, index) => node(`n${index}`, 'waits', '192.0.2.1'));
    const { ranges } = decideRanges(many, [], readClusterRanges(defaultClusterRange));
    expect(new Set(ranges.map(({ range }) => range)).size).toBe(1000);
    expect(ranges.every(({ range }) => /^10\.(6[4-9]|7\d)\.\d+\.0\/24$/.test(range))).toBe(true);
  });
});

test.each([
  [{ clusterCidr: '10.64.0.0' }, /--cluster-cidr: .* is not a valid CIDR/],
  [{ clusterCidr: '10.64.0.0/12,10.96.0.0/12' }, /--cluster-cidr: .* has two CIDRs of the same IP family/],
  [
    { clusterCidr: 'fd00::/32' },
    /--node-cidr-mask-size-ipv6: would split .* into more than 65536 node subnets/,
  ],
  [{ clusterCidr: 'fd00::/96' }, /--node-cidr-mask-size-ipv6: must be an integer between 96/],
  [{ nodeCidrMaskSize: '11' }, /--node-cidr-mask-size: must be an integer between 12/],
  [{ nodeCidrMaskSize: '30' }, /and 29, but is 30/],
  [{ nodeCidrMaskSize: 'x' }, /--node-cidr-mask-size/],
  [{ clusterCidr: '10.0.0.0/8', nodeCidrMaskSize: '28' }, /more than 65536 node subnets/],
])('%j is rejected with an error that names the flag', (given, message) => {
  expect(() => readClusterRanges({ ...defaultClusterRange, ...given })).toThrow(message);
});
