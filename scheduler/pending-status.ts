/**
 * Builds a pending task's status, which tells the user why the task could not be scheduled. Pure functions.
 */
import type { Pending, Task } from '../api/kinds/tasks/task.ts';
import { withCondition } from '../api/meta/conditions.ts';
import { timestamp } from '../api/meta/object-meta.ts';
import { formatAmount } from '../api/meta/quantity.ts';
import type { Explanation } from './core/explain.ts';

/** Builds `status.pending`. Its `since` timestamp is preserved as long as the reasons are unchanged. */
export function pendingOf(
  explanation: Explanation & Pick<Pending, 'nodePool'>,
  before: Pending | undefined,
  nowMs: number,
): Pending {
  const { reason, message, total, rejected, closest, tooLarge, nodePool } = explanation;
  const pending: Pending = { reason, message, since: timestamp(nowMs), nodes: { total, rejected } };
  if (closest) {
    const short = closest.shortages.map(({ resource, missing }) => [
      resource,
      formatAmount(resource, missing),
    ]);
    pending.closest = { node: closest.node, short: Object.fromEntries(short) };
  }
  if (tooLarge) pending.tooLarge = true;
  if (nodePool) pending.nodePool = nodePool;
  if (before && sameReasons(pending, before)) pending.since = before.since;
  return pending;
}

/**
 * Reports whether two pending statuses list the same filters and rejection reasons. The number of nodes
 * rejected for each reason is ignored.
 */
export function sameReasons(left: Pending, right: Pending): boolean {
  return reasonsOf(left) === reasonsOf(right);
}

function reasonsOf({ reason, nodes, tooLarge, nodePool }: Pending): string {
  const rejections = (nodes?.rejected ?? []).map((rejection) => `${rejection.filter}: ${rejection.reason}`);
  return [reason, tooLarge, nodePool, ...rejections.sort()].join('\n');
}

/**
 * Builds a merge patch for the task's status. The patch includes the task's resourceVersion, so it is
 * rejected if the task has changed.
 */
export function pendingPatch(
  { metadata, status }: Task,
  { pending, nominated }: { pending: Pending; nominated: string | undefined },
  nowMs: number,
) {
  const condition = {
    type: 'Scheduled',
    status: 'False',
    reason: pending.reason,
    message: pending.message,
  } as const;
  return {
    metadata: { resourceVersion: metadata.resourceVersion },
    status: {
      // Write null explicitly, because a merge patch preserves omitted fields.
      pending: {
        ...pending,
        closest: pending.closest ?? null,
        tooLarge: pending.tooLarge ?? null,
        nodePool: pending.nodePool ?? null,
      },
      nominatedNodeName: nominated ?? null,
      conditions: withCondition(status.conditions, condition, nowMs),
    },
  };
}
