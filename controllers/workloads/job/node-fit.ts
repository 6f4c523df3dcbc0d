/**
 * Pins each task of a PerNode job to its node. Pure functions.
 *
 * Like a Kubernetes DaemonSet pod, each task has a node affinity for its node and tolerates node condition
 * taints. The scheduler then places it like any other task.
 */

import { nodeConditionTolerations } from '../../../api/kinds/jobs/node-fit.ts';
import type { Job, Task } from '../../../api/kinds/resources.ts';

type TaskSpec = Job['spec']['template']['spec'];

/**
 * Returns a copy of the task spec that can be scheduled only on the given node. The required node affinity is
 * replaced by one that matches the node's name. The original affinity is no longer needed, because the
 * controller already applied it when choosing the node.
 */
export function pinnedToNode(node: string, spec: TaskSpec): TaskSpec {
  const matchFields = [{ key: 'metadata.name' as const, operator: 'In' as const, values: [node] }];
  const requiredDuringSchedulingIgnoredDuringExecution = { nodeSelectorTerms: [{ matchFields }] };
  const nodeAffinity = {
    ...spec.affinity?.nodeAffinity,
    requiredDuringSchedulingIgnoredDuringExecution,
  };
  return {
    ...spec,
    affinity: { ...spec.affinity, nodeAffinity },
    tolerations: [...(spec.tolerations ?? []), ...nodeConditionTolerations],
  };
}

/** Returns the node that a task is bound to or, if it is not scheduled yet, pinned to. */
export function targetNodeOf({ spec }: Task): string | undefined {
  const { nodeSelectorTerms: [term] = [] } =
    spec.affinity?.nodeAffinity?.requiredDuringSchedulingIgnoredDuringExecution ?? {};
  const [tie] = term?.matchFields ?? [];
  return spec.nodeName ?? (tie?.operator === 'In' ? tie.values[0] : undefined);
}
