/** Builds the environment variables that a Mesos agent passes to an executor. Pure functions. */
import type { ExecutorInfo, FrameworkInfo } from '../../client/mesos/messages.ts';
import type { TaskRecord } from '../task/task-record.ts';
import type { Caller } from './call-checks.ts';
import { parsed } from './delegated-task.ts';

/**
 * How long a Mesos executor may keep running and trying to reconnect after it loses its connection to the
 * agent.
 */
const recoveryTimeout = '15mins';
const longestBackoff = '2secs';

export function callerOf({ task }: Pick<TaskRecord, 'task'>): Caller {
  const { framework, info } = task.spec.executorOf ?? {};
  return {
    frameworkId: parsed<FrameworkInfo>(framework).id?.value ?? '',
    executorId: parsed<ExecutorInfo>(info).executor_id?.value ?? '',
  };
}

/**
 * Returns the MESOS_* variables, or none if the task is not an executor. `directory` is the container's
 * working directory.
 */
export function executorVariables(
  record: Pick<TaskRecord, 'task' | 'executor'>,
  { node, directory }: { node: string; directory: string },
): Record<string, string> {
  if (!record.executor) return {};
  const { address, port, token } = record.executor;
  const { frameworkId, executorId } = callerOf(record);
  return {
    MESOS_FRAMEWORK_ID: frameworkId,
    MESOS_EXECUTOR_ID: executorId,
    MESOS_DIRECTORY: directory,
    MESOS_SANDBOX: directory,
    MESOS_AGENT_ENDPOINT: `${address}:${port}`,
    MESOS_AGENT_ID: node,
    MESOS_SLAVE_ID: node,
    MESOS_SLAVE_PID: `slave(1)@${address}:${port}`,
    // Executors always survive an agent restart, even if their framework did not enable checkpointing.
    MESOS_CHECKPOINT: '1',
    MESOS_RECOVERY_TIMEOUT: recoveryTimeout,
    MESOS_SUBSCRIPTION_BACKOFF_MAX: longestBackoff,
    MESOS_EXECUTOR_SHUTDOWN_GRACE_PERIOD: `${record.task.spec.terminationGracePeriodSeconds}secs`,
    MESOS_HTTP_COMMAND_EXECUTOR: '0',
    MESOS_EXECUTOR_AUTHENTICATION_TOKEN: token,
  };
}
