/**
 * A Mesos framework can run its tasks with a custom executor. This module converts that executor's task
 * status reports to status updates for the framework's scheduler.
 */
import type { Task } from '../../api/kinds/resources.ts';
import type { TaskState, TaskStatus } from '../../client/mesos/messages.ts';
import type { Member, Origin } from './origin.ts';

/**
 * Returns the status that a custom executor reported for a task. Returns undefined if the task has no custom
 * executor, the task's node is unreachable, or the task terminated before the executor reported on it.
 */
export function executorStatusOf(
  { spec, status }: Task,
  member: Member,
  origin: Origin,
): TaskStatus | undefined {
  if (!spec.executor || status.phase === 'Unknown') return undefined;
  const place = {
    task_id: { value: member.id },
    agent_id: { value: origin.agent },
    executor_id: { value: origin.executor ?? member.id },
    ...(member.labels ? { labels: member.labels } : {}),
  };
  if (status.executorStatus !== undefined) {
    const reported = JSON.parse(status.executorStatus) as TaskStatus;
    return { ...reported, ...place, state: stateOf(reported, origin) };
  }
  return status.phase !== 'Pending'
    ? undefined
    : { ...place, state: 'TASK_STAGING', source: 'SOURCE_MASTER' };
}

/**
 * Returns the task state to report to a Mesos framework. If the agent reported TASK_LOST and the framework
 * has the PARTITION_AWARE capability, returns the more specific TASK_GONE or TASK_DROPPED.
 */
function stateOf({ state, source, reason }: TaskStatus, { capabilities }: Origin): TaskState {
  if (state !== 'TASK_LOST' || source !== 'SOURCE_AGENT' || !capabilities.includes('PARTITION_AWARE'))
    return state;
  const isGone = reason === 'REASON_CONTAINER_PREEMPTED' || reason === 'REASON_AGENT_REMOVED';
  return isGone ? 'TASK_GONE' : 'TASK_DROPPED';
}
