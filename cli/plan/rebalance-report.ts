/** The output of `gantry rebalance` and `gantry plan rebalance`. */
import { keyOf } from '../../api/meta/object-meta.ts';
import { counted } from '../../lib/plural.ts';
import { formatTable } from '../../lib/terminal/table.ts';
import type {
  MoveOutcome,
  RebalancePlan,
  RebalanceRequest,
  RebalanceResult,
  SkippedJob,
} from '../../operations/plan/rebalance.ts';

type Goals = Pick<RebalanceRequest, 'objectives' | 'atMost'>;

const namedAtMost = 10;

export function rebalancePlanText({ moves, held }: RebalancePlan, goals: Goals): string {
  const rows = moves.map(({ task, from, to, gain, standIn }) => [
    keyOf(task),
    from,
    to,
    standIn ? 'replacement first' : 'with downtime',
    gain,
  ]);
  const table = rows.length === 0 ? '' : `${formatTable([['TASK', 'FROM', 'TO', 'HOW', 'GAIN'], ...rows])}\n`;
  return `${table}${summary(moves.length, goals, held.length > 0)}\n${heldText(held)}`;
}

export function rebalancePlanData({ moves, held }: RebalancePlan): object {
  return { moves: moves.map(({ task, ...move }) => ({ task: keyOf(task), ...move })), held };
}

export function moveText(outcome: MoveOutcome): string {
  const { task, from, gain } = outcome.move;
  if (!outcome.moved) return `${keyOf(task)} stays on ${from}: ${outcome.problem}\n`;
  const seconds = Math.round(outcome.durationMs / 1000);
  return `${keyOf(task)} moved from ${from} to ${outcome.node} in ${seconds} s: ${gain}\n`;
}

export function rebalanceResultText({ moved, failed, held }: RebalanceResult, goals: Goals): string {
  return `${summary(moved, goals, held.length + failed > 0)}\n${heldText(held)}`;
}

/**
 * Returns the summary line of a rebalance that moves `count` tasks to other nodes. `someStay` is true if
 * other tasks should also have moved, but their moves were skipped or failed.
 */
function summary(count: number, { objectives, atMost }: Goals, someStay: boolean): string {
  const aims = objectives.join(', ');
  if (count === 0 && !someStay)
    return `nothing to move: moving tasks would not improve placement for the objectives ${aims} (see --for)`;
  const more = count >= atMost ? '; the --moves limit was reached, so more moves may be possible' : '';
  return `${counted(count, 'move')} (${aims})${more}`;
}

function heldText(held: readonly SkippedJob[]): string {
  const lines = held
    .slice(0, namedAtMost)
    .map(
      ({ job, why, gain }) =>
        `moving the tasks of job ${job} causes downtime, because ${why}; pass --allow-gaps to move them anyway. Benefit of moving them: ${gain}\n`,
    );
  return `${lines.join('')}${held.length > namedAtMost ? `${held.length - namedAtMost} more jobs cannot be moved without downtime; pass --allow-gaps to accept the downtime and move them\n` : ''}`;
}
