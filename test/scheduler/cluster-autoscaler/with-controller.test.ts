/**
 * Tests the scheduler's autoscaling decisions together with the controller that provisions and releases
 * machines.
 */
import { beforeEach, describe, expect, it } from 'vitest';
import { templateNode } from '../../../api/kinds/autoscaling/pool-template.ts';
import type { PersistentVolume, Task } from '../../../api/kinds/resources.ts';
import { ClusterCopy } from '../../../scheduler/cluster-autoscaler/cluster-copy.ts';
import { type PoolDecision, poolOf } from '../../../scheduler/cluster-autoscaler/pool.ts';
import { PoolScaler } from '../../../scheduler/cluster-autoscaler/pool-scaler.ts';
import { Profile } from '../../../scheduler/core/profile.ts';
import { schedulingTask } from '../../../scheduler/core/snapshot/scheduling-task.ts';
import { newPool, PoolWorld, taskOn } from '../../controllers/autoscaling/node-pool/world.ts';
import { batchTaskOf, serviceOf } from './pools.ts';

let world: PoolWorld;
let fork: ClusterCopy;
let scaler: PoolScaler;
let lastDecision: PoolDecision | undefined;
let waiting: Task[];
let machinesCome: boolean;

beforeEach(() => {
  world = new PoolWorld(newPool({ max: 6, idleAfter: '1m' }));
  fork = new ClusterCopy();
  scaler = new PoolScaler(fork, new Profile());
  lastDecision = undefined;
  waiting = [];
  machinesCome = true;
});

/**
 * Simulates ten seconds: machines provisioned in the previous iteration join, the autoscaler decides, and the
 * controller acts.
 */
function turn(): void {
  world.nowMs += 10_000;
  if (machinesCome) for (const id of world.machines('Arriving')) join(id);
  const nodes = [...world.nodes.values()];
  for (const node of nodes) fork.set(node);
  const withData = new Set(world.volumes.keys());
  const pool = poolOf(world.pool, {
    nodes,
    withData,
    lastDecision,
    nowMs: world.nowMs,
    monotonicMs: world.nowMs,
  });
  const look = { pools: [pool], waiting: waiting.map((task) => schedulingTask(task)), nowMs: world.nowMs };
  lastDecision = scaler.evaluate(look).decisions.get('big')!;
  world.want(lastDecision.wanted, [...lastDecision.leaving]);
  world.settle();
  for (const { metadata } of nodes)
    if (!world.nodes.has(metadata.name)) fork.remove(templateNode(world.pool, metadata.name));
}

function join(id: string): void {
  world.join(id, templateNode(world.pool, id).metadata.labels);
  const node = world.nodes.get(id)!;
  world.nodes.set(id, { ...node, status: { ...templateNode(world.pool, id).status } });
}

function turns(count: number): void {
  for (let one = 0; one < count; one++) turn();
}

function run(task: Task, node: string): void {
  waiting = waiting.filter((one) => one !== task);
  const bound: Task = { ...task, spec: { ...task.spec, nodeName: node }, status: { phase: 'Running' } };
  fork.set(bound);
  world.tasks.set(node, [bound]);
}

it('machines are provisioned for pending tasks, kept while needed, and then released', () => {
  const tasks = ['a', 'b', 'c'].map((name) => batchTaskOf(name, { requests: { cpu: '4' } }));
  waiting = tasks;
  turns(3);
  expect([...world.nodes]).toHaveLength(3);
  for (const [at, name] of [...world.nodes.keys()].entries()) run(tasks[at]!, name);
  turns(30);
  expect([...world.nodes]).toHaveLength(3);
  expect(world.calls).toHaveLength(3);
  const [first = ''] = world.nodes.keys();
  fork.remove(tasks[0]!);
  world.tasks.delete(first);
  turns(12);
  expect([...world.nodes.keys()]).not.toContain(first);
  expect(world.rented.size).toBe(2);
  turns(30);
  expect(world.calls).toHaveLength(4);
});

it('an unreachable node is not replaced prematurely, and is released once it is lost', () => {
  const task = batchTaskOf('a', { requests: { cpu: '4' } });
  waiting = [task];
  turns(3);
  const [name = ''] = world.nodes.keys();
  run(task, name);
  const node = world.nodes.get(name)!;
  const conditions = [
    { type: 'Ready', status: 'Unknown' as const, lastTransitionTime: '2026-01-01T00:01:00Z' },
  ];
  world.nodes.set(name, { ...node, status: { ...node.status, conditions } });
  turns(60);
  expect(world.calls).toHaveLength(1);
  world.lost.add(name);
  turns(60);
  expect(world.rented.size).toBe(0);
  expect(world.calls.filter((call) => call.startsWith('provision')).length).toBeLessThanOrEqual(2);
});

it('machines that never join are released, and no surplus is provisioned', () => {
  machinesCome = false;
  waiting = [batchTaskOf('a', { requests: { cpu: '4' } })];
  turns(180);
  expect(world.rented.size).toBeLessThanOrEqual(1);
  expect(world.calls.filter((call) => call.startsWith('provision')).length).toBeLessThan(8);
  machinesCome = true;
  turns(400);
  expect([...world.nodes]).toHaveLength(1);
});

describe('a machine that holds a volume', () => {
  const volume = {
    metadata: { name: 'pvc-1' },
    spec: { claimRef: { namespace: 'shop', name: 'data' } },
  } as PersistentVolume;
  let name: string;
  let other: string;
  let tasks: Task[];

  /** Start with two machines that run one task each. The older machine holds the volume. */
  beforeEach(() => {
    tasks = ['a', 'b'].map((one) => batchTaskOf(one, { requests: { cpu: '4' } }));
    waiting = tasks;
    turns(3);
    [name = '', other = ''] = world.nodes.keys();
    run(tasks[0]!, name);
    run(tasks[1]!, other);
    world.volumes.set(name, [volume]);
  });

  function endTask(): void {
    fork.remove(tasks[0]!);
    world.tasks.delete(name);
  }

  const paths: Record<string, () => void> = {
    'it is idle': endTask,
    'it was chosen to leave before the volume was provisioned': () => {
      endTask();
      lastDecision = { wanted: 1, leaving: [name] };
      world.volumes.clear();
      world.want(1, [name]);
      world.turn();
      expect(world.machines('Leaving')).toEqual([name]);
      world.volumes.set(name, [volume]);
    },
    'an earlier release was about to return it': () => {
      endTask();
      world.takeBack = () => ({ ok: false, message: 'the provider is down' });
      world.volumes.clear();
      turns(9);
      expect(world.machines('Returning')).toEqual([name]);
      world.calls.length = 0;
      world.takeBack = () => ({ ok: true });
      world.volumes.set(name, [volume]);
    },
    'it is unreachable for longer than lostAfter': () => {
      const node = world.nodes.get(name)!;
      const conditions = [{ type: 'Ready', status: 'Unknown' as const }];
      world.nodes.set(name, { ...node, status: { ...node.status, conditions } });
      world.lost.add(name);
    },
    'its node is deleted': () => {
      endTask();
      fork.remove(world.nodes.get(name)!);
      world.nodes.delete(name);
    },
  };

  it.each(Object.keys(paths))(
    'is kept with a reason when %s, and is released once the volume is deleted',
    (path) => {
      paths[path]!();
      turns(60);
      expect(world.calls).not.toContain(`release ${name}`);
      expect(world.rented.size).toBe(2);
      expect(world.nodes.get(name)?.spec.unschedulable).toBeUndefined();
      expect(world.pool.status.conditions).toContainEqual(
        expect.objectContaining({
          reason: 'HoldsVolumes',
          message: expect.stringContaining(
            `${name} is not deprovisioned because it holds the data of volume pvc-1 (claim shop/data)`,
          ),
        }),
      );
      world.volumes.clear();
      turns(30);
      expect(world.rented).not.toContain(name);
    },
  );

  it('is not drained for consolidation, while the other machine is', () => {
    for (const task of tasks) fork.remove(task);
    const small = ['c', 'd'].map((one) => serviceOf(one));
    const owned = small.map((task) => ({
      ...task,
      metadata: { ...task.metadata, ownerReferences: taskOn(name, 'a').metadata.ownerReferences! },
    }));
    run(owned[0]!, name);
    run(owned[1]!, other);
    const left = new Set<string>();
    for (let one = 0; one < 200 && left.size === 0; one++) {
      turn();
      for (const node of lastDecision?.leaving ?? []) left.add(node);
    }
    expect([...left]).toEqual([other]);
  });
});

it('with idleAfter: Auto, a machine is kept once the pool has needed it again after a short pause', () => {
  world = new PoolWorld(newPool({ max: 6, idleAfter: 'Auto' }));
  const keptAfter = (name: string): number => {
    const task = batchTaskOf(name, { requests: { cpu: '4' } });
    waiting = [task];
    turns(3);
    const [node = ''] = world.nodes.keys();
    run(task, node);
    turns(3);
    fork.removeTask(task.metadata.uid!);
    world.tasks.delete(node);
    turns(3);
    return world.nodes.size;
  };
  expect(keptAfter('first')).toBe(0);
  world.pool.status.arrivalSeconds = 120;
  expect(['second', 'third'].map(keptAfter)).toEqual([1, 1]);
  turns(6);
  expect(world.nodes.size).toBe(0);
});
