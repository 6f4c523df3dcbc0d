// @module-tag ci
/**
 * Checks that the class index makes the same decisions as a scan of all nodes, for any cluster, task and
 * sequence of events.
 */
import * as fc from 'fast-check';
import { describe, expect, it } from 'vitest';
import type { ResourceList } from '../../../api/meta/quantity.ts';
import { ClassIndex } from '../../../scheduler/core/class-index.ts';
import { requestedToCapacityRatio } from '../../../scheduler/core/plugins/requested-to-capacity-ratio.ts';
import { defaultPlugins, Profile, pluginSets } from '../../../scheduler/core/profile.ts';
import { onReclaimedResources } from '../../../scheduler/core/reclaimed-resources.ts';
import { type Decision, scheduleTask } from '../../../scheduler/core/schedule.ts';
import { DecisionHash } from '../../../scheduler/core/snapshot/decision-hash.ts';
import { schedulingTask } from '../../../scheduler/core/snapshot/scheduling-task.ts';
import { sampledTests } from '../../kit/sampled-test.ts';
import { CoreCluster, nodeOf, type TestNodeOptions, type TestTaskOptions, taskOf } from '../core-cluster.ts';
import { anyRelations } from '../related-tasks.ts';

const sampled = sampledTests({ tags: ['release'] });

type Step =
  | { do: 'decide'; shape: number; job: number }
  | { do: 'end'; nth: number }
  | { do: 'node'; name: number; words: TestNodeOptions }
  | { do: 'lose'; name: number }
  | { do: 'tell'; nth: number };

const anyNode = fc.record({
  allocatable: fc.record(
    {
      cpu: fc.constantFrom('1', '2', '4', '4500m'),
      memory: fc.constantFrom('1Gi', '3Gi', '8Gi'),
      pods: fc.constantFrom('2', '10'),
      'example.com/gpu': fc.constantFrom('1', '4'),
    },
    { requiredKeys: ['cpu', 'memory'] },
  ),
  reclaimable: fc.constantFrom<ResourceList>(
    {},
    {},
    { cpu: '800m', memory: '4Gi' },
    { cpu: '3', memory: '1Gi' },
  ),
  labels: fc.record(
    {
      zone: fc.constantFrom('a', 'b'),
      disk: fc.constantFrom('ssd', 'hdd'),
      rack: fc.constantFrom('1', '2', '3'),
      'topology.kubernetes.io/zone': fc.constantFrom('a', 'b', 'c'),
      'topology.kubernetes.io/rack': fc.constantFrom('1', '2', '3', '4', '5'),
    },
    { requiredKeys: ['zone', 'disk', 'rack'] },
  ),
  taints: fc.constantFrom<NonNullable<TestNodeOptions['taints']>>(
    [],
    [],
    [{ key: 'dedicated', effect: 'NoSchedule' }],
    [{ key: 'old', effect: 'PreferNoSchedule' }],
    [
      { key: 'old', effect: 'PreferNoSchedule' },
      { key: 'loud', effect: 'PreferNoSchedule' },
    ],
  ),
  devices: fc.constantFrom<string[]>([], ['gpu0'], ['gpu0', 'gpu1', 'gpu2']),
  cordoned: fc.constantFrom(false, false, true),
  ready: fc.constantFrom(true, true, true, false),
}) satisfies fc.Arbitrary<TestNodeOptions>;

const anyTask = fc.record(
  {
    requests: fc.record(
      {
        cpu: fc.constantFrom('0', '100m', '700m', '2'),
        memory: fc.constantFrom('64Mi', '1Gi'),
        'example.com/gpu': fc.constant('1'),
        'gantry.dev/gpu-milli': fc.constantFrom('300', '700', '1000', '2000'),
      },
      { requiredKeys: ['cpu'] },
    ),
    nodeSelector: fc.constant({ zone: 'a' }),
    tolerations: fc.constantFrom<NonNullable<TestTaskOptions['tolerations']>>(
      [{ key: 'dedicated', operator: 'Exists' }],
      [{ key: 'old', operator: 'Exists' }],
    ),
    ports: fc.constant([{ containerPort: 8080 }]),
    labels: fc.constantFrom({ 'gantry.dev/reservation': 'r1' }, { 'gantry.dev/reservation': 'r2' }),
    reservation: fc.constantFrom('r1', 'r1', 'r2'),
    affinity: fc.constant({
      nodeAffinity: {
        preferredDuringSchedulingIgnoredDuringExecution: [
          {
            weight: 3,
            preference: { matchExpressions: [{ key: 'disk', operator: 'In' as const, values: ['ssd'] }] },
          },
          {
            weight: 2,
            preference: { matchExpressions: [{ key: 'zone', operator: 'In' as const, values: ['b'] }] },
          },
        ],
      },
    }),
  },
  { requiredKeys: ['requests'] },
) satisfies fc.Arbitrary<TestTaskOptions>;

const anyStep: fc.Arbitrary<Step> = fc.oneof(
  {
    weight: 6,
    arbitrary: fc.record({ do: fc.constant('decide' as const), shape: fc.nat(4), job: fc.nat(3) }),
  },
  { weight: 3, arbitrary: fc.record({ do: fc.constant('end' as const), nth: fc.nat(30) }) },
  fc.record({ do: fc.constant('node' as const), name: fc.nat(12), words: anyNode }),
  fc.record({ do: fc.constant('lose' as const), name: fc.nat(12) }),
  fc.record({ do: fc.constant('tell' as const), nth: fc.nat(30) }),
);

const anyScenario = fc.record({
  nodes: fc.array(anyNode, { minLength: 1, maxLength: 12 }),
  shapes: fc.array(anyTask, { minLength: 5, maxLength: 5 }),
  steps: fc.array(anyStep, { minLength: 30, maxLength: 120 }),
});

const anyRelatedScenario = fc.record({
  nodes: fc.array(anyNode, { minLength: 1, maxLength: 40 }),
  shapes: fc.array(
    fc.tuple(anyTask, anyRelations).map(([task, { affinity, ...relations }]) => ({
      ...task,
      ...relations,
      affinity: { ...task.affinity, ...affinity },
    })),
    { minLength: 5, maxLength: 5 },
  ),
  steps: fc.array(anyStep, { minLength: 30, maxLength: 120 }),
});

interface Scenario {
  nodes: TestNodeOptions[];
  shapes: TestTaskOptions[];
  steps: Step[];
}

/**
 * Runs a scenario. Each task is scheduled by both the class index and a full scan, and is placed where the
 * index chose.
 */
function play(
  { nodes, shapes, steps }: Scenario,
  profile: Profile,
  compare: (both: Decision[]) => void,
): void {
  const { state } = new CoreCluster(Object.fromEntries(nodes.map((words, index) => [`n${index}`, words])));
  const index = new ClassIndex(profile, state.snapshot);
  const running: string[] = [];
  for (const [number, step] of steps.entries()) {
    if (step.do === 'node') state.setNode(nodeOf(`n${step.name}`, step.words));
    if (step.do === 'lose') state.removeNode(`n${step.name}`);
    if (step.do === 'tell') state.setEnding(running[step.nth % (running.length || 1)] ?? '', true);
    if (step.do === 'end') state.forget(running.splice(step.nth % (running.length || 1), 1)[0] ?? '');
    if (step.do !== 'decide') continue;
    const job = step.job === 0 ? {} : { job: `j${step.job}` };
    const task = schedulingTask(taskOf(`t${number}`, { ...shapes[step.shape], ...job }));
    for (const form of [task, onReclaimedResources(task, state.snapshot)]) {
      if (!form) continue;
      const decision = index.schedule(form);
      compare([scheduleTask(profile, state.snapshot, form), decision]);
      expect(index.place(form)?.node).toBe(decision.node);
      if (decision.node === undefined) continue;
      state.assume(form, decision.node);
      running.push(task.uid);
      break;
    }
  }
}

describe('class index', () => {
  sampled('makes the same decisions as the full scan, including scores and reasons', 300, async (numRuns) => {
    await fc.assert(
      fc.property(anyScenario, (scenario) => {
        const hashes = [new DecisionHash(), new DecisionHash()];
        play(scenario, new Profile(), (both) => {
          for (const [at, { node }] of both.entries()) hashes[at]?.add('task', node);
          expect(both[1]).toEqual(both[0]);
        });
        expect(hashes[1]?.toString()).toBe(hashes[0]?.toString());
      }),
      { numRuns },
    );
  });

  it('makes the same decisions for tasks with inter-task affinity and spread constraints', async () => {
    await fc.assert(
      fc.property(anyRelatedScenario, (scenario) => {
        play(scenario, new Profile(), (both) => expect(both[1]).toEqual(both[0]));
      }),
      { numRuns: 100 },
    );
  });

  it.each([...pluginSets.keys()])('makes the same decisions with the profile %s', async (name) => {
    const curve = {
      shape: [
        { utilization: 0, score: 90 },
        { utilization: 60, score: 10 },
      ],
    };
    const entries = [...pluginSets.get(name)!, { plugin: requestedToCapacityRatio(curve), weight: 2 }];
    await fc.assert(
      fc.property(anyRelatedScenario, (scenario) => {
        play(scenario, new Profile(entries), (both) => expect(both[1]).toEqual(both[0]));
      }),
      { numRuns: 30 },
    );
  });

  it('stays correct as the node table grows', () => {
    const cluster = new CoreCluster({ n0: {} });
    const index = new ClassIndex(cluster.profile, cluster.state.snapshot);
    for (let count = 1; count < 700; count++) {
      const task = schedulingTask(taskOf(`t${count}`, { requests: { cpu: '1500m' }, job: `j${count % 7}` }));
      const decision = index.schedule(task);
      expect(decision).toEqual(scheduleTask(cluster.profile, cluster.state.snapshot, task));
      if (decision.node !== undefined) cluster.state.assume(task, decision.node);
      cluster.state.setNode(nodeOf(`n${count}`));
    }
  });

  it('stays correct after more changes than the change log holds', () => {
    const cluster = new CoreCluster({ n1: {}, n2: {} });
    const index = new ClassIndex(cluster.profile, cluster.state.snapshot);
    const task = schedulingTask(taskOf('t', { requests: { cpu: '1' } }));
    expect(index.schedule(task).node).toBe('n1');
    const other = schedulingTask(taskOf('other', { requests: { cpu: '4' } }));
    for (let round = 0; round < 3000; round++) {
      cluster.state.assume(other, 'n1');
      if (round < 2999) cluster.state.forget(other.uid);
    }
    expect(index.schedule(task).node).toBe('n2');
  });

  it("breaks ties by the new name when a node reuses another's slot", () => {
    const rack = (name: string) => ({ cordoned: true, labels: { 'topology.kubernetes.io/rack': name } });
    const cluster = new CoreCluster({ r1: rack('1'), r2: rack('2'), n1: {}, n5: {} });
    const index = new ClassIndex(cluster.profile, cluster.state.snapshot);
    const task = schedulingTask(taskOf('t', { job: 'web' }));
    expect(index.schedule(task).node).toBe('n1');
    cluster.state.removeNode('n1');
    cluster.state.setNode(nodeOf('n9'));
    expect(index.schedule(task).node).toBe('n5');
  });

  it('makes the same decisions with more classes than it caches', () => {
    const cluster = new CoreCluster({ n1: {}, n2: {} });
    const index = new ClassIndex(cluster.profile, cluster.state.snapshot);
    for (let round = 0; round < 2; round++) {
      for (let shape = 1; shape <= 300; shape++) {
        const task = schedulingTask(taskOf('t', { requests: { cpu: `${shape}m` } }));
        expect(index.schedule(task)).toEqual(scheduleTask(cluster.profile, cluster.state.snapshot, task));
      }
    }
  });

  it('scores every node each time for a plugin without per-node scoring', () => {
    const fussy = {
      name: 'LikesLongNames',
      preScore: () => ({}),
      score: (_state: object, { names }: { names: readonly string[] }, scores: Float64Array) => {
        for (const [slot, name] of names.entries()) scores[slot] = name.length;
      },
    };
    const profile = new Profile([...defaultPlugins, { plugin: fussy, weight: 10 }]);
    const { snapshot } = new CoreCluster({ n1: {}, 'n-long': {} }).state;
    const task = schedulingTask(taskOf('t'));
    expect(new ClassIndex(profile, snapshot).schedule(task).node).toBe('n-long');
  });
});
