/** Chooses the nodes on which the data tasks of backups run. Pure functions. */
import type { BackupTarget, Node } from '../../../api/kinds/resources.ts';
import { isConditionTrue } from '../../../api/meta/conditions.ts';

export function canRunDataTasks({ status }: Node): boolean {
  return isConditionTrue(status.conditions, 'Ready') && status.volumeDirectory !== undefined;
}

/**
 * Returns the names of the nodes that can run data tasks. Tainted and cordoned nodes come last, because they are
 * the likeliest to lack access to a target.
 */
export function dataNodes(nodes: readonly Node[]): string[] {
  const rank = ({ spec }: Node): number => (spec.unschedulable || spec.taints?.length ? 1 : 0);
  return nodes
    .filter(canRunDataTasks)
    .sort((left, right) => rank(left) - rank(right) || left.metadata.name.localeCompare(right.metadata.name))
    .map(({ metadata }) => metadata.name);
}

/** Returns the nodes that are known to reach the target. If none is known to, returns all nodes. */
export function nodesForTarget({ status }: BackupTarget, nodes: readonly string[]): readonly string[] {
  const checked = nodes.filter((name) => status.checkedNodes?.includes(name));
  return checked.length > 0 ? checked : nodes;
}
