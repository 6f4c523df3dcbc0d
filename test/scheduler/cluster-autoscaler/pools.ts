/** Test helpers for the cluster autoscaler: compact builders for pools, tasks and a simulated cluster. */
import type { Task } from '../../../api/kinds/resources.ts';
import { resourceAmounts } from '../../../api/meta/quantity.ts';
import { ClusterCopy } from '../../../scheduler/cluster-autoscaler/cluster-copy.ts';
import type { Pool, PoolDecision } from '../../../scheduler/cluster-autoscaler/pool.ts';
import { PoolScaler, type ScalingOutcome } from '../../../scheduler/cluster-autoscaler/pool-scaler.ts';
import { Profile } from '../../../scheduler/core/profile.ts';
import { schedulingTask } from '../../../scheduler/core/snapshot/scheduling-task.ts';
import { nodeOf, type TestNodeOptions, type TestTaskOptions, taskOf } from '../core-cluster.ts';

export interface TestPoolOptions extends Partial<Omit<Pool, 'machine'>> {
  cpu?: number;
  memory?: string;
  labels?: Record<string, string>;
  taints?: Pool['machine']['taints'];
}

export function poolOf(name: string, words: TestPoolOptions = {}): Pool {
  const { cpu = 4, memory = '8Gi', labels = {}, taints = [], ...own } = words;
  return {
    name,
    machine: {
      name: '',
      allocatable: resourceAmounts({ cpu, memory, pods: 110 }),
      labels: { pool: name, ...labels },
      taints,
      devices: [],
      images: new Map(),
      ready: true,
      unschedulable: false,
      provisionsVolumes: true,
    },
    cost: 1,
    min: 0,
    max: 100,
    warm: 0,
    idleAfterMs: 60_000,
    arrivesWithinMs: 300_000,
    wanted: 0,
    leaving: [],
    nodes: [],
    ...own,
  };
}

/** Builds a task that is a batch task unless `words` overrides it. */
export function batchTaskOf(name: string, words: TestTaskOptions = {}): Task {
  return taskOf(name, { priority: 100_000, restartPolicy: 'Never', requests: { cpu: '1' }, ...words });
}

export function serviceOf(name: string, words: TestTaskOptions = {}): Task {
  return batchTaskOf(name, { priority: 200_000, restartPolicy: 'Always', ...words });
}

/**
 * A simulated cluster that runs the autoscaler and applies its decisions to the pools. Tests add and remove
 * the nodes.
 */
export class AutoscaledCluster {
  readonly fork = new ClusterCopy();
  readonly scaler = new PoolScaler(this.fork, new Profile());
  readonly pools: Pool[];
  readonly waiting = new Map<string, Task>();
  nowMs = 0;
  #count = 0;

  constructor(...pools: Pool[]) {
    this.pools = pools;
  }

  addNode(pool: string, name = `${pool}-${this.#count++}`, words: TestNodeOptions = {}): string {
    const own = this.pools.find((one) => one.name === pool)!;
    const { cpu = 0, memory = 0 } = own.machine.allocatable;
    const allocatable = { cpu: `${cpu}m`, memory: `${memory}`, pods: '110' };
    const node = nodeOf(name, { allocatable, labels: { ...own.machine.labels }, ...words });
    this.fork.set(node);
    own.nodes = [...own.nodes, { name, sinceMs: this.nowMs }];
    own.wanted = Math.max(own.wanted, own.nodes.length - own.leaving.length);
    return name;
  }

  removeNode(name: string): void {
    this.fork.remove(nodeOf(name));
    for (const pool of this.pools) {
      pool.nodes = pool.nodes.filter((node) => node.name !== name);
      pool.leaving = pool.leaving.filter((one) => one !== name);
    }
  }

  run(task: Task, nodeName: string): void {
    this.waiting.delete(task.metadata.uid ?? '');
    this.fork.set({ ...task, spec: { ...task.spec, nodeName }, status: { phase: 'Running' } } as Task);
  }

  wait(...tasks: Task[]): void {
    for (const task of tasks) this.waiting.set(task.metadata.uid ?? '', task);
  }

  look(afterMs = 0): ScalingOutcome {
    this.nowMs += afterMs;
    const waiting = [...this.waiting.values()].map((task) => schedulingTask(task));
    const outcome = this.scaler.evaluate({ pools: this.pools, waiting, nowMs: this.nowMs });
    for (const pool of this.pools) Object.assign(pool, outcome.decisions.get(pool.name));
    return outcome;
  }

  /** Runs the autoscaler and returns each pool's desired size and the machines to remove. */
  decide(afterMs = 0): Record<string, Omit<PoolDecision, 'reason'>> {
    const { decisions } = this.look(afterMs);
    return Object.fromEntries(
      [...decisions].map(([name, { wanted, leaving }]) => [name, { wanted, leaving }]),
    );
  }

  wanted(afterMs = 0): Record<string, number> {
    return Object.fromEntries([...this.look(afterMs).decisions].map(([name, { wanted }]) => [name, wanted]));
  }
}
