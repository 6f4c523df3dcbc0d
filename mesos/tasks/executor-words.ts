/** What executors say of the tasks they run, as their scheduler hears it. Pure. */
import type { Task } from '../../api/kinds/resources.ts';
import type { TaskState, TaskStatus } from '../../client/mesos/messages.ts';
import type { Member, Origin } from './origin.ts';

/** Undefined where others know better: the task has no executor, its node is not heard, or it never got there. */
export function executorWords(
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
    const said = JSON.parse(status.executorStatus) as TaskStatus;
    return { ...said, ...place, state: stateOf(said, origin) };
  }
  return status.phase !== 'Pending'
    ? undefined
    : { ...place, state: 'TASK_STAGING', source: 'SOURCE_MASTER' };
}

/** With the capability PARTITION_AWARE there is a word for each way to be lost. */
function stateOf({ state, source, reason }: TaskStatus, { capabilities }: Origin): TaskState {
  if (state !== 'TASK_LOST' || source !== 'SOURCE_AGENT' || !capabilities.includes('PARTITION_AWARE'))
    return state;
  const isGone = reason === 'REASON_CONTAINER_PREEMPTED' || reason === 'REASON_AGENT_REMOVED';
  return isGone ? 'TASK_GONE' : 'TASK_DROPPED';
}
