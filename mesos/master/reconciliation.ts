/** What a scheduler hears when it asks how its tasks are. None of it has to be acknowledged. */
import type { Task } from '../../api/kinds/resources.ts';
import type { TaskReference, TaskState, TaskStatus } from '../../client/mesos/messages.ts';
import type { Clock } from '../../lib/clock.ts';
import type { Cell } from './cell.ts';
import type { Session } from './session.ts';
import { hasEnded, masterStatus, reportsOf } from './task-reports.ts';

export interface ReconciliationOptions {
  cell: Cell;
  clock: Clock;
  /** Whether the task is on its way to being made. */
  isLaunching: (framework: string, taskId: string) => boolean;
  /** Of a task that is gone: how it has ended, until that is acknowledged. */
  endOf: (framework: string, taskId: string) => TaskStatus | undefined;
}

/** Without `tasks`: of all that have not ended. */
export function reconcile(
  session: Session,
  tasks: readonly TaskReference[],
  options: ReconciliationOptions,
): void {
  const statuses =
    tasks.length > 0
      ? tasks.flatMap((task) => statusOf(session, task, options))
      : options.cell
          .tasksOf(session.framework)
          .flatMap((task) => reportsOf(task))
          .filter((status) => !hasEnded(status));
  for (const status of statuses) session.send({ type: 'UPDATE', update: { status: asAnswer(status) } });
}

/** Nothing while it cannot be said: schedulers ask again. */
function statusOf(session: Session, wanted: TaskReference, options: ReconciliationOptions): TaskStatus[] {
  const { cell, clock, isLaunching, endOf } = options;
  const { task_id } = wanted;
  const task: Task | undefined = cell.task(session.id, task_id.value);
  if (task) return reportsOf(task).filter((status) => status.task_id.value === task_id.value);
  if (isLaunching(session.id, task_id.value)) return [];
  const end = endOf(session.id, task_id.value);
  if (end) return [end];
  return [
    masterStatus(wanted, {
      state: unknownState(session, wanted, cell),
      reason: 'REASON_RECONCILIATION',
      message: 'Reconciliation: Task is unknown',
      nowMs: clock.now(),
    }),
  ];
}

function unknownState(session: Session, { agent_id }: TaskReference, cell: Cell): TaskState {
  if (!session.can('PARTITION_AWARE')) return 'TASK_LOST';
  return agent_id && cell.nodes.cache.get(agent_id.value) ? 'TASK_GONE' : 'TASK_UNKNOWN';
}

function asAnswer({ uuid: _uuid, ...status }: TaskStatus): TaskStatus {
  return { ...status, source: 'SOURCE_MASTER', reason: 'REASON_RECONCILIATION' };
}
