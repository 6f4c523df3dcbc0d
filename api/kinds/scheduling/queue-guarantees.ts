/** Checks the guarantees of a queue's children against its own guarantee and limit, for warnings and conditions. */
import { formatAmount, resourceAmounts } from '../../meta/quantity.ts';
import type { Queue } from './queue.ts';
import type { QueueTree } from './queue-tree.ts';

/** Describes the first resource of which the children are guaranteed more than the queue's spec allows. */
export function excessOfChildren(
  tree: QueueTree,
  queue: Queue,
): { reason: 'AboveLimit' | 'AboveGuarantee'; message: string } | undefined {
  const sums = Object.entries(tree.childGuarantees(queue));
  const above = (field: 'limit' | 'guaranteed'): string | undefined => {
    const most = resourceAmounts(queue.spec[field]);
    const [name, sum] = sums.find(([resource, amount]) => amount > (most[resource] ?? amount)) ?? [];
    if (name === undefined || sum === undefined) return undefined;
    return `the children of queue ${queue.metadata.name} are guaranteed ${name} ${formatAmount(name, sum)} in total, but its spec.${field}.${name} is ${queue.spec[field][name]}`;
  };
  const [limit, guarantee] = [above('limit'), above('guaranteed')];
  if (limit) return { reason: 'AboveLimit', message: `${limit}; they cannot all get their guarantees` };
  if (guarantee) return { reason: 'AboveGuarantee', message: `${guarantee}; the larger amount applies` };
  return undefined;
}
