/** The text of `gantry why` for a bound or a pending task. */
import type { Task } from '../../api/kinds/resources.ts';
import { whyNotRunning } from '../../api/kinds/tasks/task-phase.ts';
import { keyOf } from '../../api/meta/object-meta.ts';
import { formatTable } from '../../lib/terminal/table.ts';
import type {
  BoundTaskExplanation,
  PendingTaskExplanation,
  RankedNode,
} from '../../operations/why/task-why.ts';

const shownNodes = 5;

export function boundTaskText({ task, leaving, nodes }: BoundTaskExplanation): string {
  return `${leaving ? `task ${keyOf(task)} ${leaving}\n` : ''}${placementText(task, nodes)}`;
}

/** Scores as they are now: others have come and gone since the task was placed. */
function placementText(task: Task, nodes: readonly RankedNode[]): string {
  const { nodeName } = task.spec;
  const position = nodes.findIndex(({ node }) => node === nodeName);
  if (task.spec.lent)
    return `task ${keyOf(task)} runs on ${nodeName}, on room that others reserve there and do not use; it ends when they want it back\n`;
  const place =
    position < 0
      ? `it would not be placed on ${nodeName} again`
      : `of ${nodes.length} nodes that would take it, ${nodeName} is number ${position + 1}`;
  const lines = [`task ${keyOf(task)} is bound to ${nodeName}; decided again now, ${place}`];
  const delay = whyNotRunning(task.status);
  if (delay !== undefined) lines.unshift(`task ${keyOf(task)} is ${task.status.phase}: ${delay}`);
  const shown = nodes.filter((_node, at) => at < shownNodes || at === position);
  if (shown.length > 0) {
    const plugins = shown[0]!.scores.map(scoreHead);
    const rows = shown.map(({ node, score, scores }) => [
      node,
      `${score}`,
      ...scores.map((part) => `${part.score}`),
    ]);
    lines.push('', formatTable([['NODE', 'SCORE', ...plugins], ...rows]).trimEnd());
    lines.push('', ...whyTable(nodes[Math.max(0, position)]!));
  }
  return `${lines.join('\n')}\n`;
}

function scoreHead({ plugin, weight }: RankedNode['scores'][number]): string {
  if (weight === 0) return `${plugin} (ties)`;
  return weight === 1 ? plugin : `${plugin}×${weight}`;
}

function whyTable({ node, scores }: RankedNode): string[] {
  const rows = scores.map(({ plugin, score, why: reason }) => [`  ${plugin}`, `${score}`, reason]);
  return rows.length === 0 ? [] : [`What the scores of ${node} come from`, formatTable(rows).trimEnd()];
}

export function pendingTaskText({
  task,
  answer,
  message,
  reservation,
  pools,
  expectedStart,
}: PendingTaskExplanation): string {
  if (answer.fits || message !== undefined) return `task ${keyOf(task)} is pending: ${message}\n`;
  const { explanation, counterfactuals } = answer;
  const lines = [`task ${keyOf(task)} is pending: ${explanation.reason}`, `  ${explanation.message}`];
  if (reservation !== undefined) lines.push(`  ${reservation}`);
  if (pools !== undefined) lines.push(`  ${pools}`);
  if (expectedStart) lines.push(`  it starts ${expectedStart}`);
  if (explanation.rejected.length > 0) {
    const rows = explanation.rejected.map(({ count, filter, reason }) => [`${count}`, filter, reason]);
    lines.push('', formatTable([['NODES', 'FILTER', 'REASON'], ...rows]).trimEnd());
  }
  if (counterfactuals.length === 0)
    lines.push('', 'No single change, and no two that were tried, would place it.');
  else {
    const rows = counterfactuals.map(({ text, node }) => [`  ${text}`, `on ${node}`]);
    lines.push('', "It would be placed (each tried with the scheduler's own code on a copy of the cell)");
    lines.push(formatTable(rows).trimEnd());
  }
  return `${lines.join('\n')}\n`;
}
