/** What the checks of a running task have found, as its readiness tells. Pure. */
import type { Task } from '../../api/kinds/resources.ts';
import { conditionOf } from '../../api/meta/conditions.ts';
import type { TaskStatus } from '../../client/mesos/messages.ts';
import type { Member } from './origin.ts';
import { containerOf } from './verdict.ts';

export interface Health {
  /** When it last changed, which is no part of what is told. */
  since: string | undefined;
  told: Pick<TaskStatus, 'healthy' | 'reason' | 'check_status'>;
}

/** Nothing is told of a task before it has passed for the first time, as in its grace period. */
export function healthOf(task: Task, member: Member): Health {
  const { isHealthChecked, check } = member;
  if (!isHealthChecked && !check) return { since: undefined, told: {} };
  const passes = passesOf(task, member);
  const since =
    passes === undefined ? undefined : conditionOf(task.status.conditions, 'Ready')?.lastTransitionTime;
  const checked = check
    ? { check_status: { type: check, ...resultOf(check, isHealthChecked ? undefined : passes) } }
    : {};
  if (passes === undefined) return { since, told: checked };
  if (!isHealthChecked) return { since, told: { ...checked, reason: 'REASON_TASK_CHECK_STATUS_UPDATED' } };
  const reason = 'REASON_TASK_HEALTH_CHECK_STATUS_UPDATED';
  return { since, told: { ...checked, healthy: passes, reason } };
}

/** Undefined until it has passed once: then the task became ready after its container had started. */
function passesOf(task: Task, member: Member): boolean | undefined {
  const container = containerOf(task, member);
  if (container?.ready) return true;
  const changed = conditionOf(task.status.conditions, 'Ready')?.lastTransitionTime ?? '';
  return changed > (container?.state.running?.startedAt ?? changed) ? false : undefined;
}

/** Only what is known for sure: a node says whether a probe passed, not with which code. */
function resultOf(check: NonNullable<Member['check']>, passes: boolean | undefined): object {
  if (check === 'TCP') return { tcp: passes === undefined ? {} : { succeeded: passes } };
  if (check === 'HTTP') return { http: {} };
  return { command: passes ? { exit_code: 0 } : {} };
}
