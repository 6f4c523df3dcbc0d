/**
 * Computes a node's allocatable resources by subtracting two things from its capacity. The first is the
 * resources reserved for the system and for the agent. The second is the hard eviction thresholds for memory
 * and disk. Pure functions.
 */
import { formatAmount, type ResourceList, resourceAmounts } from '../../api/meta/quantity.ts';
import { mapValues } from '../../lib/maps.ts';
import type { GroupLimits } from '../cgroup/cgroups.ts';
import { amountOf, type Signal, type Threshold } from '../eviction/thresholds.ts';
import { cpuShares } from '../task/limits.ts';

export interface Reserves {
  /** The resources reserved for processes other than the agent and its tasks. */
  system: ResourceList;
  /** The resources reserved for the agent and the processes that supervise containers. */
  agent: ResourceList;
}

/**
 * For each resource, the eviction signal whose hard threshold is subtracted from the node's allocatable
 * amount.
 */
const signals: Record<string, Signal> = {
  memory: 'memory.available',
  'ephemeral-storage': 'nodefs.available',
};

/** Returns the allocatable resources for the node's status. */
export function allocatable(
  capacity: ResourceList,
  reserves: Reserves,
  thresholds: readonly Threshold[],
): ResourceList {
  const hard = new Map(
    thresholds.filter(({ graceMs }) => graceMs === undefined).map(({ signal, less }) => [signal, less]),
  );
  const amounts = resourceAmounts(capacity);
  const [system, agent] = [resourceAmounts(reserves.system), resourceAmounts(reserves.agent)];
  return mapValues(amounts, (amount, name) => {
    const signal = signals[name];
    const less = signal && hard.get(signal);
    const threshold = less ? amountOf(less, amount) : 0;
    const left = Math.floor(amount - (system[name] ?? 0) - (agent[name] ?? 0) - threshold);
    return left === amount ? capacity[name]! : formatAmount(name, Math.max(0, left));
  });
}

/**
 * Returns the limits for the parent cgroup of all tasks. The memory limit is the node's allocatable memory
 * plus the eviction threshold. This lets the agent evict tasks before the OOM killer acts.
 */
export function tasksLimits(capacity: ResourceList, reserves: Reserves, maxProcesses: number): GroupLimits {
  const open = resourceAmounts(allocatable(capacity, reserves, []));
  return {
    cpuShares: cpuShares(open['cpu'] ?? 0),
    ...(open['memory'] === undefined ? {} : { memoryBytes: open['memory'] }),
    pids: maxProcesses,
  };
}
