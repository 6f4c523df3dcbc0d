// @module-tag ci
/** Tests rebalancing: the real scheduler core plans moves on a copy of the cluster. */
import * as fc from 'fast-check';
import { describe, expect, it } from 'vitest';
import type { Job, Node, Task } from '../../../api/kinds/resources.ts';
import {
  type Move,
  type ObjectiveName,
  planMoves,
  type RebalanceOptions,
} from '../../../scheduler/rebalance/rebalance.ts';
import { planTasks } from '../../../scheduler/what-if/plan-tasks.ts';
import { nodeOf, taskOf } from '../core-cluster.ts';

interface GeneratedCluster {
  nodes: Node[];
  tasks: Task[];
  jobs: Job[];
}

const allocatable = { cpu: '4', memory: '8Gi', pods: '20' };

/** Builds a service job with one running task on each node in `spots`. */
function serve(
  name: string,
  cpu: string,
  spots: readonly string[],
  spec: object = {},
): Pick<GeneratedCluster, 'tasks' | 'jobs'> {
  const replicas = spots.length;
  const job = {
    kind: 'Job',
    metadata: { namespace: 'default', name, uid: name, generation: 1 },
    spec: { type: 'Service', replicas, update: { maxSurge: 1, minReadySeconds: 0 }, ...spec },
    status: { observedGeneration: 1, replicas, readyReplicas: replicas },
  } as unknown as Job;
  const tasks = spots.map((nodeName, index) => {
    const requests = { cpu, memory: '64Mi' };
    const task = taskOf(`${name}-${index}-0`, { job: name, index, requests, nodeName, phase: 'Running' });
    const owner = { apiVersion: 'gantry.dev/v1', kind: 'Job', name, uid: name, controller: true };
    return { ...task, metadata: { ...task.metadata, ownerReferences: [owner] } };
  });
  return { tasks, jobs: [job] };
}

function clusterOf(
  nodes: readonly string[],
  ...services: Pick<GeneratedCluster, 'tasks' | 'jobs'>[]
): GeneratedCluster {
  return {
    nodes: nodes.map((name) =>
      nodeOf(name, { allocatable, labels: { 'topology.kubernetes.io/zone': name[0]! } }),
    ),
    tasks: services.flatMap(({ tasks }) => tasks),
    jobs: services.flatMap(({ jobs }) => jobs),
  };
}

function plan(
  cluster: GeneratedCluster,
  objective: ObjectiveName,
  { waiting = [], ...options }: Partial<RebalanceOptions> & { waiting?: Task[] } = {},
): Move[] {
  return planMoves(cluster, waiting, { objectives: new Set([objective]), atMost: 100, ...options });
}

const told = (moves: readonly Move[]): string[] =>
  moves.map(({ task, from, to, gain }) => `${task.metadata.name} ${from} > ${to}: ${gain}`);

/** Schedules the pending tasks, and returns the updated cluster and the tasks that are still pending. */
function placed(
  cluster: GeneratedCluster,
  waiting: readonly Task[],
): { cluster: GeneratedCluster; waiting: Task[] } {
  const planned = planTasks({ ...cluster, preempts: false }, waiting);
  const bound = planned.flatMap(({ task, node }) => (node === undefined ? [] : [onNode(task, node)]));
  return {
    cluster: { ...cluster, tasks: [...cluster.tasks, ...bound] },
    waiting: planned.flatMap(({ task, node }) => (node === undefined ? [task] : [])),
  };
}

const onNode = (task: Task, nodeName: string): Task => ({ ...task, spec: { ...task.spec, nodeName } });

describe('a rebalance', () => {
  it('spreads tasks that were packed together while a node was down', () => {
    const cluster = clusterOf(['a1', 'a2', 'b1'], serve('web', '100m', ['a1', 'a1', 'a2']));
    expect(told(plan(cluster, 'spread'))).toEqual([
      'web-0-0 a1 > b1: job/web has 3 of its 3 tasks in zone a; the move reduces this to 2',
    ]);
  });

  it('frees capacity for a pending task', () => {
    const cluster = clusterOf(['a1', 'a2'], serve('x', '2', ['a1']), serve('y', '1', ['a2']));
    const big = taskOf('big', { requests: { cpu: '4', memory: '1Gi' } });
    expect(told(plan(cluster, 'room', { waiting: [big] }))).toEqual([
      'y-0-0 a2 > a1: frees capacity on a2 for default/big (cpu 4, memory 1Gi)',
    ]);
  });

  it('moves several tasks if one is not enough', () => {
    const services = ['a1', 'a1', 'a2', 'a2'].map((node, at) => serve('xyzw'[at]!, '1', [node]));
    const cluster = clusterOf(['a1', 'a2'], ...services);
    const big = taskOf('big', { requests: { cpu: '4' } });
    const moves = plan(cluster, 'room', { waiting: [big] });
    expect(moves.map(({ task, to }) => `${task.metadata.name} > ${to}`)).toEqual([
      'x-0-0 > a2',
      'y-0-0 > a2',
    ]);
    expect(plan(cluster, 'room', { waiting: [big], atMost: 1 })).toEqual([]);
  });

  it('empties machines whose tasks fit on other machines in use', () => {
    const cluster = clusterOf(['a1', 'a2', 'a3'], serve('x', '2', ['a1']), serve('y', '1', ['a2']));
    expect(told(plan(cluster, 'pack'))).toEqual(['x-0-0 a1 > a2: a1 becomes empty']);
  });

  it('moves tasks off the fullest node', () => {
    const cluster = clusterOf(
      ['a1', 'a2'],
      serve('x', '1', ['a1']),
      serve('y', '1', ['a1']),
      serve('z', '1', ['a1']),
    );
    expect(told(plan(cluster, 'even'))).toEqual([
      'x-0-0 a1 > a2: a1 is 75 % full and a2 is 0 % full, by the higher of CPU and memory requests; after the move, they are 50 % and 25 % full',
    ]);
  });

  it('does not move a task without a surge replacement unless gaps are allowed', () => {
    const cluster = clusterOf(['a1', 'a2'], serve('web', '100m', ['a1', 'a1'], { update: { maxSurge: 0 } }));
    expect(plan(cluster, 'spread')).toEqual([]);
    expect(plan(cluster, 'spread', { allowGaps: true })).toMatchObject([{ to: 'a2', standIn: false }]);
  });

  it('does not move batch tasks, tasks of changing jobs, or do-not-disrupt tasks', () => {
    const spots = ['a1', 'a1'];
    const batch = clusterOf(['a1', 'a2'], serve('sums', '100m', spots, { type: 'Batch' }));
    expect(plan(batch, 'spread', { allowGaps: true })).toEqual([]);
    const changing = clusterOf(['a1', 'a2'], serve('web', '100m', spots, { replicas: 3 }));
    expect(plan(changing, 'spread')).toEqual([]);
    const kept = clusterOf(['a1', 'a2'], serve('web', '100m', spots));
    for (const { metadata } of kept.tasks) metadata.annotations = { 'karpenter.sh/do-not-disrupt': 'true' };
    expect(plan(kept, 'spread')).toEqual([]);
  });

  const nodes = ['a1', 'a2', 'b1', 'b2'];
  const service = fc.record({
    cpu: fc.constantFrom('250m', '500m', '1', '1500m'),
    spots: fc.array(fc.constantFrom(...nodes), { minLength: 1, maxLength: 4 }),
  });
  const objectives = fc.constantFrom<ObjectiveName[]>(
    ['room', 'spread'],
    ['room', 'spread', 'pack'],
    ['room', 'spread', 'even'],
    ['pack'],
    ['even'],
  );

  it('terminates on any cluster and never revisits a placement', async () => {
    await fc.assert(
      fc.property(
        fc.array(service, { maxLength: 6 }),
        objectives,
        fc.array(fc.constantFrom('1', '2', '3'), { maxLength: 2 }),
        (services, chosen, sizes) => {
          const initial = clusterOf(
            nodes,
            ...services.map(({ cpu, spots }, at) => serve(`s${at}`, cpu, spots)),
          );
          const asked = sizes.map((cpu, at) => taskOf(`waits-${at}`, { requests: { cpu } }));
          let { cluster, waiting } = placed(initial, asked);
          const seen = new Set<string>();
          for (;;) {
            const state = JSON.stringify(cluster.tasks.map(({ spec }) => spec.nodeName));
            expect(seen).not.toContain(state);
            seen.add(state);
            // Apply one move and then plan again, as `gantry rebalance` does.
            const [move] = planMoves(cluster, waiting, { objectives: new Set(chosen), atMost: 100 });
            if (!move) return;
            const tasks = cluster.tasks.map((task) => (task === move.task ? onNode(task, move.to) : task));
            ({ cluster, waiting } = placed({ ...cluster, tasks }, waiting));
          }
        },
      ),
      { numRuns: 200 },
    );
  });
});
