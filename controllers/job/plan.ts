/**
 * The types that describe the job controller's decisions. `decideJob` produces them and `act` executes them.
 */
import type { Job, Task } from '../../api/kinds/resources.ts';

/** Why a task is deleted. One CamelCase word, also used in events. */
export type DeleteReason =
  | 'Lost'
  | 'Fenced'
  | 'ScaledDown'
  | 'NodeUnfit'
  | 'Outdated'
  | 'Moved'
  | 'Superseded'
  | 'Duplicate'
  | 'Suspended'
  | 'JobFinished';

export interface CreateTask {
  type: 'create';
  index: number;
  attempt: number;
  /** The number of earlier attempts at this index that failed. It is stored on the new task. */
  failures: number;
  /** The node that the task must run on. Set only for PerNode jobs. */
  node?: string;
  /** A node that the task must avoid, because the task that it replaces is moving off that node. */
  avoidNode?: string;
  /** Whether to create the task from the last working template instead of the current one. */
  isBefore?: boolean;
}

export interface DeleteTask {
  type: 'delete';
  task: Task;
  reason: DeleteReason;
}

/** Deletes a finished job whose ttlSecondsAfterFinished has expired. */
export interface DeleteJob {
  type: 'deleteJob';
}

/** Rolls a job whose update is stuck back to the given template. */
export interface RevertTemplate {
  type: 'revert';
  template: Job['spec']['template'];
}

export type Action = CreateTask | DeleteTask | DeleteJob | RevertTemplate;

/** The final result of a batch job. */
export interface Outcome {
  type: 'Complete' | 'Failed';
  reason:
    | 'CompletionsReached'
    | 'SuccessPolicy'
    | 'BackoffLimitExceeded'
    | 'DeadlineExceeded'
    | 'PodFailurePolicy'
    | 'MaxFailedIndexesExceeded'
    | 'FailedIndexes';
  message: string;
}

/** The result of planning a service, PerNode or batch job. */
export interface Plan {
  actions: Action[];
  /** The wall-clock time at which to reconcile again, even if nothing changes. */
  wakeAtMs?: number;
  outcome?: Outcome;
}

export interface JobDecision {
  /** The actions in execution order, with deletions first. */
  actions: Action[];
  status: Job['status'];
  /** The delay before the next reconcile. If unset, the job is reconciled only when something changes. */
  requeueAfterMs?: number;
}

export function taskName(job: Job, index: number, attempt: number): string {
  const { identity } = job.spec;
  if (identity) return `${identity.name ?? job.metadata.name}-${index}`;
  return `${job.metadata.name}-${index}-${attempt}`;
}

/** Returns the earlier of two times, ignoring one that is undefined. */
export function earlier(left: number | undefined, right: number | undefined): number | undefined {
  if (left === undefined || right === undefined) return left ?? right;
  return Math.min(left, right);
}
