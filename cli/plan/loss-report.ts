/** The output of `gantry plan drain` and `gantry plan lose`. */
import type { LossPlan } from '../../operations/plan/loss-plan.ts';
import { plannedMoveText } from '../../operations/plan/volume-moves.ts';
import { plannedAsData, planTable, problemCounts } from './planned-tasks.ts';

export function lossPlanText({ nodes, tasks, unowned, held, gaps, volumeMoves }: LossPlan): string {
  const placed = tasks.filter(({ node }) => node !== undefined).length;
  const removed = nodes.length === 1 ? `node ${nodes[0]}` : `${nodes.length} nodes`;
  const summary = [
    `without ${removed}, ${placed} of ${tasks.length} affected tasks would be placed on another node`,
    ...problemCounts(tasks),
  ];
  const notes = [
    ...volumeMoves.map(plannedMoveText),
    ...held,
    ...gaps,
    ...unowned.map((key) => `task ${key} does not belong to a job and would not be recreated`),
  ];
  return `${planTable(tasks)}${summary.join(', ')}\n${notes.map((note) => `${note}\n`).join('')}`;
}

export function lossPlanData(plan: LossPlan): object {
  return { ...plan, tasks: plannedAsData(plan.tasks) };
}
