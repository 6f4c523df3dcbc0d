// @module-tag ci
import * as fc from 'fast-check';
import { describe, expect, it } from 'vitest';
import type { Node, Task } from '../../../api/kinds/resources.ts';
import type { Counterfactual } from '../../../scheduler/what-if/counterfactual.ts';
import { whyNoUnit } from '../../../scheduler/what-if/reservation-ideas.ts';
import { WhatIfCluster } from '../../../scheduler/what-if/what-if-cluster.ts';
import { whyPending } from '../../../scheduler/what-if/why.ts';
import { nodeOf, type TestNodeOptions, type TestTaskOptions, taskOf } from '../core-cluster.ts';

interface ClusterOptions {
  nodes: Record<string, TestNodeOptions>;
  running?: Record<string, TestTaskOptions>;
}

function objectsOf({ nodes, running = {} }: ClusterOptions): { nodes: Node[]; tasks: Task[] } {
  return {
    nodes: Object.entries(nodes).map(([name, words]) => nodeOf(name, words)),
    tasks: Object.entries(running).map(([name, words]) => taskOf(name, words)),
  };
}

function ask(words: ClusterOptions, asked: TestTaskOptions): Counterfactual[] {
  const { nodes, tasks } = objectsOf(words);
  const answer = whyPending(new WhatIfCluster(nodes, tasks), taskOf('asked', asked));
  return answer.fits ? [] : answer.counterfactuals;
}

const texts = (found: readonly Counterfactual[]): string[] =>
  found.map(({ text, node }) => `${text}: ${node}`);

const small: TestNodeOptions = { allocatable: { cpu: '2', memory: '4Gi', pods: '10' } };
const large: TestNodeOptions = { allocatable: { cpu: '8', memory: '4Gi', pods: '10' } };

describe('why', () => {
  it('reports the node for a task that fits', () => {
    const cluster = new WhatIfCluster([nodeOf('n1', small)], []);
    expect(whyPending(cluster, taskOf('asked', { requests: { cpu: '1' } }))).toEqual({
      fits: true,
      node: 'n1',
    });
  });

  it('suggests the exact largest request that would fit', () => {
    const words: ClusterOptions = {
      nodes: { n1: small, n2: large },
      running: { a: { nodeName: 'n2', job: 'web', requests: { cpu: '6500m' } } },
    };
    expect(texts(ask(words, { requests: { cpu: '3', memory: '1Gi' } }))).toEqual([
      'if it requested cpu <= 2: n1',
      'when job default/web finishes (1 task): n2',
      'if one more node like n2 were added: n2-more',
    ]);
  });

  it('reports the amount of reclaimed resources, or suggests accepting them', () => {
    const lending = (reclaimable: Record<string, string>): ClusterOptions => ({
      nodes: { n1: { ...small, reclaimable } },
      running: { a: { nodeName: 'n1', priority: 200_000, requests: { cpu: '2', memory: '4Gi' } } },
    });
    const batch = { job: 'crunch', requests: { cpu: '1', memory: '1Gi' } };
    const [little, much] = [lending({ cpu: '1200m', memory: '0' }), lending({ cpu: '1', memory: '2Gi' })];
    const added = 'if one more node like n1 were added: n1-more';
    expect(texts(ask(little, batch))).toEqual([
      'if production tasks on node n1 left more of their requests unused (available for overcommit now: cpu 1200m, memory 0): n1',
      added,
    ]);
    expect(texts(ask(much, { ...batch, lentRoom: 'Never' }))).toEqual([
      'if the task were allowed to use resources that other tasks request but do not use (set lentRoom: Allowed in the task spec): n1',
      added,
    ]);
    expect(texts(ask(little, { ...batch, priority: 200_000 }))).toEqual([added]);
  });

  it('suggests a lower task-level request', () => {
    const task = { resources: { limits: { cpu: '3' } } };
    expect(texts(ask({ nodes: { n1: small } }, task))).toEqual(['if it requested cpu <= 2: n1']);
  });

  it('suggests lowering both resources if every node lacks both', () => {
    expect(texts(ask({ nodes: { n1: small } }, { requests: { cpu: '3', memory: '8Gi' } }))).toEqual([
      'if it requested cpu <= 2 and memory <= 4Gi: n1',
    ]);
  });

  it('suggests removing blocking spread constraints, affinity and anti-affinity', () => {
    const labelSelector = { matchLabels: { app: 'web' } };
    const nodes = { n1: { labels: { zone: 'a' } }, n2: { labels: { zone: 'b' } } };
    const words: ClusterOptions = { nodes, running: { w: { nodeName: 'n1', labels: { app: 'web' } } } };
    const terms = [{ topologyKey: 'zone', labelSelector }];
    const required = { requiredDuringSchedulingIgnoredDuringExecution: terms };
    const affinity = { podAffinity: required, podAntiAffinity: required };
    expect(texts(ask(words, { affinity }))).toEqual([
      'if the required pod affinity were removed: n2',
      'if the required pod anti-affinity were removed: n1',
    ]);
    const topologySpreadConstraints = [
      {
        topologyKey: 'zone',
        maxSkew: 1,
        minDomains: 3,
        whenUnsatisfiable: 'DoNotSchedule' as const,
        labelSelector,
        nodeAffinityPolicy: 'Honor' as const,
        nodeTaintsPolicy: 'Ignore' as const,
      },
    ];
    const full: ClusterOptions = {
      nodes,
      running: { ...words.running, v: { nodeName: 'n2', labels: { app: 'web' } } },
    };
    expect(texts(ask(full, { labels: { app: 'web' }, topologySpreadConstraints }))).toContain(
      'if the topology spread constraint on zone were removed: n1',
    );
  });

  it('suggests the largest GPU fraction that a single GPU has free', () => {
    const milli = (amount: number) => ({ 'gantry.dev/gpu-milli': `${amount}` });
    const words: ClusterOptions = {
      nodes: { n1: { devices: ['gpu0', 'gpu1'] } },
      running: {
        a: { nodeName: 'n1', requests: milli(600), devices: { gpu0: 600 } },
        b: { nodeName: 'n1', requests: milli(700), devices: { gpu1: 700 } },
      },
    };
    expect(texts(ask(words, { requests: milli(600) }))).toContain(
      'if it requested gantry.dev/gpu-milli <= 400: n1',
    );
  });

  it('suggests a fix for a taint, a cordon, a not-ready node and a node selector', () => {
    const taints = [{ key: 'dedicated', value: 'gpu', effect: 'NoSchedule' as const }];
    expect(texts(ask({ nodes: { n1: { taints } } }, {}))).toEqual([
      'if taint dedicated=gpu:NoSchedule were tolerated: n1',
    ]);
    expect(texts(ask({ nodes: { n1: { cordoned: true } } }, {}))).toContain('if node n1 were uncordoned: n1');
    expect(texts(ask({ nodes: { n1: { ready: false } } }, {}))).toContain('if node n1 were Ready: n1');
    expect(texts(ask({ nodes: { n1: {} } }, { nodeSelector: { disk: 'ssd' } }))).toEqual([
      'if disk=ssd were removed from nodeSelector: n1',
    ]);
  });

  it('suggests a fix for a host port in use', () => {
    const ports = [{ containerPort: 80 }];
    const words: ClusterOptions = {
      nodes: { n1: {} },
      running: { a: { nodeName: 'n1', job: 'web', ports } },
    };
    expect(texts(ask(words, { ports }))).toContain('if it did not need host port TCP/80: n1');
    expect(texts(ask(words, { ports }))).toContain('when job default/web finishes (1 task): n1');
  });

  it('suggests two changes together when neither is enough alone', () => {
    const taints = [{ key: 'dedicated', effect: 'NoSchedule' as const }];
    const words = { nodes: { n1: { taints, ...small } } };
    expect(texts(ask(words, { requests: { cpu: '3' } }))).toEqual([
      'if taint dedicated:NoSchedule were tolerated, and if it requested cpu <= 2: n1',
    ]);
  });

  it('suggests nothing if no change would help', () => {
    expect(
      ask({ nodes: { n1: small } }, { requests: { 'example.com/gpu': '1' }, nodeSelector: { a: 'b' } }),
    ).toEqual([]);
    expect(ask({ nodes: {} }, {})).toEqual([]);
  });
});

const anyNode: fc.Arbitrary<TestNodeOptions> = fc.record({
  allocatable: fc.record({
    cpu: fc.constantFrom('1', '2', '4'),
    memory: fc.constantFrom('1Gi', '3Gi'),
    pods: fc.constantFrom('1', '10'),
  }),
  labels: fc.record({ zone: fc.constantFrom('a', 'b') }),
  taints: fc.constantFrom([], [], [{ key: 'k', value: 'v', effect: 'NoSchedule' as const }]),
  cordoned: fc.boolean(),
  ready: fc.constantFrom(true, true, false),
});
const anyTask: fc.Arbitrary<TestTaskOptions> = fc.record({
  requests: fc.record({ cpu: fc.constantFrom('500m', '2', '9'), memory: fc.constantFrom('512Mi', '2Gi') }),
  nodeSelector: fc.constantFrom<Record<string, string>>({}, { zone: 'a' }, { zone: 'c' }),
  ports: fc.constantFrom<{ containerPort: number }[]>([], [{ containerPort: 80 }]),
});
const anyCluster = fc.record({
  nodes: fc.array(anyNode, { maxLength: 4 }),
  running: fc.array(fc.record({ task: anyTask, on: fc.nat(3), job: fc.constantFrom('web', 'db') }), {
    maxLength: 6,
  }),
  asked: anyTask,
});

/**
 * Applies a counterfactual's assumptions to the nodes and tasks, and returns the changed cluster and task.
 */
function applied(
  { nodes, tasks }: { nodes: Node[]; tasks: Task[] },
  asked: Task,
  { assumptions }: Counterfactual,
): { cluster: WhatIfCluster; task: Task } {
  const changed = new Map(nodes.map((node) => [node.metadata.name, node]));
  for (const node of assumptions.flatMap((one) => one.nodes ?? [])) changed.set(node.metadata.name, node);
  const ended = new Set(assumptions.flatMap((one) => one.ended ?? []).map(({ metadata }) => metadata.uid));
  const left = tasks.filter(({ metadata }) => !ended.has(metadata.uid));
  return {
    cluster: new WhatIfCluster([...changed.values()], left),
    task: assumptions.reduce((task, one) => one.task?.(task) ?? task, asked),
  };
}

describe('every counterfactual', () => {
  it('places the task when applied, and computing it does not change the cluster', async () => {
    await fc.assert(
      fc.property(anyCluster, ({ nodes, running, asked: words }) => {
        const objects = {
          nodes: nodes.map((one, at) => nodeOf(`n${at}`, one)),
          tasks: running
            .filter(({ on }) => on < nodes.length)
            .map(({ task, on, job }, at) => taskOf(`t${at}`, { ...task, job, nodeName: `n${on}` })),
        };
        const asked = taskOf('asked', words);
        const cluster = new WhatIfCluster(objects.nodes, objects.tasks);
        const answer = whyPending(cluster, asked);
        expect(whyPending(cluster, asked)).toMatchObject(
          answer.fits ? answer : { fits: false, explanation: answer.explanation },
        );
        if (answer.fits) return;
        for (const counterfactual of answer.counterfactuals) {
          const { cluster: changed, task } = applied(objects, asked, counterfactual);
          expect(changed.decide(task).node, counterfactual.text).toBe(counterfactual.node);
        }
      }),
      { numRuns: 200 },
    );
  });
});

describe('a task that is blocked by a reservation', () => {
  const words: ClusterOptions = {
    nodes: { n1: small },
    running: { 'night-unit-0': { nodeName: 'n1', reservation: 'night', requests: { cpu: '2' } } },
  };
  const rest = [
    'when reservation default/night is released: n1',
    'if one more node like n1 were added: n1-more',
  ];

  it.each<Record<string, string>>([{}, { 'gantry.dev/reservation': 'nihgt' }])(
    'gets the reservation and its label as suggestions: %j',
    (labels) => {
      expect(texts(ask(words, { requests: { cpu: '1' }, labels }))).toEqual([
        'if it had the label gantry.dev/reservation=night: n1',
        ...rest,
      ]);
    },
  );

  it('gets no label suggestion if it is in another namespace', () => {
    expect(texts(ask(words, { requests: { cpu: '1' }, namespace: 'other' }))).toEqual(rest);
  });
});

it.each<[string, Record<string, string>, string | undefined]>([
  ['night', { cpu: '500m' }, undefined],
  [
    'night',
    { cpu: '2' },
    "Reservation default/night holds its capacity in spec.count separate units; the task's requests must fit in one unit, and none has enough unused capacity",
  ],
  [
    'night',
    { cpu: '1', memory: '1Gi' },
    'the task requests more than Reservation default/night sets aside for a single task: the task requests 1Gi of memory, but the Reservation holds only 0 per task',
  ],
  [
    'nihgt',
    { cpu: '1' },
    "the task's gantry.dev/reservation label refers to Reservation default/nihgt, which does not exist or has not reserved any capacity",
  ],
])('explains why no unit fits a task with the label %s that requests %j', (name, requests, said) => {
  const labelsOf = (reservation: string) => ({ 'gantry.dev/reservation': reservation });
  const { nodes, tasks } = objectsOf({
    nodes: { n1: small },
    running: {
      'night-unit-0': { nodeName: 'n1', reservation: 'night', requests: { cpu: '2' } },
      guest: { nodeName: 'n1', unit: 'night-unit-0', labels: labelsOf('night'), requests: { cpu: '1' } },
    },
  });
  expect(
    whyNoUnit(new WhatIfCluster(nodes, tasks), taskOf('asked', { requests, labels: labelsOf(name) })),
  ).toBe(said);
});
