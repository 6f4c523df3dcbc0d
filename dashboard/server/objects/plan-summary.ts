/** Condenses the scheduler's plan for an edit into what the review shows. Pure. */
import { someNames } from '../../../lib/name-list.ts';
import type { ManifestPlan, PlannedTask } from '../../../operations/plan/manifest-plan.ts';
import type { PlanSummary } from '../../protocol/http.ts';

export function planSummary(plan: ManifestPlan): PlanSummary {
  const planned = plan.placementPlanned ? plan.tasks : [];
  const groups = Map.groupBy(planned, (task) => `${task.node} ${noteOf(task)}`);
  return {
    created: plan.tasks.length,
    kept: plan.kept,
    terminated: plan.ended,
    queued: plan.placementPlanned ? plan.queued : 0,
    pending: planned.filter(({ node }) => node === undefined).length,
    placements: [...groups.values()]
      .map((tasks) => ({ tasks: tasks.length, node: tasks[0]!.node, note: noteOf(tasks[0]!) }))
      .sort((left, right) => Number(left.note === '') - Number(right.note === '')),
  };
}

function noteOf(planned: PlannedTask): string {
  if (planned.node === undefined) return planned.explanation.message;
  return planned.displaces.length > 0 ? `preempts ${someNames(planned.displaces)}` : '';
}
