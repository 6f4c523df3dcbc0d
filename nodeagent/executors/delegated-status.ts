/** Converts a Mesos executor's status update into a Task status. Pure functions. */
import type { Task } from '../../api/kinds/resources.ts';
import type { TaskPhase } from '../../api/kinds/tasks/task-phase.ts';
import { withCondition } from '../../api/meta/conditions.ts';
import { timestamp } from '../../api/meta/object-meta.ts';
import { isFinal } from '../../client/mesos/final-states.ts';
import type { TaskState, TaskStatus } from '../../client/mesos/messages.ts';
import { type Addresses, allAddresses } from '../network/ip-family.ts';
import { hostStatus } from '../task/task-status.ts';
import type { DelegatedTask } from './delegated-task.ts';

type Status = Task['status'];

const phases: Partial<Record<TaskState, TaskPhase>> = {
  TASK_STAGING: 'Pending',
  TASK_STARTING: 'Pending',
  TASK_RUNNING: 'Running',
  TASK_KILLING: 'Running',
  TASK_FINISHED: 'Succeeded',
};

/**
 * Converts a status update from a Mesos executor to a Task status. It uses the oldest queued update, because
 * updates are written to the API server one at a time, so that watchers see every one. `known` is the status
 * that the API server has now. Conditions that other components have set there are preserved.
 */
export function delegatedStatus(
  { task, said, sinceMs }: DelegatedTask,
  known: Status,
  { nowMs, ...node }: Addresses & { nowMs: number },
): Status {
  const [now] = said;
  const phase = now ? (phases[now.state] ?? 'Failed') : 'Pending';
  const isReady = now?.state === 'TASK_RUNNING' && now.healthy !== false;
  const ready = { type: 'Ready', status: isReady ? ('True' as const) : ('False' as const) };
  const conditions = withCondition(known.conditions, { type: 'Scheduled', status: 'True' }, sinceMs);
  const { generation } = task.metadata;
  return {
    phase,
    ...(phase === 'Failed' && now ? { reason: reasonOf(now), message: now.message ?? now.state } : {}),
    conditions: withCondition(conditions, ready, nowMs),
    containerStatuses: task.spec.containers.map(({ name }) => ({
      name,
      ready: isReady,
      restartCount: 0,
      state: containerState(now, sinceMs),
    })),
    ...hostStatus(node),
    addresses: allAddresses(node),
    startTime: timestamp(sinceMs),
    ...(now && isFinal(now.state) ? { finishTime: timestamp(timeOf(now) ?? nowMs) } : {}),
    ...(generation === undefined ? {} : { observedGeneration: generation }),
    ...(now ? { executorStatus: JSON.stringify(now) } : {}),
  };
}

/**
 * Converts a Mesos task state to a Kubernetes-style status reason. For example, `TASK_KILLED` becomes
 * `Killed`.
 */
function reasonOf({ state }: TaskStatus): string {
  const [, ...words] = state.split('_');
  return words.map((word) => word[0] + word.slice(1).toLowerCase()).join('');
}

function timeOf({ timestamp: seconds }: TaskStatus): number | undefined {
  return seconds === undefined ? undefined : Math.round(seconds * 1000);
}

type ContainerState = NonNullable<Status['containerStatuses']>[number]['state'];

function containerState(now: TaskStatus | undefined, sinceMs: number): ContainerState {
  if (!now || phases[now.state] === 'Pending')
    return {
      waiting: { reason: 'ContainerCreating', message: 'waiting for the Mesos executor to start the task' },
    };
  if (!isFinal(now.state)) return { running: { startedAt: timestamp(sinceMs) } };
  const isGood = now.state === 'TASK_FINISHED';
  return { terminated: { exitCode: isGood ? 0 : 1, reason: isGood ? 'Completed' : reasonOf(now) } };
}
