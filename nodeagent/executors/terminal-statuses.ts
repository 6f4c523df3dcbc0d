/**
 * Chooses the Mesos state and reason to report for a task whose executor has exited or never started. The
 * values follow the Mesos documentation. Pure functions.
 */
import type { TaskStatus } from '../../client/mesos/messages.ts';
import type { TaskRecord } from '../task/task-record.ts';
import type { DelegatedTask } from './delegated-task.ts';

type TerminalStatus = Pick<TaskStatus, 'state' | 'reason' | 'message'>;

export const executorMissing: TerminalStatus = {
  state: 'TASK_LOST',
  reason: 'REASON_EXECUTOR_TERMINATED',
  message: 'the task is lost: its Mesos executor is not running on this node',
};

export const executorShuttingDown: TerminalStatus = {
  state: 'TASK_LOST',
  reason: 'REASON_EXECUTOR_TERMINATED',
  message: 'the task is lost: its Mesos executor is shutting down',
};

export const killedBeforeLaunch: TerminalStatus = {
  state: 'TASK_KILLED',
  reason: 'REASON_TASK_KILLED_DURING_LAUNCH',
  message: 'the task was killed before it was sent to its executor',
};

export const launchUnconfirmed: TerminalStatus = {
  state: 'TASK_LOST',
  reason: 'REASON_AGENT_RESTARTED',
  message:
    'the task is lost: its Mesos executor resubscribed without reporting whether it had received the task',
};

/**
 * Returns the final status of a Mesos task whose executor has terminated, meaning that all of the executor's
 * containers have exited.
 */
export function afterExecutor(executor: TaskRecord, { said }: Pick<DelegatedTask, 'said'>): TerminalStatus {
  const { eviction, stop, containers } = executor;
  if (eviction?.reason === 'ExecutorSilent') {
    const reason = `REASON_EXECUTOR_${said.length > 0 ? 'RE' : ''}REGISTRATION_TIMEOUT`;
    return { state: 'TASK_FAILED', reason, message: eviction.message };
  }
  if (eviction?.reason === 'NodeShutdown') return lostWithNode(eviction.message);
  if (eviction?.isOwnFault)
    return { state: 'TASK_FAILED', reason: 'REASON_CONTAINER_LIMITATION_DISK', message: eviction.message };
  if (eviction)
    return { state: 'TASK_LOST', reason: 'REASON_CONTAINER_PREEMPTED', message: eviction.message };
  const reason = 'REASON_EXECUTOR_TERMINATED';
  const ends = containers.flatMap(({ life }) => (life.state === 'ended' ? [life.termination] : []));
  const end = ends.find(({ exitCode }) => exitCode !== 0) ?? ends[0];
  if (end?.isInterruption) return lostWithNode(end.message);
  if (end?.reason === 'ContainerCannotRun' || end?.reason === 'ContainerNotStarted')
    return {
      state: 'TASK_FAILED',
      reason: 'REASON_CONTAINER_LAUNCH_FAILED',
      message: end.message ?? "the task's executor never started",
    };
  // If the agent shut the executor down, its tasks are reported as lost. If the executor exited by itself,
  // they are reported as failed. `stop` is set in both cases, because the agent also runs its stop procedure
  // after an exit. So check whether the stop began before the exit.
  if (stop && ends.some(({ finishedAtMs }) => finishedAtMs >= stop.sinceMs))
    return {
      state: 'TASK_LOST',
      reason,
      message: "the task is lost: the node agent shut down the task's Mesos executor",
    };
  const message = end?.message ?? `the task's executor exited with code ${end?.exitCode ?? 'unknown'}`;
  if (end?.reason === 'OOMKilled')
    return { state: 'TASK_FAILED', reason: 'REASON_CONTAINER_LIMITATION_MEMORY', message };
  return { state: 'TASK_FAILED', reason, message };
}

function lostWithNode(message = "the task's node was shut down"): TerminalStatus {
  return { state: 'TASK_LOST', reason: 'REASON_AGENT_REMOVED', message };
}
