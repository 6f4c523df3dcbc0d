/** Validates calls from a Mesos executor in the same way as a Mesos agent. Pure functions. */
import type { ExecutorCall, TaskStatus } from '../../client/mesos/messages.ts';

/** The framework and executor IDs that every call must carry. */
export interface Caller {
  frameworkId: string;
  executorId: string;
}

const uuidBytes = 16;
/**
 * The size limit for a status update from an executor. The limit is needed because the update is stored in
 * the Task object.
 */
const maxStatusLength = 512 * 1024;

/**
 * Validates a call from a Mesos executor. Returns the reason to reject the call, or undefined if the call is
 * valid.
 */
export function callProblem(call: Partial<ExecutorCall>, caller: Caller): string | undefined {
  if (!call.type) return "Expecting 'type' to be present";
  const problem =
    idProblem('executor_id', call.executor_id?.value, caller.executorId) ??
    idProblem('framework_id', call.framework_id?.value, caller.frameworkId);
  if (problem !== undefined) return problem;
  switch (call.type) {
    case 'UPDATE':
      return call.update?.status
        ? statusProblem(call.update.status, caller)
        : "Expecting 'update' to be present";
    case 'MESSAGE':
      return typeof call.message?.data === 'string' ? undefined : "Expecting 'message' to be present";
    case 'SUBSCRIBE':
    case 'HEARTBEAT':
      return undefined;
    default:
      return `Unknown call ${call.type}`;
  }
}

function idProblem(field: string, value: unknown, expected: string): string | undefined {
  if (typeof value !== 'string') return `Expecting '${field}' to be present`;
  return value === expected ? undefined : `Expecting '${field}' to be ${expected}, and not ${value}`;
}

function statusProblem(status: Partial<TaskStatus>, { executorId }: Caller): string | undefined {
  const { task_id: id, uuid, source, state, executor_id: named } = status;
  if (typeof id?.value !== 'string') return "Expecting 'task_id' to be present";
  if (typeof uuid !== 'string') return "Expecting 'uuid' to be present";
  if (Buffer.from(uuid, 'base64').length !== uuidBytes) return "Expecting 'uuid' to have 16 bytes, in base64";
  if (named !== undefined && named.value !== executorId)
    return 'The executor_id in the status does not match the calling executor';
  if (source !== 'SOURCE_EXECUTOR')
    return `The source of a status must be SOURCE_EXECUTOR, and not ${source}`;
  if (typeof state !== 'string' || !state.startsWith('TASK_')) return "Expecting 'state' to be present";
  if (JSON.stringify(status).length > maxStatusLength)
    return `The task status in the UPDATE call exceeds the maximum size of ${maxStatusLength} characters`;
  return state === 'TASK_STAGING'
    ? 'An executor must not send TASK_STAGING; only the agent reports that state'
    : undefined;
}
