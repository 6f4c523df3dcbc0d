/**
 * Explains what the cluster autoscaler can do for an unschedulable task: a machine is being provisioned,
 * could be provisioned, or would not help.
 */

import { desiredNodeCount } from '../../api/kinds/autoscaling/pool-size.ts';
import { templateNode } from '../../api/kinds/autoscaling/pool-template.ts';
import type { NodePool, Task } from '../../api/kinds/resources.ts';
import { affectsClusterAutoscaling } from '../../api/kinds/scheduling/priority-bands.ts';
import { outageOf } from '../cluster-autoscaler/pool.ts';
import { formatNameList } from './name-list.ts';
import { WhatIfCluster } from './what-if-cluster.ts';

/** Returns a one-sentence autoscaling status for the task, or undefined if the cluster has no node pools. */
export function whyNoMachine(
  cluster: WhatIfCluster,
  task: Task,
  { pools, nowMs }: { pools: readonly NodePool[]; nowMs: number },
): string | undefined {
  const all = pools.filter(({ metadata }) => !metadata.deletionTimestamp);
  if (all.length === 0) return undefined;
  if (task.spec.priority !== undefined && !affectsClusterAutoscaling(task.spec.priority))
    return 'best-effort tasks use only spare capacity and do not trigger a node pool scale-up';
  const helpful = all.filter((pool) => wouldHelp(cluster, task, pool));
  if (helpful.length === 0) return `no node pool can run this task: ${lacksOf(task, all)}`;
  const coming = helpful.find(({ status }) => status.arriving > 0);
  if (coming)
    return `waiting for a new machine from node pool "${coming.metadata.name}"${sinceOf(coming, nowMs)}`;
  return statesOf(helpful, nowMs);
}

/** Lists why the task does not fit each pool's machines, grouping pools that have the same reason. */
function lacksOf(task: Task, pools: readonly NodePool[]): string {
  const byLack = new Map<string, string[]>();
  for (const pool of pools) {
    const lack = lackOf(task, pool);
    byLack.set(lack, [...(byLack.get(lack) ?? []), pool.metadata.name]);
  }
  return [...byLack].map(([lack, names]) => `${formatNameList(names)} (${lack})`).join('; ');
}

const statesAtMost = 3;

/** Describes the pools that could run the task. Pools that can scale up come first, cheapest first. */
function statesOf(pools: readonly NodePool[], nowMs: number): string {
  const rank = (pool: NodePool): number => Number(outageOf(pool, nowMs) !== undefined || isFull(pool));
  const states = pools
    .toSorted((left, right) => rank(left) - rank(right) || left.spec.cost - right.spec.cost)
    .slice(0, statesAtMost)
    .map((pool) => stateOf(pool, nowMs));
  const more = pools.length - states.length;
  return [
    ...states,
    ...(more > 0 ? [`${more} more node ${more === 1 ? 'pool' : 'pools'} could run this task`] : []),
  ].join('; ');
}

function isFull(pool: NodePool): boolean {
  return desiredNodeCount(pool) >= pool.spec.max;
}

function sampleOf(pool: NodePool) {
  return templateNode(pool, `machine of pool ${pool.metadata.name}`);
}

function wouldHelp(cluster: WhatIfCluster, task: Task, pool: NodePool): boolean {
  return cluster.decide(task, [{ nodes: [sampleOf(pool)] }]).node !== undefined;
}

/** Returns the reason why the task cannot run on a new, empty machine of the pool. */
function lackOf(task: Task, pool: NodePool): string {
  const decision = new WhatIfCluster([sampleOf(pool)], []).decide(task);
  if (decision.node !== undefined)
    return "the task's pod affinity, anti-affinity or topology spread constraints prevent it from running on a new machine";
  return decision.explanation.rejected.map(({ reason }) => reason).join(', ');
}

function sinceOf({ status: { machines = [] } }: NodePool, nowMs: number): string {
  const times = machines
    .filter(({ phase }) => phase === 'Asked' || phase === 'Arriving')
    .map(({ since }) => since)
    .sort();
  const [first] = times;
  if (first === undefined) return '';
  return `, requested at ${first} (${Math.max(0, Math.round((nowMs - Date.parse(first)) / 1000))} s ago)`;
}

function stateOf(pool: NodePool, nowMs: number): string {
  const { metadata, spec, status } = pool;
  const outage = outageOf(pool, nowMs);
  if (outage !== undefined)
    return `node pool "${metadata.name}" could run this task, but provisioning failed: ${outage}; retrying at ${status.retryTime}`;
  if (isFull(pool))
    return `node pool "${metadata.name}" could run this task, but is at its maximum size (${spec.max}); raise spec.max`;
  return `node pool "${metadata.name}" can run this task and will start provisioning a machine within seconds`;
}
