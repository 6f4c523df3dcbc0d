/** Tests spreading a job's tasks over racks and zones, so that the loss of one domain affects few of them. */
import { describe, expect, it } from 'vitest';
import { rackLabel, zoneLabel } from '../../api/kinds/nodes/node-labels.ts';
import { ClassIndex } from '../../scheduler/core/class-index.ts';
import { rankNodes } from '../../scheduler/core/schedule.ts';
import { schedulingTask } from '../../scheduler/core/snapshot/scheduling-task.ts';
import { CoreCluster, nodeOf, type TestNodeOptions, type TestTaskOptions, taskOf } from './core-cluster.ts';

const at = (zone: string, rack: string): TestNodeOptions => ({
  labels: { [zoneLabel]: zone, [rackLabel]: rack },
});
/** Two zones, each with two racks of two nodes. */
const nodes: Record<string, TestNodeOptions> = {
  a11: at('a', 'a1'),
  a12: at('a', 'a1'),
  a21: at('a', 'a2'),
  a22: at('a', 'a2'),
  b11: at('b', 'b1'),
  b12: at('b', 'b1'),
  b21: at('b', 'b2'),
  b22: at('b', 'b2'),
};

function place(cluster: CoreCluster, count: number, words: TestTaskOptions): string[] {
  const index = new ClassIndex(cluster.profile, cluster.state.snapshot);
  return Array.from({ length: count }, (_, number) => {
    const task = schedulingTask(taskOf(`${words.job}-${number}`, words));
    const { node = '' } = index.schedule(task);
    cluster.state.assume(task, node);
    return node;
  });
}

function scoresOf(cluster: CoreCluster, words: TestTaskOptions): Record<string, number | undefined> {
  const ranked = rankNodes(cluster.profile, cluster.state.snapshot, schedulingTask(taskOf('next', words)));
  return Object.fromEntries(
    ranked.map(({ node, scores }) => [
      node,
      scores.find(({ plugin }) => plugin === 'DomainSpreading')?.score,
    ]),
  );
}

const web: TestTaskOptions = { job: 'web', requests: { cpu: '100m' } };

describe('tasks of one job', () => {
  it('spread over zones first, then racks, then nodes, before sharing a node', () => {
    const placed = place(new CoreCluster(nodes), 8, web);
    expect(new Set(placed.slice(0, 2).map((node) => node[0])).size).toBe(2);
    expect(new Set(placed.slice(0, 4).map((node) => node.slice(0, 2))).size).toBe(4);
    expect(new Set(placed).size).toBe(8);
  });

  const cases: [string, string[], Record<string, number>][] = [
    ['one is there: its rack and zone 0, its zone alone 50', ['a11'], { a11: 0, a12: 0, a21: 50, b11: 100 }],
    [
      'two in one rack, one in the other zone: by how far each is from the most',
      ['a11', 'a12', 'b11'],
      { a11: 0, a21: 50, b11: 50, b21: 75 },
    ],
    ['every rack has one', ['a11', 'a21', 'b11', 'b21'], { a11: 0, a22: 0, b11: 0, b22: 0 }],
  ];

  it.each(cases)('%s', (_name, there, scores) => {
    const cluster = new CoreCluster(nodes);
    for (const [number, node] of there.entries())
      cluster.state.assume(schedulingTask(taskOf(`there-${number}`, web)), node);
    expect(scoresOf(cluster, web)).toMatchObject(scores);
  });

  it('treat all nodes without a rack label as one rack', () => {
    const cluster = new CoreCluster({ a11: at('a', 'a1'), b11: at('b', 'b1'), lone: {}, other: {} });
    cluster.state.assume(schedulingTask(taskOf('there', web)), 'lone');
    expect(scoresOf(cluster, web)).toEqual({ a11: 100, b11: 100, lone: 0, other: 0 });
  });

  it.each<[string, Record<string, TestNodeOptions>, TestTaskOptions]>([
    ['if nodes have no topology labels', { n1: {}, n2: {} }, web],
    ['where all is one zone', { n1: { labels: { [zoneLabel]: 'a' } }, n2: {} }, web],
    ['with a gang, which wants to be together', nodes, { ...web, gang: { minMember: 2 } }],
  ])('get no spreading score %s', (_name, clusterNodes, words) => {
    const cluster = new CoreCluster(clusterNodes);
    const [first = ''] = Object.keys(clusterNodes);
    cluster.state.assume(schedulingTask(taskOf('there', words)), first);
    expect(Object.values(scoresOf(cluster, words))).toEqual(Object.keys(clusterNodes).map(() => undefined));
  });

  it('count toward the new rack when their node moves', () => {
    const cluster = new CoreCluster(nodes);
    cluster.state.assume(schedulingTask(taskOf('there', web)), 'a11');
    expect(scoresOf(cluster, web)['b11']).toBe(100);
    cluster.state.setNode(nodeOf('a11', at('b', 'b1')));
    expect(scoresOf(cluster, web)).toMatchObject({ a12: 100, b12: 0, b21: 50 });
  });
});
