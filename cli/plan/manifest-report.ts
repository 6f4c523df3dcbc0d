/** The output of `gantry plan -f`. */
import { keyOf } from '../../api/meta/object-meta.ts';
import type { ManifestPlan, PlacementPlan } from '../../operations/plan/manifest-plan.ts';
import { plannedAsData, planTable, problemCounts } from './planned-tasks.ts';

export function manifestPlanText(plan: ManifestPlan): string {
  if (plan.placementPlanned) return placementText(plan);
  const { tasks, kept, ended } = plan;
  return `the manifest is valid; ${tasks.length} tasks would be created, ${kept} left unchanged and ${ended} terminated\n`;
}

export function manifestPlanData(plan: ManifestPlan): object {
  const { kept, ended } = plan;
  if (plan.placementPlanned) return { tasks: plannedAsData(plan.tasks), kept, queued: plan.queued, ended };
  return { placementPlanned: false, tasks: plan.tasks.map((task) => ({ task: keyOf(task) })), kept, ended };
}

function placementText({ tasks: planned, kept, queued, ended }: PlacementPlan): string {
  const placed = planned.filter(({ node }) => node !== undefined).length;
  const summary = [
    planned.length === 0 ? 'no new tasks' : `${placed} of ${planned.length} new tasks would be placed`,
    ...problemCounts(planned),
    ...(queued > 0 ? [`${queued} more tasks would wait to be admitted by their queue`] : []),
    ...(kept > 0 ? [`${kept} unchanged`] : []),
    ...(ended > 0 ? [`${ended} would be terminated`] : []),
  ];
  return `${planTable(planned)}${summary.join(', ')}\n`;
}
