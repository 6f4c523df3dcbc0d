/**
 * Derives simulated node pools from a list of nodes. Each node type becomes one pool. The pool's maximum size
 * is the number of nodes of that type in the list.
 */
import { hostnameLabel } from '../../../api/kinds/names.ts';
import type { Node } from '../../../api/kinds/resources.ts';
import { addToGroup } from '../../../lib/group-by.ts';
import { nodeFacts } from '../../core/snapshot/node-facts.ts';
import type { SimPool } from './elastic-simulation.ts';

/** The default settings of a NodePool. */
export const defaultPoolSettings = { min: 0, warm: 0, idleAfterMs: 600_000, arrivesWithinMs: 300_000 };

export function poolsOf(nodes: readonly Node[]): SimPool[] {
  const kinds = new Map<string, Node[]>();
  for (const node of nodes) {
    const { [hostnameLabel]: _name, ...labels } = node.metadata.labels ?? {};
    const { allocatable, devices = [] } = node.status;
    const key = JSON.stringify([allocatable, labels, devices.length, node.spec.taints]);
    addToGroup(kinds, key, node);
  }
  const costs = costsOf([...kinds.values()].map(([first]) => first!));
  return [...kinds.values()].map(([first], at) => ({
    ...defaultPoolSettings,
    name: `kind-${at + 1}`,
    node: first!,
    max: [...kinds.values()][at]!.length,
    cost: costs[at]!,
  }));
}

/**
 * Estimates the cost of each machine from its size. Each resource amount is divided by the largest amount
 * that any machine has, and the cost is the mean of these fractions.
 */
function costsOf(nodes: readonly Node[]): number[] {
  const amounts = nodes.map((node) => nodeFacts(node).allocatable);
  const most = new Map<string, number>();
  for (const one of amounts)
    for (const [resource, amount] of Object.entries(one))
      if (resource !== 'pods') most.set(resource, Math.max(most.get(resource) ?? 0, amount));
  return amounts.map((one) => {
    const shares = [...most].map(([resource, largest]) => (one[resource] ?? 0) / largest);
    return Math.max(1e-3, shares.reduce((sum, share) => sum + share, 0) / shares.length);
  });
}
