/**
 * A start hook for tasks with runPolicy AtMostOnce. Before the task first starts, the hook confirms with the
 * API server that the task may run on this node. Before every start, it registers the task with the guard, a
 * separate process that kills the task if the node's lease expires.
 */

import { messageOf } from '../../lib/errors.ts';
import { isAtMostOnce } from '../fence/fence.ts';
import { taskCgroup } from './cgroup.ts';
import type { Postponement, StartHook } from './hook.ts';

const retryMs = 1000;

export const fenceHook: StartHook = async ({ node, record, nowMs }) => {
  if (!isAtMostOnce(record.task)) return undefined;
  const { fence, cgroups } = node;
  if (!fence || !cgroups) {
    const message =
      'runPolicy AtMostOnce requires cgroups to stop the task reliably, and this node does not use cgroups';
    return { reason: 'AtMostOnceUnsupported', message, isFinal: true };
  }
  if (fence.hasPassed())
    return notNow(
      'the task has runPolicy AtMostOnce, so it cannot start until the node renews its expired lease',
      nowMs(),
    );
  if (!record.isClaimed) {
    const claimed = await fence.claim(record.task).catch(messageOf);
    if (claimed !== true)
      return notNow(
        `the task has runPolicy AtMostOnce, so it cannot start until the control plane confirms that this node may run it${claimed ? `: ${claimed}` : ''}`,
        nowMs(),
      );
    record.isClaimed = true;
  }
  await fence.list(record.uid, cgroups.directory(taskCgroup(node, record)));
  return undefined;
};

function notNow(message: string, nowMs: number): Postponement {
  return { reason: 'WaitingForLease', message, retryAtMs: nowMs + retryMs };
}
