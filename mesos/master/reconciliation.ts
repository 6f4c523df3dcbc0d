/**
 * Task reconciliation: reports the current status of tasks when a scheduler requests it. These updates need
 * no acknowledgement.
 */
import type { Task } from '../../api/kinds/resources.ts';
import type { TaskReference, TaskState, TaskStatus } from '../../client/mesos/messages.ts';
import type { Clock } from '../../lib/clock.ts';
import type { ClusterCache } from './cluster-cache.ts';
import type { Session } from './session.ts';
import { hasEnded, masterStatus, reportsOf } from './task-reports.ts';

export interface ReconciliationOptions {
  cluster: ClusterCache;
  clock: Clock;
  /** Returns whether the task's launch is still in progress. */
  isLaunching: (framework: string, taskId: string) => boolean;
  /**
   * Returns the terminal status of a deleted task, if the task's framework has not acknowledged that status
   * yet.
   */
  endOf: (framework: string, taskId: string) => TaskStatus | undefined;
}

/** Sends the status of the listed tasks, or of all non-terminal tasks if `tasks` is empty. */
export function reconcile(
  session: Session,
  tasks: readonly TaskReference[],
  options: ReconciliationOptions,
): void {
  const statuses =
    tasks.length > 0
      ? tasks.flatMap((task) => statusOf(session, task, options))
      : options.cluster
          .tasksOf(session.framework)
          .flatMap((task) => reportsOf(task))
          .filter((status) => !hasEnded(status));
  for (const status of statuses) session.send({ type: 'UPDATE', update: { status: asAnswer(status) } });
}

/**
 * Returns the status of a task for a reconciliation request. Returns no status while the task is being
 * launched. That is safe, because Mesos schedulers repeat their reconciliation requests.
 */
function statusOf(session: Session, wanted: TaskReference, options: ReconciliationOptions): TaskStatus[] {
  const { cluster, clock, isLaunching, endOf } = options;
  const { task_id } = wanted;
  const task: Task | undefined = cluster.task(session.id, task_id.value);
  if (task) return reportsOf(task).filter((status) => status.task_id.value === task_id.value);
  if (isLaunching(session.id, task_id.value)) return [];
  const end = endOf(session.id, task_id.value);
  if (end) return [end];
  return [
    masterStatus(wanted, {
      state: unknownState(session, wanted, cluster),
      reason: 'REASON_RECONCILIATION',
      message: 'Reconciliation: Task is unknown',
      nowMs: clock.now(),
    }),
  ];
}

function unknownState(session: Session, { agent_id }: TaskReference, cluster: ClusterCache): TaskState {
  if (!session.can('PARTITION_AWARE')) return 'TASK_LOST';
  return agent_id && cluster.nodes.cache.get(agent_id.value) ? 'TASK_GONE' : 'TASK_UNKNOWN';
}

function asAnswer({ uuid: _uuid, ...status }: TaskStatus): TaskStatus {
  return { ...status, source: 'SOURCE_MASTER', reason: 'REASON_RECONCILIATION' };
}
