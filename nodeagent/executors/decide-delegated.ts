/**
 * Decides the next step for each task that a Mesos executor runs, such as launching or killing the task. Has
 * no side effects: it takes the state of the tasks and their executors, and returns the steps.
 */
import { controllerOf } from '../../api/meta/object-meta.ts';
import type { TaskStatus } from '../../client/mesos/messages.ts';
import { isInPlace } from '../task/resize.ts';
import { allContainersTerminated, type TaskRecord } from '../task/task-record.ts';
import { type DelegatedTask, isEnded } from './delegated-task.ts';
import {
  afterExecutor,
  executorMissing,
  executorShuttingDown,
  killedBeforeLaunch,
} from './terminal-statuses.ts';

export type Step =
  /** Launches one task on a Mesos executor, or all tasks of a Mesos task group together. */
  | { do: 'launch'; executor: string; tasks: DelegatedTask[] }
  | { do: 'kill'; executor: string; delegated: DelegatedTask; within: number }
  | { do: 'end'; delegated: DelegatedTask; verdict: Pick<TaskStatus, 'state' | 'reason' | 'message'> }
  | { do: 'wait' };

export interface ExecutorsState {
  /** All tasks on the node that Mesos executors run. */
  delegated: readonly DelegatedTask[];
  /**
   * The agent's saved state for the tasks that it runs directly, rather than through a Mesos executor. The
   * executors themselves are among these tasks. This list is used to find an executor and to see whether it
   * is still running.
   */
  records: readonly TaskRecord[];
  /**
   * Returns whether the Mesos executor with this UID has an open connection for receiving events from the
   * agent. Mesos calls such an executor subscribed.
   */
  isListening: (uid: string) => boolean;
  nowMs: number;
}

/**
 * How long a task waits for its Mesos executor to appear on the node. The wait is needed because the agent
 * may learn of the task before it learns of the executor.
 */
export const executorArrivalTimeoutMs = 30_000;

export function decideDelegated(situation: ExecutorsState): Step[] {
  return situation.delegated.filter((each) => !isEnded(each)).map((each) => decideOne(each, situation));
}

function decideOne(delegated: DelegatedTask, situation: ExecutorsState): Step {
  const { records, isListening, nowMs } = situation;
  const executor = executorOf(delegated, records);
  if (!executor) {
    const isLost = delegated.handedTo !== undefined || nowMs - delegated.sinceMs >= executorArrivalTimeoutMs;
    if (isLost) return { do: 'end', delegated, verdict: executorMissing };
    return delegated.stopWithin === undefined
      ? { do: 'wait' }
      : { do: 'end', delegated, verdict: killedBeforeLaunch };
  }
  if (allContainersTerminated(executor))
    return { do: 'end', delegated, verdict: afterExecutor(executor, delegated) };
  if (delegated.handedTo === undefined && executor.stop)
    return { do: 'end', delegated, verdict: executorShuttingDown };
  if (delegated.handedTo === undefined) return decideLaunch(delegated, executor, situation);
  const { stopWithin: within, killedWithin = Number.POSITIVE_INFINITY } = delegated;
  if (within === undefined || within >= killedWithin || !isListening(executor.uid)) return { do: 'wait' };
  return { do: 'kill', executor: executor.uid, delegated, within };
}

function decideLaunch(delegated: DelegatedTask, executor: TaskRecord, situation: ExecutorsState): Step {
  const tasks = groupOf(delegated, situation.delegated);
  if (tasks.some(({ stopWithin, said }) => stopWithin !== undefined || said.length > 0))
    return { do: 'end', delegated, verdict: killedBeforeLaunch };
  const { size = 1 } = delegated.task.spec.executor?.group ?? {};
  // A Mesos task group must be launched once, with all of its members. This function runs for every member,
  // so only the member at index 0 triggers the launch, and only after all members have arrived.
  const isComplete = tasks.length >= size && tasks[0] === delegated;
  const canRun = situation.isListening(executor.uid) && isResized(executor);
  return isComplete && canRun ? { do: 'launch', executor: executor.uid, tasks } : { do: 'wait' };
}

function groupOf(delegated: DelegatedTask, all: readonly DelegatedTask[]): DelegatedTask[] {
  const { task: executor, group } = delegated.task.spec.executor ?? {};
  if (!group) return [delegated];
  return all.filter(({ task }) => {
    const other = task.spec.executor;
    return (
      task.metadata.namespace === delegated.task.metadata.namespace &&
      other?.task === executor &&
      other?.group?.name === group.name
    );
  });
}

/**
 * Finds the executor that runs this task, and returns the agent's on-disk record of that executor. Before the
 * task is launched, the executor is looked up by name. After the launch it is looked up by uid, because a
 * different executor may have reused the name.
 */
export function executorOf(
  { handedTo, task }: Pick<DelegatedTask, 'handedTo' | 'task'>,
  records: readonly TaskRecord[],
): TaskRecord | undefined {
  if (handedTo !== undefined) return records.find(({ uid }) => uid === handedTo);
  return records.find(
    ({ task: executor }) =>
      executor.spec.executorOf !== undefined &&
      executor.metadata.name === task.spec.executor?.task &&
      executor.metadata.namespace === task.metadata.namespace &&
      // Also require that the executor and the task have the same owner. An executor of another Mesos
      // framework can have the same name.
      controllerOf(executor)?.uid === controllerOf(task)?.uid,
  );
}

/**
 * Returns whether the attempt to resize the executor's container has finished, successfully or not. The
 * container is resized to fit the tasks that the executor runs.
 */
function isResized(executor: TaskRecord): boolean {
  return executor.containers.every(
    (container) =>
      isInPlace(executor, container) ||
      (container.life.state === 'running' && container.life.resizeProblem !== undefined),
  );
}
