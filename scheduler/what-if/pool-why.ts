/** What the pools of machines can do for a task that fits nowhere: one is on its way, one could be fetched, or none would help. */

import { wantedNodes } from '../../api/kinds/autoscaling/pool-size.ts';
import { templateNode } from '../../api/kinds/autoscaling/pool-template.ts';
import type { NodePool, Task } from '../../api/kinds/resources.ts';
import { isWorthMachines } from '../../api/kinds/scheduling/priority-bands.ts';
import { outageOf } from '../cluster-autoscaler/pool.ts';
import { fewNames } from './few-names.ts';
import { ForkedCell } from './forked-cell.ts';

/** In a sentence; undefined where there are no pools. */
export function whyNoMachine(
  cell: ForkedCell,
  task: Task,
  { pools, nowMs }: { pools: readonly NodePool[]; nowMs: number },
): string | undefined {
  const all = pools.filter(({ metadata }) => !metadata.deletionTimestamp);
  if (all.length === 0) return undefined;
  if (task.spec.priority !== undefined && !isWorthMachines(task.spec.priority))
    return 'best-effort tasks run on what is left over: no machine is fetched for them';
  const helpful = all.filter((pool) => wouldHelp(cell, task, pool));
  if (helpful.length === 0) return `no pool has a machine for it: ${lacksOf(task, all)}`;
  const coming = helpful.find(({ status }) => status.arriving > 0);
  if (coming) return `a machine of pool ${coming.metadata.name} is on its way${sinceOf(coming, nowMs)}`;
  return statesOf(helpful, nowMs);
}

/** Pools that lack the same are named together. */
function lacksOf(task: Task, pools: readonly NodePool[]): string {
  const byLack = new Map<string, string[]>();
  for (const pool of pools) {
    const lack = lackOf(task, pool);
    byLack.set(lack, [...(byLack.get(lack) ?? []), pool.metadata.name]);
  }
  return [...byLack].map(([lack, names]) => `${fewNames(names)} (${lack})`).join('; ');
}

const statesAtMost = 3;

/** Those that can fetch a machine come first, the cheapest of them before others. */
function statesOf(pools: readonly NodePool[], nowMs: number): string {
  const rank = (pool: NodePool): number => Number(outageOf(pool, nowMs) !== undefined || isFull(pool));
  const states = pools
    .toSorted((left, right) => rank(left) - rank(right) || left.spec.cost - right.spec.cost)
    .slice(0, statesAtMost)
    .map((pool) => stateOf(pool, nowMs));
  const more = pools.length - states.length;
  return [
    ...states,
    ...(more > 0 ? [`${more} more ${more === 1 ? 'pool has' : 'pools have'} such machines`] : []),
  ].join('; ');
}

function isFull(pool: NodePool): boolean {
  return wantedNodes(pool) >= pool.spec.max;
}

function sampleOf(pool: NodePool) {
  return templateNode(pool, `machine of pool ${pool.metadata.name}`);
}

function wouldHelp(cell: ForkedCell, task: Task, pool: NodePool): boolean {
  return cell.decide(task, [{ nodes: [sampleOf(pool)] }]).node !== undefined;
}

/** What keeps it off an empty machine of that pool. */
function lackOf(task: Task, pool: NodePool): string {
  const decision = new ForkedCell([sampleOf(pool)], []).decide(task);
  if (decision.node !== undefined) return 'where the tasks around it must not be';
  return decision.explanation.rejected.map(({ reason }) => reason).join(', ');
}

function sinceOf({ status: { machines = [] } }: NodePool, nowMs: number): string {
  const times = machines
    .filter(({ phase }) => phase === 'Asked' || phase === 'Arriving')
    .map(({ since }) => since)
    .sort();
  const [first] = times;
  if (first === undefined) return '';
  return `, since ${first} (${Math.max(0, Math.round((nowMs - Date.parse(first)) / 1000))} s ago)`;
}

function stateOf(pool: NodePool, nowMs: number): string {
  const { metadata, spec, status } = pool;
  const outage = outageOf(pool, nowMs);
  if (outage !== undefined)
    return `pool ${metadata.name} has machines for it that cannot be fetched: ${outage}; it is tried again at ${status.retryTime}`;
  if (isFull(pool))
    return `pool ${metadata.name} has machines for it, and has all ${spec.max} that it may have`;
  return `pool ${metadata.name} can fetch a machine for it, and will within seconds`;
}
