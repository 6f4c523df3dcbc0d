/**
 * Suggests overcommit changes that could help a pending task. With overcommit, a node reclaims resources that
 * its production-priority tasks request but do not use. One suggestion is to let a node reclaim more. The
 * other is to allow the pending task to run on reclaimed resources.
 */

import { isOfWorkload } from '../../api/kinds/pods/pod-owner.ts';
import type { Node, Task } from '../../api/kinds/resources.ts';
import {
  hasDedicatedCapacity,
  mayBorrow,
  reclaimedResourcesAnnotation,
} from '../../api/kinds/scheduling/reclaimed-resources.ts';
import { taskRequests } from '../../api/kinds/tasks/task-request.ts';
import { isConditionTrue } from '../../api/meta/conditions.ts';
import {
  addAmounts,
  formatAmount,
  type ResourceAmounts,
  resourceAmounts,
  resourceList,
} from '../../api/meta/quantity.ts';
import type { Idea } from './counterfactual.ts';
import type { WhatIfCluster } from './what-if-cluster.ts';

export function overcommitIdeas(cluster: WhatIfCluster, { metadata, spec }: Task): Idea[] {
  if (hasDedicatedCapacity(spec)) return [];
  if (!mayBorrow(spec))
    return cluster.nodes.some(({ status }) => status.reclaimable) ? [borrowing(metadata)] : [];
  const reserved = reservedByOwners(cluster);
  const { cpu = 0, memory = 0 } = taskRequests(spec);
  return cluster.nodes.flatMap((node) => {
    const { cpu: cpuThere = 0, memory: memoryThere = 0 } = reserved.get(node.metadata.name) ?? {};
    const isEnough = cpu + memory > 0 && cpuThere >= cpu && memoryThere >= memory;
    const lends = !isConditionTrue(node.status.conditions, 'Unconfined');
    return isEnough && lends ? [lendingAll(node, { cpu: cpuThere, memory: memoryThere })] : [];
  });
}

function borrowing(metadata: Task['metadata']): Idea {
  const how = isOfWorkload(metadata)
    ? `annotate the pod template with ${reclaimedResourcesAnnotation}: Allowed`
    : 'set lentRoom: Allowed in the task spec';
  return {
    kind: 'borrow',
    text: `if the task were allowed to use resources that other tasks request but do not use (${how})`,
    assumption: { lent: true, task: (task) => ({ ...task, spec: { ...task.spec, lentRoom: 'Allowed' } }) },
  };
}

/**
 * Returns the total resource requests of the tasks on each node. Counts only tasks whose unused resources can
 * be reclaimed for other tasks.
 */
function reservedByOwners({ tasks }: WhatIfCluster): Map<string, ResourceAmounts> {
  const reserved = new Map<string, ResourceAmounts>();
  for (const { spec } of tasks) {
    if (spec.nodeName === undefined || !hasDedicatedCapacity(spec)) continue;
    const sum = reserved.get(spec.nodeName) ?? {};
    addAmounts(sum, taskRequests(spec));
    reserved.set(spec.nodeName, sum);
  }
  return reserved;
}

function lendingAll(node: Node, reserved: ResourceAmounts): Idea {
  const { cpu = 0, memory = 0 } = resourceAmounts(node.status.reclaimable);
  const now = `cpu ${formatAmount('cpu', cpu)}, memory ${formatAmount('memory', memory)}`;
  return {
    kind: 'nodeLends',
    text: `if production tasks on node ${node.metadata.name} left more of their requests unused (available for overcommit now: ${now})`,
    assumption: {
      lent: true,
      nodes: [{ ...node, status: { ...node.status, reclaimable: resourceList(reserved) } }],
    },
  };
}
