/** Derives the Mesos check results of a running task from its readiness. */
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
 * Returns true if the task's health check is passing, and false if it passed earlier but is now failing.
 * Returns undefined if the check has never passed. The check counts as having passed earlier if the Ready
 * condition changed after the container started.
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
