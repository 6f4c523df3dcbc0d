/** Tests the fragmentation score, which places tasks so that the remaining GPU capacity stays usable. */
import { describe, expect, it } from 'vitest';
import { bestFit } from '../../../../scheduler/core/plugins/best-fit.ts';
import { fragmentation } from '../../../../scheduler/core/plugins/fragmentation.ts';
import { bestFitPlugins, Profile } from '../../../../scheduler/core/profile.ts';
import { rankNodes, scheduleTask } from '../../../../scheduler/core/schedule.ts';
import { schedulingTask } from '../../../../scheduler/core/snapshot/scheduling-task.ts';
import { CoreCluster, type TestNodeOptions, type TestTaskOptions, taskOf } from '../../core-cluster.ts';

const gpus = (count: number): string[] => Array.from({ length: count }, (_, at) => `gpu${at}`);
const asks = (milli: number, more: Partial<TestTaskOptions> = {}): TestTaskOptions => ({
  requests: { cpu: '1', ...(milli > 0 ? { 'gantry.dev/gpu-milli': `${milli}` } : {}) },
  ...more,
});
const large = { cpu: '16', memory: '64Gi', pods: '110' };

/** Builds a cluster with the given tasks running on the given nodes. */
function clusterWith(
  nodes: Record<string, TestNodeOptions>,
  running: [string, TestTaskOptions][],
): CoreCluster {
  const fixture = new CoreCluster(nodes);
  for (const [at, [node, words]] of running.entries())
    fixture.state.assume(schedulingTask(taskOf(`running-${at}`, words)), node);
  return fixture;
}

function chosen(fixture: CoreCluster, words: TestTaskOptions, profile = new Profile()): string | undefined {
  return scheduleTask(profile, fixture.state.snapshot, schedulingTask(taskOf('asked', words))).node;
}

describe('the expected fragmentation score', () => {
  const cases: [
    string,
    Record<string, TestNodeOptions>,
    [string, TestTaskOptions][],
    TestTaskOptions,
    string,
  ][] = [
    [
      'avoids leaving a remainder that is too small for the expected tasks',
      { n1: { devices: gpus(1) }, n2: { devices: gpus(1) } },
      [['n2', asks(400)]],
      asks(300),
      'n1',
    ],
    [
      'keeps GPUs whole if whole-GPU tasks are expected, even at a worse fit',
      {
        n1: { devices: gpus(2), allocatable: { cpu: '4', memory: '8Gi', pods: '110' } },
        n2: { devices: gpus(2), allocatable: large },
        n3: { devices: gpus(4), allocatable: large },
      },
      [
        ['n3', asks(2000)],
        ['n3', asks(2000)],
        ['n2', asks(500)],
      ],
      asks(500),
      'n2',
    ],
    [
      'a task without GPU keeps off the cpu that a free GPU needs',
      {
        n1: { devices: gpus(1), allocatable: { cpu: '2', memory: '4Gi', pods: '110' } },
        n2: { allocatable: large },
        n3: { devices: gpus(2), allocatable: large },
      },
      [['n3', { requests: { cpu: '2', 'gantry.dev/gpu-milli': '1000' } }]],
      asks(0),
      'n2',
    ],
    [
      'prefers to fragment a GPU model that no task selects',
      {
        n1: { devices: gpus(1), labels: { model: 'wanted' } },
        n2: { devices: gpus(1), labels: { model: 'unwanted' } },
      },
      [['n1', asks(500, { nodeSelector: { model: 'wanted' } })]],
      asks(500),
      'n2',
    ],
  ];

  it.each(cases)('%s', (_name, nodes, running, words, node) => {
    expect(chosen(clusterWith(nodes, running), words)).toBe(node);
  });

  it('replaces best fit in clusters with GPUs, and does not apply in others', () => {
    const namesOf = (fixture: CoreCluster): string[] => {
      const task = schedulingTask(taskOf('asked', asks(0)));
      const [best] = rankNodes(new Profile(), fixture.state.snapshot, task);
      return best?.scores.map(({ plugin }) => plugin) ?? [];
    };
    expect(namesOf(clusterWith({ n1: {} }, []))).toContain(bestFit.name);
    const withGpus = namesOf(clusterWith({ n1: { devices: gpus(1) } }, [['n1', asks(500)]]));
    expect(withGpus).toContain(fragmentation.name);
    expect(withGpus).not.toContain(bestFit.name);
  });

  it('can be left out of a profile', () => {
    const fixture = clusterWith({ n1: { devices: gpus(1) }, n2: { allocatable: large } }, [
      ['n1', asks(500)],
    ]);
    expect(chosen(fixture, asks(0), new Profile(bestFitPlugins))).toBe('n1');
    expect(chosen(fixture, asks(0))).toBe('n2');
  });

  it("derives the expected GPU demand from the cluster's current tasks", () => {
    const { state } = new CoreCluster({ n1: { devices: gpus(8), allocatable: large } });
    const tasks = [300, 300, 700, 1000].map((milli, at) => schedulingTask(taskOf(`t${at}`, asks(milli))));
    for (const task of tasks) state.assume(task, 'n1');
    expect(state.snapshot.gpuDemand.map(({ demand }) => demand.milli)).toContain(300);
    for (const task of tasks) state.forget(task.uid);
    expect(state.snapshot.gpuDemand).toEqual([]);
  });
});
