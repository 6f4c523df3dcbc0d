/**
 * Explains, for `gantry why`, why a task is being moved off its node and what the move is waiting for. Pure
 * functions.
 */
import {
  findReplacement,
  isLeaving,
  isMarkedLeaving,
} from '../../api/kinds/disruptions/surge-replacement.ts';
import type { Task } from '../../api/kinds/resources.ts';
import { leavingCondition, whyNotRunning } from '../../api/kinds/tasks/task-phase.ts';
import { conditionOf } from '../../api/meta/conditions.ts';
import { controllerOf } from '../../api/meta/object-meta.ts';
import type { ClusterSnapshot } from '../cluster-snapshot.ts';

/**
 * Explains why the task is being moved off its node, or why the move was abandoned. The result is a phrase
 * that the caller appends to the task's name. Returns undefined if the task was never marked for a move.
 */
export function whyLeaving(task: Task, { jobs, tasks }: ClusterSnapshot, nowMs: number): string | undefined {
  if (!isMarkedLeaving(task)) return undefined;
  const { message } = conditionOf(task.status.conditions, leavingCondition) ?? {};
  const because = message ? `, because ${message}` : '';
  const job = jobs.find(({ metadata }) => metadata.uid === controllerOf(task)?.uid);
  if (task.metadata.deletionTimestamp === undefined && !(job && isLeaving(job, task, nowMs)))
    return `stays on ${task.spec.nodeName}: it was being moved${because}, but the move was abandoned when no replacement became ready within the job's progress deadline`;
  return `is being moved off ${task.spec.nodeName}${because}; ${replacementText(findReplacement(task, tasks))}`;
}

function replacementText(standIn: Task | undefined): string {
  if (!standIn) return 'it has no replacement yet';
  const { name } = standIn.metadata;
  const { nodeName } = standIn.spec;
  const why = whyNotRunning(standIn.status);
  if (nodeName === undefined) return `its replacement ${name} is not scheduled yet${why ? `: ${why}` : ''}`;
  const state = standIn.status.phase === 'Running' ? 'runs' : `is ${standIn.status.phase}`;
  return `its replacement ${name} ${state} on ${nodeName}${why ? `: ${why}` : ''}`;
}
