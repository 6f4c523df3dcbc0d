/**
 * Maps a task's status to a Mesos task state and reason. Covers the documented Mesos states and reasons that
 * can occur in Gantry.
 */
import { constants } from 'node:os';
import type { Task } from '../../api/kinds/resources.ts';
import { disruptionCondition } from '../../api/kinds/tasks/task-phase.ts';
import type { ContainerStatus } from '../../api/kinds/tasks/task-schema.ts';
import { isConditionTrue } from '../../api/meta/conditions.ts';
import type { TaskStatus } from '../../client/mesos/messages.ts';
import type { Member, Origin } from './origin.ts';

export type TaskStateInfo = Pick<TaskStatus, 'state' | 'reason' | 'message' | 'source' | 'healthy'>;
export type Terminated = NonNullable<ContainerStatus['state']['terminated']>;

/**
 * The container Waiting reasons, such as ErrImagePull, that usually need user action. As in Mesos, a task
 * whose container waits for one of these reasons is immediately reported as a failed launch.
 */
const launchProblems: ReadonlySet<string> = new Set([
  'ErrImagePull',
  'ImagePullBackOff',
  'ErrImageNeverPull',
  'InvalidImageName',
  'CreateContainerConfigError',
  'CreateContainerError',
  'ContainerCannotRun',
  'FailedMount',
  'ExecutorNotServed',
]);

/** The termination reason of a container that was never started. */
const notStarted = 'ContainerNotStarted';

/** Reasons that mean the task was lost because its node shut down or restarted. */
const goneWithNode: ReadonlySet<string> = new Set([
  'NodeShutdown',
  'StoppedWithMachine',
  'StoppedWithCluster',
  'SandboxChanged',
]);

export function taskStateInfoOf(task: Task, member: Member, origin: Origin): TaskStateInfo {
  const { status, metadata } = task;
  const container = containerOf(task, member);
  if (status.phase === 'Unknown') return unreachable(status.message, origin);
  const end = container?.state.terminated;
  if (end && end.reason !== notStarted) return endOf(task, end, origin) ?? exitOf(end, container);
  const problem = launchProblem(task, container);
  if (status.phase === 'Failed') return byTask(task, origin) ?? launchFailed(problem ?? status.message);
  if (problem !== undefined) return launchFailed(problem);
  if (container?.state.running) {
    const canTell =
      metadata.deletionTimestamp !== undefined && origin.capabilities.includes('TASK_KILLING_STATE');
    return { state: canTell ? 'TASK_KILLING' : 'TASK_RUNNING', source: 'SOURCE_EXECUTOR' };
  }
  return status.startTime === undefined
    ? { state: 'TASK_STAGING', source: 'SOURCE_MASTER' }
    : { state: 'TASK_STARTING', source: 'SOURCE_EXECUTOR' };
}

export function containerOf({ status }: Task, { container }: Member): ContainerStatus | undefined {
  return status.containerStatuses?.find(({ name }) => name === container);
}

/**
 * Returns the Mesos state to report for a lost task. A framework with the PARTITION_AWARE capability gets the
 * state given in `state`, such as TASK_UNREACHABLE. Any other framework gets the generic TASK_LOST.
 */
export function lost(
  state: 'TASK_GONE' | 'TASK_GONE_BY_OPERATOR' | 'TASK_UNREACHABLE',
  why: Omit<TaskStateInfo, 'state'>,
  { capabilities }: Origin,
): TaskStateInfo {
  return { state: capabilities.includes('PARTITION_AWARE') ? state : 'TASK_LOST', ...why };
}

function unreachable(message: string | undefined, origin: Origin): TaskStateInfo {
  const why = { source: 'SOURCE_MASTER', reason: 'REASON_AGENT_REMOVED', ...messageField(message) } as const;
  return lost('TASK_UNREACHABLE', why, origin);
}

/**
 * Returns the Mesos state of a container that was stopped, either by its node or because its task was
 * deleted. Returns undefined if the container exited on its own.
 */
function endOf(task: Task, end: Terminated, origin: Origin): TaskStateInfo | undefined {
  const isPart = origin.tasks.length > 1;
  if (end.exitCode === 0 && (isPart || task.status.phase !== 'Failed')) return undefined;
  if (isKill(task, end))
    return { state: 'TASK_KILLED', source: 'SOURCE_EXECUTOR', message: terminationMessage(end) };
  return goneWithNode.has(end.reason ?? '') ? gone(end.message, origin) : byTask(task, origin);
}

/**
 * Returns the Mesos state that corresponds to the `status.reason` of a failed Task, or undefined if there is
 * none.
 */
function byTask({ status }: Task, origin: Origin): TaskStateInfo | undefined {
  const { phase, reason = '', message } = status;
  if (phase !== 'Failed') return undefined;
  if (goneWithNode.has(reason)) return gone(message, origin);
  if (reason === 'DeadlineExceeded')
    return failed('REASON_MAX_COMPLETION_TIME_REACHED', message, 'SOURCE_EXECUTOR');
  if (reason !== 'Evicted') return undefined;
  if (!isConditionTrue(status.conditions, disruptionCondition))
    return failed('REASON_CONTAINER_LIMITATION_DISK', message);
  const why = {
    source: 'SOURCE_AGENT',
    reason: 'REASON_CONTAINER_PREEMPTED',
    ...messageField(message),
  } as const;
  return lost('TASK_GONE', why, origin);
}

function gone(message: string | undefined, origin: Origin): TaskStateInfo {
  return lost(
    'TASK_GONE',
    { source: 'SOURCE_MASTER', reason: 'REASON_AGENT_REMOVED', ...messageField(message) },
    origin,
  );
}

/**
 * Returns whether the container was killed because its task was deleted. That is the case if a signal stopped
 * the container after the deletion began. The time is checked because a container in a task group may have
 * failed on its own before the deletion.
 */
function isKill({ metadata }: Task, { exitCode, finishedAt = '' }: Terminated): boolean {
  const { deletionTimestamp, deletionGracePeriodSeconds: grace = 0 } = metadata;
  if (deletionTimestamp === undefined || exitCode <= signalBase) return false;
  return Date.parse(finishedAt) >= Date.parse(deletionTimestamp) - grace * 1000;
}

function exitOf(end: Terminated, { failedProbe }: ContainerStatus): TaskStateInfo {
  const { exitCode, reason = '', message } = end;
  if (failedProbe)
    return {
      state: 'TASK_KILLED',
      source: 'SOURCE_EXECUTOR',
      reason: 'REASON_TASK_HEALTH_CHECK_STATUS_UPDATED',
      healthy: false,
      message: message ?? `the task's ${failedProbe} probe failed`,
    };
  if (exitCode === 0)
    return { state: 'TASK_FINISHED', source: 'SOURCE_EXECUTOR', message: terminationMessage(end) };
  if (reason === 'OOMKilled')
    return failed('REASON_CONTAINER_LIMITATION_MEMORY', 'the task exceeded its memory limit');
  if (reason === 'ContainerCannotRun') return launchFailed(message);
  if (reason === 'ContainerStatusUnknown') return failed('REASON_EXECUTOR_TERMINATED', message);
  return { state: 'TASK_FAILED', source: 'SOURCE_EXECUTOR', message: terminationMessage(end) };
}

/**
 * Returns the reason why the container cannot start, or undefined if there is no permanent problem. A failure
 * of the init container that downloads the task's files takes precedence over any other problem.
 */
export function launchProblem({ status }: Task, container: ContainerStatus | undefined): string | undefined {
  const initial = status.initContainerStatuses ?? [];
  const failedFirst = initial.find(({ state }) => (state.terminated?.exitCode ?? 0) !== 0)?.state.terminated;
  if (failedFirst) return failedFirst.message ?? terminationMessage(failedFirst);
  for (const { state } of container ? [...initial, container] : initial)
    if (launchProblems.has(state.waiting?.reason ?? ''))
      return state.waiting?.message ?? state.waiting?.reason ?? '';
  return undefined;
}

function launchFailed(message: string | undefined): TaskStateInfo {
  return failed('REASON_CONTAINER_LAUNCH_FAILED', message);
}

function failed(
  reason: string,
  message?: string,
  source: TaskStateInfo['source'] = 'SOURCE_AGENT',
): TaskStateInfo {
  return { state: 'TASK_FAILED', source, reason, ...messageField(message) };
}

function messageField(message: string | undefined): { message?: string } {
  return message ? { message } : {};
}

/** As in shells, a process killed by a signal has exit code 128 plus the signal number. */
const signalBase = 128;

function terminationMessage({ exitCode, message }: Terminated): string {
  const signal = Object.entries(constants.signals).find(
    ([, number]) => number + signalBase === exitCode,
  )?.[0];
  const how = signal ? `terminated by signal ${signal}` : `exited with code ${exitCode}`;
  return message ? `${how}: ${message}` : how;
}
