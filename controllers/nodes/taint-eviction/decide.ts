/**
 * Decides which tasks must be evicted from a node because of its NoExecute taints, and when the next eviction
 * is due. Pure functions.
 */
import { tolerates } from '../../../api/kinds/nodes/node-match.ts';
import type { Node, Task } from '../../../api/kinds/resources.ts';
import { isTerminal } from '../../../api/kinds/tasks/task-phase.ts';

type Taint = NonNullable<Node['spec']['taints']>[number];

export interface TaintEvictions {
  now: { task: Task; taint: Taint }[];
  /**
   * The milliseconds until the next eviction is due, or undefined if the current taints cause no further
   * evictions.
   */
  nextMs: number | undefined;
}

export const evicts = ({ effect }: Taint): boolean => effect === 'NoExecute';

export function decideTaintEvictions(node: Node, tasks: readonly Task[], nowMs: number): TaintEvictions {
  const taints = (node.spec.taints ?? []).filter(evicts);
  const departures: TaintEvictions = { now: [], nextMs: undefined };
  if (taints.length === 0) return departures;
  for (const task of tasks) {
    if (task.metadata.deletionTimestamp !== undefined || isTerminal(task.status.phase)) continue;
    const due = taints
      .map((taint) => ({ taint, inMs: endOf(task, taint) - nowMs }))
      .reduce((first, next) => (next.inMs < first.inMs ? next : first));
    if (due.inMs <= 0) departures.now.push({ task, taint: due.taint });
    else if (due.inMs < (departures.nextMs ?? Number.POSITIVE_INFINITY)) departures.nextMs = due.inMs;
  }
  return departures;
}

/**
 * Returns the time until which the task tolerates the taint. tolerationSeconds counts from when the taint was
 * added or the task started, whichever is later.
 */
function endOf({ metadata, spec, status }: Task, taint: Taint): number {
  const matching = (spec.tolerations ?? []).filter((toleration) => tolerates([toleration], taint));
  if (matching.length === 0) return Number.NEGATIVE_INFINITY;
  const seconds = matching.flatMap(({ tolerationSeconds }) => tolerationSeconds ?? []);
  if (seconds.length === 0) return Number.POSITIVE_INFINITY;
  const startedMs = Date.parse(status.startTime ?? metadata.creationTimestamp ?? '');
  const addedMs = Date.parse(taint.timeAdded ?? '') || 0;
  return Math.max(startedMs, addedMs) + Math.min(...seconds) * 1000;
}
