/**
 * Tests topology spread constraints. The cases are adapted from kube-scheduler 1.20
 * (pkg/scheduler/framework/plugins/podtopologyspread, filtering_test.go and scoring_test.go).
 */
import { describe, expect, it } from 'vitest';
import type { Task } from '../../../../api/kinds/resources.ts';
import { feasible } from '../../../../scheduler/core/plugin.ts';
import { topologySpread } from '../../../../scheduler/core/plugins/topology-spread.ts';
import { schedulingTask } from '../../../../scheduler/core/snapshot/scheduling-task.ts';
import { CoreCluster, type TestNodeOptions, type TestTaskOptions, taskOf } from '../../core-cluster.ts';

type Constraint = NonNullable<Task['spec']['topologySpreadConstraints']>[number];

const foo = { foo: '' };
const host = 'kubernetes.io/hostname';

function over(topologyKey: string, words: Partial<Constraint> = {}): Constraint {
  return {
    topologyKey,
    maxSkew: 1,
    whenUnsatisfiable: 'DoNotSchedule',
    labelSelector: { matchLabels: foo },
    nodeAffinityPolicy: 'Honor',
    nodeTaintsPolicy: 'Ignore',
    ...words,
  };
}

/** Two zones of two nodes: a and b are in zone1, x and y in zone2. */
const zones: Record<string, TestNodeOptions> = {
  'node-a': { labels: { zone: 'zone1' } },
  'node-b': { labels: { zone: 'zone1' } },
  'node-x': { labels: { zone: 'zone2' } },
  'node-y': { labels: { zone: 'zone2' } },
};

/** Builds a cluster with the given number of labeled tasks on each node. */
function clusterWith(
  counts: Record<string, number>,
  nodes = zones,
  words: TestTaskOptions = { labels: foo },
): CoreCluster {
  const cluster = new CoreCluster(nodes);
  for (const [node, count] of Object.entries(counts))
    for (let at = 0; at < count; at++) cluster.run(`${node}-${at}`, node, words);
  return cluster;
}

/** Returns the nodes that pass the plugin's filter. */
function admitted(
  cluster: CoreCluster,
  constraints: Constraint[],
  words: TestTaskOptions = { labels: foo },
): string[] {
  const task = schedulingTask(taskOf('asked', { topologySpreadConstraints: constraints, ...words }));
  const { snapshot } = cluster.state;
  const column = new Uint8Array(snapshot.size);
  const state = topologySpread.preFilter(task, snapshot);
  if (state) topologySpread.filter(state, snapshot, { column, mark: 1 });
  return snapshot.names.filter((_name, slot) => column[slot] === feasible);
}

describe('one constraint', () => {
  it('admits every node when no matching tasks exist', () => {
    expect(admitted(clusterWith({}), [over('zone')])).toHaveLength(4);
  });

  it('zones with 3/2, maxSkew 1: admits only the second zone', () => {
    expect(admitted(clusterWith({ 'node-a': 2, 'node-b': 1, 'node-y': 2 }), [over('zone')])).toEqual([
      'node-x',
      'node-y',
    ]);
  });

  it('ignores tasks that do not match the selector', () => {
    const cluster = clusterWith({ 'node-a': 2, 'node-b': 1 }, zones, { labels: { bar: '' } });
    expect(admitted(cluster, [over('zone')])).toHaveLength(4);
  });

  it('ignores tasks in other namespaces', () => {
    const cluster = clusterWith({ 'node-a': 2 }, zones, { labels: foo, namespace: 'ns1' });
    expect(admitted(cluster, [over('zone')])).toHaveLength(4);
  });

  it('without a selector matches no tasks', () => {
    const { labelSelector: _none, ...rest } = over('zone');
    expect(admitted(clusterWith({ 'node-a': 5 }), [rest])).toHaveLength(4);
  });

  it('hosts with 2/1/0/3, maxSkew 1: admits only the empty host', () => {
    const cluster = clusterWith({ 'node-a': 2, 'node-b': 1, 'node-y': 3 });
    expect(admitted(cluster, [over(host)])).toEqual(['node-x']);
  });

  it('hosts with 2/1/0/3, maxSkew 2: also admits the host with 1', () => {
    const cluster = clusterWith({ 'node-a': 2, 'node-b': 1, 'node-y': 3 });
    expect(admitted(cluster, [over(host, { maxSkew: 2 })])).toEqual(['node-b', 'node-x']);
  });

  it('does not add to the skew for a task that does not match its own selector', () => {
    const cluster = clusterWith({ 'node-a': 2, 'node-b': 1, 'node-y': 3 });
    expect(admitted(cluster, [over(host)], { labels: { bar: '' } })).toEqual(['node-b', 'node-x']);
  });

  it('rejects a node without the topology label', () => {
    const nodes = { ...zones, 'node-b': {} };
    expect(admitted(clusterWith({}, nodes), [over('zone')])).toEqual(['node-a', 'node-x', 'node-y']);
  });

  it('ignores terminating tasks', () => {
    const cluster = clusterWith({ 'node-a': 1, 'node-b': 1 });
    expect(admitted(cluster, [over('zone')])).toEqual(['node-x', 'node-y']);
    cluster.state.setEnding('uid-of-node-a-0', true);
    cluster.state.setEnding('uid-of-node-b-0', true);
    expect(admitted(cluster, [over('zone')])).toHaveLength(4);
  });

  it('ignores domains that node affinity excludes: hosts with 2/~1~/~0~/3', () => {
    const cluster = clusterWith({ 'node-a': 2, 'node-b': 1, 'node-y': 3 });
    const affinity = {
      nodeAffinity: {
        requiredDuringSchedulingIgnoredDuringExecution: {
          nodeSelectorTerms: [
            { matchExpressions: [{ key: host, operator: 'In' as const, values: ['node-a', 'node-y'] }] },
          ],
        },
      },
    };
    const words = { labels: foo, affinity };
    expect(admitted(cluster, [over(host)], words)).toContain('node-a');
    expect(admitted(cluster, [over(host)], words)).not.toContain('node-y');
    expect(admitted(cluster, [over(host, { nodeAffinityPolicy: 'Ignore' })], words)).toEqual(['node-x']);
  });

  it('counts tainted nodes as domains unless nodeTaintsPolicy is Honor', () => {
    const taints = [{ key: 'gone', effect: 'NoSchedule' as const }];
    const cluster = clusterWith(
      { 'node-a': 1, 'node-b': 1, 'node-y': 1 },
      { ...zones, 'node-x': { ...zones['node-x'], taints } },
    );
    expect(admitted(cluster, [over(host)])).toEqual(['node-x']);
    expect(admitted(cluster, [over(host, { nodeTaintsPolicy: 'Honor' })])).toEqual([
      'node-a',
      'node-b',
      'node-x',
      'node-y',
    ]);
  });

  it('treats the minimum as 0 if there are fewer domains than minDomains', () => {
    const cluster = clusterWith({ 'node-a': 1, 'node-x': 1 });
    expect(admitted(cluster, [over('zone', { minDomains: 2 })])).toHaveLength(4);
    expect(admitted(cluster, [over('zone', { minDomains: 3 })])).toEqual([]);
  });

  it('spreads each version separately with matchLabelKeys', () => {
    const cluster = clusterWith({ 'node-a': 2 }, zones, { labels: { ...foo, version: '1' } });
    const constraint = over('zone', { matchLabelKeys: ['version'] });
    expect(admitted(cluster, [constraint], { labels: { ...foo, version: '2' } })).toHaveLength(4);
    expect(admitted(cluster, [constraint], { labels: { ...foo, version: '1' } })).toEqual([
      'node-x',
      'node-y',
    ]);
  });
});

describe('several constraints', () => {
  it.each([
    ['[3/3, 2/1/0/3]: zones all, hosts x', { 'node-a': 2, 'node-b': 1, 'node-y': 3 }, ['node-x']],
    ['[3/4, 2/1/0/4]: the zones forbid what the hosts want', { 'node-a': 2, 'node-b': 1, 'node-y': 4 }, []],
    ['[1/2, 1/0/0/2]: both leave b', { 'node-a': 1, 'node-y': 2 }, ['node-b']],
  ])('%s', (_name, counts, expected) => {
    expect(admitted(clusterWith(counts), [over('zone'), over(host)])).toEqual(expected);
  });

  it('count only nodes that have all of their topology labels', () => {
    const nodes = { ...zones, 'node-y': { labels: { other: 'zone2' } } };
    const cluster = clusterWith({ 'node-a': 1, 'node-y': 5 }, nodes);
    expect(admitted(cluster, [over('zone'), over(host)])).toEqual(['node-x']);
  });
});

describe('soft constraints', () => {
  const soft = (key: string): Constraint => over(key, { whenUnsatisfiable: 'ScheduleAnyway' });

  function scores(cluster: CoreCluster, constraints: Constraint[]): Record<string, number> {
    const task = schedulingTask(taskOf('asked', { topologySpreadConstraints: constraints, labels: foo }));
    const { snapshot } = cluster.state;
    const column = new Float64Array(snapshot.size);
    const state = topologySpread.preScore(task, snapshot, new Uint8Array(snapshot.size))!;
    topologySpread.score(state, snapshot, column);
    return Object.fromEntries(snapshot.names.map((name, slot) => [name, Math.floor(column[slot]!)]));
  }

  it('score every node 100 when no matching tasks exist', () => {
    expect(scores(clusterWith({}), [soft(host)])).toEqual({
      'node-a': 100,
      'node-b': 100,
      'node-x': 100,
      'node-y': 100,
    });
  });

  it('hosts with 2/1/0/3: emptier hosts score higher', () => {
    const cluster = clusterWith({ 'node-a': 2, 'node-b': 1, 'node-y': 3 });
    expect(scores(cluster, [soft(host)])).toEqual({ 'node-a': 33, 'node-b': 66, 'node-x': 100, 'node-y': 0 });
  });

  it('a node without the label scores 0', () => {
    const cluster = clusterWith({ 'node-a': 1 }, { ...zones, 'node-y': {} });
    expect(scores(cluster, [soft('zone')])).toEqual({ 'node-a': 0, 'node-b': 0, 'node-x': 100, 'node-y': 0 });
  });

  it('combine the zone and host scores', () => {
    const cluster = clusterWith({ 'node-a': 2, 'node-b': 1, 'node-x': 1, 'node-y': 1 });
    const { 'node-a': a, 'node-b': b, 'node-x': x } = scores(cluster, [soft('zone'), soft(host)]);
    expect(x).toBeGreaterThan(b!);
    expect(b).toBeGreaterThan(a!);
  });
});

describe('a task with spread constraints', () => {
  it('that fits nowhere reports each constraint and its number of nodes', () => {
    const cluster = clusterWith({ 'node-a': 2 }, { 'node-a': { labels: { zone: 'zone1' } }, 'node-c': {} });
    expect(
      cluster.answer({ labels: foo, topologySpreadConstraints: [over('zone', { minDomains: 2 })] }),
    ).toBe(
      '0/2 nodes are available: 1 missing topology label zone, 1 violating topology spread over zone (maxSkew 1)',
    );
  });

  it('and nine like it spread evenly over three zones of unequal size', () => {
    const nodes = Object.fromEntries(
      ['z1', 'z1', 'z1', 'z1', 'z2', 'z2', 'z3'].map((zone, at) => [`n${at}`, { labels: { zone } }]),
    );
    const cluster = new CoreCluster(nodes);
    const counts: Record<string, number> = {};
    for (let at = 0; at < 10; at++) {
      const { node = '' } = cluster.decide({ labels: foo, topologySpreadConstraints: [over('zone')] });
      cluster.run(`t${at}`, node, { labels: foo });
      const zone = nodes[node]?.labels.zone ?? 'none';
      counts[zone] = (counts[zone] ?? 0) + 1;
    }
    expect(Object.values(counts).sort()).toEqual([3, 3, 4]);
  });
});
