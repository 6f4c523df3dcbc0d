/**
 * Converts between the SDK's task types and Mesos messages. A TaskLaunch becomes a Mesos TaskInfo, and a
 * Mesos TaskStatus becomes a TaskUpdate. Both SDK types have a `mesos` field that gives access to the raw
 * Mesos message.
 */
import type { TaskInfo, TaskState, TaskStatus } from '../mesos/messages.ts';
import { type Quantities, resourcesOf } from './offer.ts';

/** A task to launch on an offer. */
export interface TaskLaunch {
  /** The task ID, which must be unique among the framework's active tasks. */
  id: string;
  /** A shell command line, or an array of a program and its arguments. */
  command?: string | readonly string[];
  /** The container image. If unset, the task uses the programs installed on its node. */
  image?: string;
  env?: Readonly<Record<string, string>>;
  requests: Quantities;
  /** The ports to allocate, chosen from the offer's port ranges. */
  ports?: readonly number[];
  labels?: Readonly<Record<string, string>>;
  /**
   * Additional Mesos TaskInfo fields. They override the TaskInfo fields that are generated from the other
   * launch options.
   */
  mesos?: Partial<TaskInfo>;
}

export type TaskPhase = 'Pending' | 'Running' | 'Succeeded' | 'Failed' | 'Unknown';

/** A status update for a task. */
export interface TaskUpdate {
  id: string;
  /** The task's phase. `Unknown` means that its node is unreachable or the master does not know the task. */
  phase: TaskPhase;
  /** Whether the task is in a terminal state, after which its ID may be reused. */
  hasEnded: boolean;
  message?: string;
  mesos: TaskStatus;
}

export function taskInfoOf(launch: TaskLaunch, node: string): TaskInfo {
  const { id, command, image, env = {}, requests, ports = [], labels = {}, mesos } = launch;
  const variables = Object.entries(env).map(([name, value]) => ({ name, value }));
  const environment = variables.length > 0 ? { environment: { variables } } : {};
  const pairs = Object.entries(labels).map(([key, value]) => ({ key, value }));
  return {
    name: id,
    task_id: { value: id },
    agent_id: { value: node },
    resources: resourcesOf(requests, ports),
    command: { ...commandOf(command), ...environment },
    ...(image === undefined
      ? {}
      : { container: { type: 'MESOS', mesos: { image: { type: 'DOCKER', docker: { name: image } } } } }),
    ...(pairs.length > 0 ? { labels: { labels: pairs } } : {}),
    ...mesos,
  };
}

/**
 * Converts a command to Mesos CommandInfo. As with exec(3), the arguments include the program itself as
 * argv[0].
 */
function commandOf(command: TaskLaunch['command']): TaskInfo['command'] {
  if (command === undefined) return { shell: false };
  if (typeof command === 'string') return { value: command };
  return { shell: false, value: command[0] ?? '', arguments: [...command] };
}

const phases: Readonly<Record<TaskState, readonly [TaskPhase, hasEnded: boolean]>> = {
  TASK_STAGING: ['Pending', false],
  TASK_STARTING: ['Pending', false],
  TASK_RUNNING: ['Running', false],
  TASK_KILLING: ['Running', false],
  TASK_FINISHED: ['Succeeded', true],
  TASK_FAILED: ['Failed', true],
  TASK_KILLED: ['Failed', true],
  TASK_ERROR: ['Failed', true],
  TASK_LOST: ['Failed', true],
  TASK_DROPPED: ['Failed', true],
  TASK_GONE: ['Failed', true],
  TASK_GONE_BY_OPERATOR: ['Failed', true],
  TASK_UNREACHABLE: ['Unknown', false],
  TASK_UNKNOWN: ['Unknown', false],
};

export function taskUpdateOf(mesos: TaskStatus): TaskUpdate {
  const [phase, hasEnded] = phases[mesos.state] ?? ['Unknown', false];
  const { message } = mesos;
  return { id: mesos.task_id.value, phase, hasEnded, ...(message ? { message } : {}), mesos };
}
