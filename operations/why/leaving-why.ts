/** `gantry why` of a task that is to leave its node: why, and what it waits for. Pure. */
import { isLeaving, isMarked, standInOf } from '../../api/kinds/disruptions/stand-in.ts';
import type { Task } from '../../api/kinds/resources.ts';
import { leavingCondition, whyNotRunning } from '../../api/kinds/tasks/task-phase.ts';
import { conditionOf } from '../../api/meta/conditions.ts';
import { controllerOf } from '../../api/meta/object-meta.ts';
import type { LiveCell } from '../live-cell.ts';

/** Begins with a verb; undefined when it was never to leave. */
export function whyLeaving(task: Task, { jobs, tasks }: LiveCell, nowMs: number): string | undefined {
  if (!isMarked(task)) return undefined;
  const { message } = conditionOf(task.status.conditions, leavingCondition) ?? {};
  const because = message ? `, because ${message}` : '';
  const job = jobs.find(({ metadata }) => metadata.uid === controllerOf(task)?.uid);
  if (task.metadata.deletionTimestamp === undefined && !(job && isLeaving(job, task, nowMs)))
    return `stays on ${task.spec.nodeName}: it was to leave${because}, but no stand-in was ready in time`;
  return `is to leave ${task.spec.nodeName}${because}; ${standInText(standInOf(task, tasks))}`;
}

function standInText(standIn: Task | undefined): string {
  if (!standIn) return 'it has no stand-in yet';
  const { name } = standIn.metadata;
  const { nodeName } = standIn.spec;
  const why = whyNotRunning(standIn.status);
  if (nodeName === undefined) return `its stand-in ${name} has no node yet${why ? `: ${why}` : ''}`;
  const state = standIn.status.phase === 'Running' ? 'runs' : `is ${standIn.status.phase}`;
  return `its stand-in ${name} ${state} on ${nodeName}${why ? `: ${why}` : ''}`;
}
