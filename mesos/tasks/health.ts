/**
 * Converts a running task's readiness to the health check and check results that Mesos status updates
 * contain.
 */
import type { Task } from '../../api/kinds/resources.ts';
import { conditionOf } from '../../api/meta/conditions.ts';
import type { TaskStatus } from '../../client/mesos/messages.ts';
import type { Member } from './origin.ts';
import { containerOf } from './task-state.ts';

export interface Health {
  /** The time at which the task's readiness last changed. */
  since: string | undefined;
  statusFields: Pick<TaskStatus, 'healthy' | 'reason' | 'check_status'>;
}

/**
 * Returns the health fields for a Mesos status update. No result is reported until the task's health check
 * has passed once. Mesos behaves the same way during a health check's grace period.
 */
export function healthOf(task: Task, member: Member): Health {
  const { isHealthChecked, check } = member;
  if (!isHealthChecked && !check) return { since: undefined, statusFields: {} };
  const passes = passesOf(task, member);
  const since =
    passes === undefined ? undefined : conditionOf(task.status.conditions, 'Ready')?.lastTransitionTime;
  const checked = check
    ? { check_status: { type: check, ...resultOf(check, isHealthChecked ? undefined : passes) } }
    : {};
  if (passes === undefined) return { since, statusFields: checked };
  if (!isHealthChecked)
    return { since, statusFields: { ...checked, reason: 'REASON_TASK_CHECK_STATUS_UPDATED' } };
  const reason = 'REASON_TASK_HEALTH_CHECK_STATUS_UPDATED';
  return { since, statusFields: { ...checked, healthy: passes, reason } };
}

/**
 * Returns the state of the task's health check:
 * - true: the check is passing.
 * - false: the check passed earlier, but is failing.
 * - undefined: the check has never passed.
 *
 * To tell the last two apart, it looks at the task's Ready condition. If that condition changed after the
 * container started, the check must have passed at some point.
 */
function passesOf(task: Task, member: Member): boolean | undefined {
  const container = containerOf(task, member);
  if (container?.ready) return true;
  const changed = conditionOf(task.status.conditions, 'Ready')?.lastTransitionTime ?? '';
  return changed > (container?.state.running?.startedAt ?? changed) ? false : undefined;
}

/**
 * Builds the result of a Mesos check. The result is incomplete, because nodes report only whether a probe
 * passed, not its exit code or HTTP status.
 */
function resultOf(check: NonNullable<Member['check']>, passes: boolean | undefined): object {
  if (check === 'TCP') return { tcp: passes === undefined ? {} : { succeeded: passes } };
  if (check === 'HTTP') return { http: {} };
  return { command: passes ? { exit_code: 0 } : {} };
}
