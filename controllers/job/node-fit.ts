/**
 * Decides which nodes a PerNode job runs on, and pins each task to its node. Pure functions.
 *
 * Like a Kubernetes DaemonSet pod, each task has a node affinity for its node and tolerates node condition
 * taints. The scheduler then places it like any other task.
 */

import { matchesNodeTerms, tolerates } from '../../api/kinds/nodes/node-match.ts';
import { taints } from '../../api/kinds/nodes/taints.ts';
import type { Job, Node, Task } from '../../api/kinds/resources.ts';
import { matchesLabels, requirementsOf } from '../../api/meta/label-selector.ts';

type TaskSpec = Job['spec']['template']['spec'];

/**
 * Whether a node should run a task of the job:
 * - `wanted`: it should run one.
 * - `kept`: an existing task may keep running, but no new task is created.
 * - `unfit`: it must not run one.
 */
export type Fit = 'wanted' | 'kept' | 'unfit';

/**
 * The tolerations that are added to every task of a PerNode job. They cover taints that report a node's
 * condition, such as memory pressure. They do not cover taints that dedicate a node to particular workloads.
 */
const nodeConditionTolerations = [
  taints.notReady,
  taints.unreachable,
  taints.memoryPressure,
  taints.diskPressure,
  taints.pidPressure,
  taints.unschedulable,
].map((key) => ({ key, operator: 'Exists' as const }));

export function nodeFit({ nodeSelector = {}, affinity, tolerations = [] }: TaskSpec): (node: Node) => Fit {
  const selector = requirementsOf({ matchLabels: nodeSelector });
  const terms = affinity?.nodeAffinity?.requiredDuringSchedulingIgnoredDuringExecution?.nodeSelectorTerms;
  const tolerated = [...tolerations, ...nodeConditionTolerations];
  return ({ metadata: { name, labels, deletionTimestamp }, spec }) => {
    if (deletionTimestamp !== undefined || !matchesLabels(selector, labels)) return 'unfit';
    if (terms && !matchesNodeTerms(terms, name, labels)) return 'unfit';
    const refused = (spec.taints ?? []).filter((taint) => !tolerates(tolerated, taint));
    if (refused.some(({ effect }) => effect === 'NoExecute')) return 'unfit';
    return refused.some(({ effect }) => effect === 'NoSchedule') ? 'kept' : 'wanted';
  };
}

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
