/** Measures one autoscaler iteration with 100 node pools, 1,000 full nodes and 10,000 pending tasks. */
import { templateNode } from '../../api/kinds/autoscaling/pool-template.ts';
import type { Node, NodePool } from '../../api/kinds/resources.ts';
import { ClusterCopy } from '../../scheduler/cluster-autoscaler/cluster-copy.ts';
import { poolOf } from '../../scheduler/cluster-autoscaler/pool.ts';
import { PoolScaler } from '../../scheduler/cluster-autoscaler/pool-scaler.ts';
import { Profile } from '../../scheduler/core/profile.ts';
import { schedulingTask } from '../../scheduler/core/snapshot/scheduling-task.ts';
import { taskOf } from '../../test/scheduler/core-cluster.ts';
import type { Table } from '../kit/table.ts';

const [poolCount, nodeCount, taskCount, looks] = [100, 1000, 10_000, 5];

export function run(): Table {
  return {
    title: `CPU time per autoscaler iteration: ${poolCount} pools, ${nodeCount} full nodes, ${taskCount} pending tasks`,
    columns: ['task shapes', 'machines provisioned', 'first iteration, ms', 'later iterations, ms'],
    rows: [1, 20, 200].map(measure),
  };
}

function measure(kinds: number): number[] {
  const fork = new ClusterCopy();
  const objects = Array.from({ length: poolCount }, (_, at) => nodePool(at));
  const nodes = Array.from({ length: nodeCount }, (_, at) => nodeOf(objects[at % poolCount]!, at));
  for (const [at, node] of nodes.entries()) {
    fork.set(node);
    const { cpu = '0' } = node.status.allocatable ?? {};
    fork.set(taskOf(`full-${at}`, { nodeName: node.metadata.name, requests: { cpu } }));
  }
  const waiting = Array.from({ length: taskCount }, (_, at) => {
    const requests = { cpu: `${1000 + (at % kinds) * 10}m`, memory: `${1 + (at % 4)}Gi` };
    return schedulingTask(taskOf(`t${at}`, { priority: 100_000, requests }));
  });
  const scaler = new PoolScaler(fork, new Profile());
  let told = new Map<string, { wanted: number; leaving: readonly string[] }>();
  const times: number[] = [];
  for (let look = 0; look < looks; look++) {
    const nowMs = look * 10_000;
    const pools = objects.map((pool) =>
      poolOf(pool, { nodes, lastDecision: told.get(pool.metadata.name), nowMs, monotonicMs: nowMs }),
    );
    const before = process.cpuUsage();
    told = new Map(scaler.evaluate({ pools, waiting, nowMs }).decisions);
    const { user, system } = process.cpuUsage(before);
    times.push(Math.round((user + system) / 1000));
  }
  const wanted = [...told.values()].reduce((sum, one) => sum + one.wanted, 0);
  const [first = 0, ...next] = times;
  return [kinds, wanted - nodeCount, first, Math.round(next.reduce((sum, ms) => sum + ms, 0) / next.length)];
}

function nodePool(at: number): NodePool {
  const cpu = 8 + (at % 10) * 8;
  const template = {
    cpu: `${cpu}`,
    memory: `${32 + (at % 7) * 32}Gi`,
    resources: {},
    labels: {},
    taints: [],
  };
  const spec = {
    min: 0,
    max: 60,
    warm: 0,
    cost: cpu + (at % 7),
    template,
    idleAfter: '10m',
    arrivesWithin: '5m',
  };
  return { metadata: { name: `pool-${at}` }, spec, status: {} } as unknown as NodePool;
}

function nodeOf(pool: NodePool, at: number): Node {
  const node = templateNode(pool, `node-${at}`);
  return { ...node, metadata: { ...node.metadata, creationTimestamp: '2030-01-01T00:00:00Z' } };
}
