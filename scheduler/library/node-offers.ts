/**
 * Converts a cluster's nodes into resource offers, for programs that place tasks with the scheduler library.
 */
import type { Node, Task } from '../../api/kinds/resources.ts';
import { isTerminal } from '../../api/kinds/tasks/task-phase.ts';
import type { Offer } from '../../client/framework/offer.ts';
import { type NodeFacts, nodeFacts } from '../core/snapshot/node-facts.ts';
import { footprintOf } from '../core/snapshot/scheduling-task.ts';

/**
 * Returns one offer per node, with the resources that `tasks` leave free. Skips nodes that are cordoned,
 * tainted or not ready.
 */
export function offersOf(nodes: readonly Node[], tasks: readonly Task[]): Offer[] {
  const free = new Map<string, NodeFacts>();
  for (const node of nodes) {
    const facts = nodeFacts(node);
    if (isOpen(facts)) free.set(facts.name, facts);
  }
  for (const task of tasks) {
    const { allocatable = {} } = free.get(task.spec.nodeName ?? '') ?? {};
    if (isTerminal(task.status.phase)) continue;
    const { requests } = footprintOf(task);
    for (const name in requests)
      if (name in allocatable) allocatable[name] = Math.max(0, allocatable[name]! - requests[name]!);
  }
  return [...free.values()].map(({ name, labels, allocatable }) => {
    const { cpu = 0, ...others } = allocatable;
    return { id: name, node: name, labels, resources: { ...others, cpu: cpu / 1000 } };
  });
}

function isOpen({ ready, unschedulable, taints }: NodeFacts): boolean {
  return ready && !unschedulable && taints.every(({ effect }) => effect === 'PreferNoSchedule');
}
