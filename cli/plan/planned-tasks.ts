/**
 * Formats the tasks in the result of `gantry plan`, either as JSON data or as a table. In the table, tasks
 * share one row if they have the same job, node and reason.
 */

import { keyOf } from '../../api/meta/object-meta.ts';
import { sumBy } from '../../lib/sum.ts';
import { formatTable } from '../../lib/terminal/table.ts';
import type { PlannedTask } from '../../operations/plan/manifest-plan.ts';

/**
 * Formats the planned tasks as a table, followed by a blank line. Returns an empty string if no tasks are
 * planned.
 */
export function planTable(planned: readonly PlannedTask[]): string {
  const groups = new Map<string, { count: number; cells: [job: string, node: string, why: string] }>();
  for (const one of planned) {
    const cells: [string, string, string] = [ownerOf(one.task), one.node ?? '<none>', whyText(one)];
    const key = [one.task.metadata.namespace, ...cells].join('\n');
    const group = groups.get(key);
    if (group) group.count++;
    else groups.set(key, { count: 1, cells });
  }
  const rows = [...groups.values()].map(({ count, cells: [job, node, why] }) => [job, `${count}`, node, why]);
  return rows.length > 0 ? `${formatTable([['JOB', 'TASKS', 'NODE', 'WHY'], ...rows])}\n` : '';
}

function ownerOf({ metadata, spec: { job, reservation } }: PlannedTask['task']): string {
  if (reservation !== undefined) return `reservation/${reservation}`;
  return job === undefined ? `task/${metadata.name}` : `job/${job}`;
}

function whyText(one: PlannedTask): string {
  if (one.node === undefined) return one.explanation.message;
  return one.displaces.length > 0 ? `preempts ${one.displaces.join(', ')}` : '';
}

export function plannedAsData(planned: readonly PlannedTask[]): object[] {
  return planned.map((one) => ({
    task: keyOf(one.task),
    node: one.node ?? null,
    ...(one.node === undefined ? { explanation: one.explanation } : {}),
    ...(one.node !== undefined && one.displaces.length > 0 ? { displaces: one.displaces } : {}),
  }));
}

/**
 * Returns the problems to mention in a plan's summary, such as "2 would stay pending" or "1 would be
 * preempted".
 */
export function problemCounts(planned: readonly PlannedTask[]): string[] {
  const pending = planned.filter(({ node }) => node === undefined).length;
  const displaced = sumBy(planned, (one) => (one.node === undefined ? 0 : one.displaces.length));
  return [
    ...(pending > 0 ? [`${pending} would stay pending`] : []),
    ...(displaced > 0 ? [`${displaced} would be preempted`] : []),
  ];
}
