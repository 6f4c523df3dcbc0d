/** Formats the output of `gantry why` for a bound or pending task. */
import type { Task } from '../../api/kinds/resources.ts';
import { keyOf } from '../../api/meta/object-meta.ts';
import { formatTable } from '../../lib/terminal/table.ts';
import type { GpuExplanation } from '../../operations/why/gpu-why.ts';
import type {
  BoundTaskExplanation,
  PendingTaskExplanation,
  RankedNode,
} from '../../operations/why/task-why.ts';

const shownNodes = 5;

export function boundTaskText({ task, leaving, nodes }: BoundTaskExplanation): string {
  return `${leaving ? `task ${keyOf(task)} ${leaving}\n` : ''}${placementText(task, nodes)}`;
}

/**
 * Explains why a bound task was placed on its node. The node scores in the explanation are computed now, so
 * they may differ from the scores at the time when the task was scheduled.
 */
function placementText(task: Task, nodes: readonly RankedNode[]): string {
  const { nodeName } = task.spec;
  const position = nodes.findIndex(({ node }) => node === nodeName);
  if (task.spec.lent)
    return `task ${keyOf(task)} runs on ${nodeName} on reclaimed resources, which other tasks request but do not use; it will be evicted when those tasks need the resources\n`;
  const place =
    position < 0
      ? `it would not be placed on ${nodeName}`
      : `${nodeName} would rank ${position + 1} of ${nodes.length} feasible nodes`;
  const lines = [
    `task ${keyOf(task)} is bound to ${nodeName}; if the scheduler had to place it again now, ${place}`,
  ];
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
  return rows.length === 0 ? [] : [`Score breakdown for ${node}`, formatTable(rows).trimEnd()];
}

export function pendingTaskText(
  { task, answer, message, reservation, pools, gpus, expectedStart }: PendingTaskExplanation,
  cause: string,
): string {
  if (answer.fits || message !== undefined)
    return cause.includes(`${message}`) ? '' : `task ${keyOf(task)} is pending: ${message}\n`;
  const { explanation, counterfactuals } = answer;
  const lines = [`task ${keyOf(task)} is pending: ${explanation.reason}`];
  if (!cause.includes(explanation.message)) lines.push(`  ${explanation.message}`);
  if (reservation !== undefined) lines.push(`  ${reservation}`);
  if (pools !== undefined) lines.push(`  ${pools}`);
  if (expectedStart) lines.push(`  it starts ${expectedStart}`);
  if (explanation.rejected.length > 0) {
    const rows = explanation.rejected.map(({ count, filter, reason }) => [`${count}`, filter, reason]);
    lines.push('', formatTable([['NODES', 'FILTER', 'REASON'], ...rows]).trimEnd());
  }
  if (gpus) lines.push('', ...gpuLines(gpus));
  if (counterfactuals.length === 0)
    lines.push(
      '',
      'The scheduler simulated possible changes, but none of them, alone or in pairs, would allow the task to be scheduled.',
    );
  else {
    const rows = counterfactuals.map(({ text, node }) => [`  ${text}`, `on ${node}`]);
    lines.push(
      '',
      'Changes that would allow the task to be placed (simulated with the scheduler on a copy of the cluster)',
    );
    lines.push(formatTable(rows).trimEnd());
  }
  return `${lines.join('\n')}\n`;
}

function gpuLines({ models, notes }: GpuExplanation): string[] {
  const rows = models.map(
    ({ product = '<unknown>', memoryMiB, resource, nodes, healthy, total, isSelected }) => [
      product,
      memoryMiB === undefined ? '<unknown>' : `${memoryMiB} MiB`,
      resource,
      `${nodes}`,
      `${healthy} of ${total}`,
      isSelected ? 'yes' : 'no',
    ],
  );
  const head = ['GPU MODEL', 'MEMORY', 'RESOURCE', 'NODES', 'HEALTHY', 'SELECTED'];
  return [
    ...(rows.length > 0 ? [formatTable([head, ...rows]).trimEnd()] : []),
    ...notes.map((note) => `  ${note}`),
  ];
}
