/** Tests the properties that every scheduler plugin must have. */
import { describe, expect, it } from 'vitest';
import type { Plugin } from '../../../../scheduler/core/plugin.ts';
import { requestedToCapacityRatio } from '../../../../scheduler/core/plugins/requested-to-capacity-ratio.ts';
import { Profile, pluginSets } from '../../../../scheduler/core/profile.ts';
import { rankNodes } from '../../../../scheduler/core/schedule.ts';
import { schedulingTask } from '../../../../scheduler/core/snapshot/scheduling-task.ts';
import { CoreCluster, type TestNodeOptions, type TestTaskOptions, taskOf } from '../../core-cluster.ts';

const ratio = requestedToCapacityRatio({
  shape: [
    { utilization: 0, score: 0 },
    { utilization: 100, score: 100 },
  ],
});
const entries = [...[...pluginSets.values()].flat(), { plugin: ratio as Plugin }];
const plugins = [...new Map(entries.map(({ plugin }) => [plugin.name, plugin])).values()];

/**
 * The filters without a `relax` method. They reject for a reason that the task cannot change, or for
 * requests, which what-if/task-ideas.ts lowers in steps.
 */
const withoutRelax = new Map([
  ['NodeReady', 'of the node'],
  ['NodeUnschedulable', 'of the node'],
  ['NodeRuntime', 'of the node'],
  ['NodeFeatures', 'of the node'],
  ['NodeResourcesFit', 'requests'],
  ['NodeDevices', 'requests'],
  ['ReservedRoom', 'requests'],
]);

describe.each(plugins.map((plugin) => [plugin.name, plugin] as const))('%s', (name, plugin) => {
  it("explains its rejections and scores, and can relax the task's constraints", () => {
    expect(plugin.explain !== undefined).toBe(plugin.filter !== undefined);
    expect(plugin.explainScore !== undefined).toBe(plugin.score !== undefined);
    expect(plugin.relax !== undefined).toBe(plugin.filter !== undefined && !withoutRelax.has(name));
  });
});

describe('score explanations', () => {
  const zone = 'topology.kubernetes.io/zone';
  const inZone = (value: string, words: TestNodeOptions = {}): TestNodeOptions => ({
    labels: { [zone]: value },
    ...words,
  });
  const blue = { labels: { color: 'blue' } };
  const selector = { labelSelector: { matchLabels: { color: 'blue' } } };
  const gpu = { requests: { cpu: '1', 'gantry.dev/gpu-milli': '600' } };

  const whyOn = (
    cluster: CoreCluster,
    node: string,
    plugin: string,
    words: TestTaskOptions,
    profile = cluster.profile,
  ): string | undefined =>
    rankNodes(profile, cluster.state.snapshot, schedulingTask(taskOf('asked', words)))
      .find((ranked) => ranked.node === node)
      ?.scores.find((score) => score.plugin === plugin)?.why;

  it.each<[plugin: string, task: TestTaskOptions, words: string]>([
    ['JobSpreading', { job: 'web' }, "2 of the job's tasks on this node (highest on any node: 2)"],
    [
      'DomainSpreading',
      { job: 'web' },
      `the job has 2 of its tasks in the same ${zone} as this node (fewer is better; the highest count in any topology domain is 2)`,
    ],
    [
      'BestFit',
      { requests: { cpu: '1', memory: '2Gi' } },
      "with this task, the node's resource allocation would be cpu 75 %, memory 25 %",
    ],
    ['TaintToleration', {}, '1 untolerated PreferNoSchedule taints'],
    [
      'TopologySpread',
      {
        topologySpreadConstraints: [
          {
            maxSkew: 1,
            topologyKey: zone,
            whenUnsatisfiable: 'ScheduleAnyway',
            nodeAffinityPolicy: 'Honor',
            nodeTaintsPolicy: 'Ignore',
            ...selector,
          },
        ],
      },
      `the topology spread constraint selects 2 tasks in the same ${zone} as this node (fewer is better)`,
    ],
    [
      'InterTaskAffinity',
      {
        affinity: {
          podAffinity: {
            preferredDuringSchedulingIgnoredDuringExecution: [
              { weight: 7, podAffinityTerm: { topologyKey: zone, ...selector } },
            ],
          },
        },
      },
      'pod affinity and anti-affinity weights sum to 14',
    ],
    [
      'NodeAffinity',
      {
        affinity: {
          nodeAffinity: {
            preferredDuringSchedulingIgnoredDuringExecution: [
              { weight: 3, preference: { matchExpressions: [{ key: zone, operator: 'In', values: ['a'] }] } },
            ],
          },
        },
      },
      'matches 100 % of the preferred node affinity, by weight',
    ],
  ])('%s', (plugin, task, words) => {
    const cluster = new CoreCluster({
      n1: inZone('a', { taints: [{ key: 'slow', effect: 'PreferNoSchedule' }] }),
      n2: inZone('b'),
    });
    for (const name of ['web-0', 'web-1'])
      cluster.run(name, 'n1', { job: 'web', requests: { cpu: '1' }, ...blue });
    expect(whyOn(cluster, 'n1', plugin, task)).toBe(words);
  });

  it('Fragmentation', () => {
    const cluster = new CoreCluster({ n1: { devices: ['gpu0', 'gpu1'] }, n2: { devices: ['gpu0'] } }).run(
      'old',
      'n1',
      gpu,
    );
    expect(whyOn(cluster, 'n2', 'Fragmentation', gpu)).toBe(
      'placing the task here increases GPU fragmentation (free GPU capacity that typical tasks cannot use) by 400 thousandths of a GPU',
    );
  });

  it('plugins of other profiles', () => {
    const cluster = new CoreCluster({ n1: {} }).run('long', 'n1', {
      requests: { cpu: '2' },
      restartPolicy: 'Always',
    });
    const spread = new Profile(pluginSets.get('spread'));
    const segregate = new Profile(pluginSets.get('segregate'));
    const task = { requests: { cpu: '1', memory: '2Gi' } };
    const used = "with this task, the node's resource allocation would be cpu 75 %, memory 25 %";
    expect(whyOn(cluster, 'n1', 'LeastAllocated', task, spread)).toBe(used);
    expect(whyOn(cluster, 'n1', 'BalancedAllocation', task, spread)).toBe(used);
    expect(whyOn(cluster, 'n1', 'LifeSegregation', task, segregate)).toBe(
      '1 long-running and 0 batch tasks on this node',
    );
  });
});
