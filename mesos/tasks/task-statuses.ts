/**
 * Derives the latest Mesos TaskStatus of each task from the Task object in the API. The functions are pure,
 * so repeated calls produce identical statuses.
 */

import { createHash } from 'node:crypto';
import type { Task } from '../../api/kinds/resources.ts';
import { disconnectedCondition, disruptionCondition, isTerminal } from '../../api/kinds/tasks/task-phase.ts';
import { conditionOf } from '../../api/meta/conditions.ts';
import { isFinal } from '../../client/mesos/final-states.ts';
import type { TaskState, TaskStatus } from '../../client/mesos/messages.ts';
import { executorStatusOf } from './executor-status.ts';
import { healthOf } from './health.ts';
import { type Member, type Origin, originOf } from './origin.ts';
import { containerOf, launchProblem, lost, type TaskStateInfo, taskStateInfoOf } from './task-state.ts';

const uuidBytes = 16;

/**
 * Returns a status for each Mesos task that the Task object represents. Returns an empty list if no framework
 * launched the Task. A TASK_STAGING status has no UUID, because it is only returned on request and is never
 * sent as an update.
 */
export function statusesOf(task: Task): TaskStatus[] {
  return statusesBy(task, taskStateInfoOf);
}

/** Returns the final statuses of a deleted task. `isNodeGone` is whether its Node was deleted too. */
export function lastStatusesOf(task: Task, { isNodeGone }: { isNodeGone: boolean }): TaskStatus[] {
  return statusesBy(task, (_, member, origin) => {
    const verdict = taskStateInfoOf(task, member, origin);
    const isKnown = isFinal(verdict.state) && task.status.phase !== 'Unknown';
    return isKnown ? verdict : stateOfDeleted(task, origin, isNodeGone);
  });
}

/**
 * Returns whether the master must delete a task that has not terminated on its node. Deletion is needed in
 * these cases:
 * - The launch failed. Mesos does not retry launches.
 * - A member of the task group failed, so the whole group must stop.
 * - The task was reported as lost, so its scheduler will replace it.
 * - The task is an executor that cannot start. Deleting the executor terminates its tasks.
 */
export function needsTermination(task: Task): boolean {
  if (isTerminal(task.status.phase)) return false;
  if (task.spec.executorOf) return launchProblem(task, task.status.containerStatuses?.[0]) !== undefined;
  return statusesOf(task).some(({ state }) => isFinal(state) && state !== 'TASK_FINISHED');
}

function statusesBy(
  task: Task,
  deriveState: (task: Task, member: Member, origin: Origin) => TaskStateInfo,
): TaskStatus[] {
  const origin = originOf(task);
  if (!origin) return [];
  return origin.tasks.map((member) => {
    const reported = executorStatusOf(task, member, origin);
    // If the task has been deleted, use the status that its executor reported only if that status is
    // terminal.
    const counts = deriveState === taskStateInfoOf || (reported !== undefined && isFinal(reported.state));
    return reported && counts ? reported : statusOf(task, member, { origin, deriveState });
  });
}

function stateOfDeleted({ metadata, status }: Task, origin: Origin, isNodeGone: boolean): TaskStateInfo {
  const disruption = conditionOf(status.conditions, disruptionCondition);
  if (disruption?.status === 'True') {
    const { message = '' } = disruption;
    return lost(
      'TASK_GONE',
      { source: 'SOURCE_AGENT', reason: 'REASON_CONTAINER_PREEMPTED', message },
      origin,
    );
  }
  if (isNodeGone) {
    const message = "the task's node was removed from the cluster";
    const why = { source: 'SOURCE_MASTER', reason: 'REASON_AGENT_REMOVED_BY_OPERATOR', message } as const;
    return lost('TASK_GONE_BY_OPERATOR', why, origin);
  }
  const killed = { state: 'TASK_KILLED', message: 'the task was deleted' } as const;
  if (status.startTime !== undefined || metadata.deletionTimestamp === undefined)
    return { ...killed, source: 'SOURCE_EXECUTOR' };
  return { ...killed, source: 'SOURCE_MASTER', reason: 'REASON_TASK_KILLED_DURING_LAUNCH' };
}

function statusOf(
  task: Task,
  member: Member,
  { origin, deriveState }: { origin: Origin; deriveState: typeof taskStateInfoOf },
): TaskStatus {
  const verdict = deriveState(task, member, origin);
  const isRunning = verdict.state === 'TASK_RUNNING';
  const statusFields = { ...verdict, ...(isRunning ? healthOf(task, member).statusFields : {}) };
  const timestamp = timeOf(task, member, statusFields.state);
  const { state } = statusFields;
  return {
    task_id: { value: member.id },
    ...statusFields,
    agent_id: { value: origin.agent },
    executor_id: { value: origin.executor ?? member.id },
    ...(timestamp === undefined ? {} : { timestamp }),
    // Omit the UUID from TASK_STAGING statuses to save time. They are built several times per task launch,
    // and the UUID is a hash that would account for most of the cost.
    ...(state === 'TASK_STAGING'
      ? {}
      : { uuid: uuidOf(statusIdentity(task, member, { ...statusFields, timestamp })) }),
    ...(member.labels ? { labels: member.labels } : {}),
    ...containerStatusOf(task, member),
    ...(state === 'TASK_UNREACHABLE' ? { unreachable_time: { nanoseconds: (timestamp ?? 0) * 1e9 } } : {}),
  };
}

function containerStatusOf(task: Task, member: Member): Pick<TaskStatus, 'container_status'> {
  const container = containerOf(task, member);
  const { addresses = [] } = task.status;
  if (!container?.containerID) return {};
  return {
    container_status: {
      container_id: { value: container.containerID.replace(/^\w+:\/\//, '') },
      network_infos: [
        {
          ip_addresses: addresses.map((address) => ({
            protocol: address.includes(':') ? 'IPv6' : 'IPv4',
            ip_address: address,
          })),
        },
      ],
      ...(container.pid === undefined ? {} : { executor_pid: container.pid }),
    },
  };
}

/**
 * Returns the time, in seconds, at which the task entered this state. The time is read from the Task object
 * instead of the clock, so that repeated status updates are identical.
 */
function timeOf(task: Task, member: Member, state: TaskState): number | undefined {
  const { metadata, status } = task;
  const { running, terminated } = containerOf(task, member)?.state ?? {};
  const silence = conditionOf(status.conditions, disconnectedCondition)?.lastTransitionTime;
  const health = healthOf(task, member).since;
  const since =
    status.phase === 'Unknown'
      ? silence
      : isFinal(state)
        ? (terminated?.finishedAt ?? status.finishTime ?? metadata.deletionTimestamp)
        : (health ?? running?.startedAt);
  const time = Date.parse(since ?? status.startTime ?? metadata.creationTimestamp ?? '');
  return Number.isNaN(time) ? undefined : time / 1000;
}

/**
 * Returns the values that identify a Mesos status update. Two updates with the same values are the same
 * update.
 */
function statusIdentity(
  { metadata }: Task,
  { id }: Member,
  {
    state,
    reason = '',
    healthy,
    timestamp,
  }: TaskStateInfo & { healthy?: boolean; timestamp: number | undefined },
): string[] {
  // These values determine the UUID of a status update. For a terminal state, leave out the reason, health
  // and timestamp. Otherwise a later change to one of them would produce a second update for the same
  // terminal state.
  const changingFields = isFinal(state) ? [] : [reason, `${healthy}`, `${timestamp}`];
  return [metadata.uid ?? '', id, state, ...changingFields];
}

/**
 * Computes the UUID of a task status update by hashing the values that identify the update, such as the
 * task's UID and its state. The UUID is not random, so that every Mesos master generates the same UUID for
 * the same update.
 */
function uuidOf(words: readonly string[]): string {
  const digest = createHash('sha256').update(JSON.stringify(words)).digest();
  return digest.subarray(0, uuidBytes).toString('base64');
}
