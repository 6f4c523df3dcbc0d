/**
 * Draws a workflow for a terminal, with one row for each step. As in `git log --graph`, a vertical line leads
 * from a step to the steps that depend on it. Pure functions.
 *
 *   ✓     split
 *   ├─●   train-a
 *   ● │   train-b
 *   ○─┘   pick
 */
import type { Workflow } from '../../api/kinds/resources.ts';
import { stepMessages } from '../../api/kinds/workflows/step-messages.ts';
import {
  awaitsApproval,
  notableSteps,
  phaseCounts,
  type StepSummary,
  stepSummaries,
} from '../../api/kinds/workflows/step-summaries.ts';
import { type Colour, coloured, printable } from '../../lib/terminal/output.ts';
import { displayWidth, fitted, formatTable } from '../../lib/terminal/table.ts';
import type { TerminalSize } from '../../lib/terminal/terminal.ts';
import type { FanOutProgress } from '../../operations/workflows/fan-out-progress.ts';
import { durationText, oneLine, progressText } from './step-text.ts';

const marks: Record<StepSummary['phase'], [mark: string, colour: Colour]> = {
  Waiting: ['○', 'grey'],
  Running: ['●', 'cyan'],
  Complete: ['✓', 'green'],
  Failed: ['✗', 'red'],
  Skipped: ['-', 'grey'],
};
const maxLanes = 10;

interface GraphOptions extends TerminalSize {
  colours: boolean;
  nowMs: number;
  /** The arguments that name the workflow in a suggested command. */
  target: string;
  progress?: FanOutProgress;
}

/** Returns lines that fit the terminal, and are safe to write to it. A large workflow is drawn without edges. */
export function graphLines(
  workflow: Workflow,
  { columns, rows, colours, nowMs, target, progress }: GraphOptions,
): string[] {
  const steps = stepSummaries(workflow);
  const shown = notableSteps(steps, Math.max(1, rows - 4));
  const [approval, ...otherApprovals] = steps.filter(awaitsApproval);
  const stepFlag = otherApprovals.length > 0 ? ` --step ${approval?.name}` : '';
  const edges = shown.length === steps.length ? edgeRows(steps) : undefined;
  const messageOf = stepMessages(workflow, steps);
  const table = formatTable(
    shown.map((step, at) => [
      `${edges?.[at] ?? marks[step.phase][0]} ${step.name}`,
      step.phase,
      durationText(step, nowMs),
      printable(oneLine(messageOf(step)) || progressText(step, progress), { isTerminal: true }),
    ]),
  );
  const cut = (line: string): string => fitted(line, columns - 1);
  const paint = (line: string, { phase }: StepSummary): string =>
    line.replace(marks[phase][0], coloured(...marks[phase], { colours }));
  const lines = table.split('\n');
  return [
    cut(`workflow ${workflow.metadata.name} is ${workflow.status.phase ?? 'Pending'}: ${phaseCounts(steps)}`),
    ...shown.map((step, at) => paint(cut(lines[at] ?? ''), step)),
    ...(shown.length < steps.length ? [cut(`and ${steps.length - shown.length} more steps`)] : []),
    ...(approval ? [cut(`approve with: gantry approve ${target}${stepFlag}`)] : []),
  ];
}

/**
 * Returns the terminal output that replaces the lines `drawn`, which end above the cursor, with `lines`. If the
 * terminal has since narrowed to `columns`, it has wrapped the old lines, so each can take several rows.
 */
export function redrawText(drawn: readonly string[], lines: readonly string[], columns: number): string {
  const rows = drawn.reduce((sum, line) => sum + Math.max(1, Math.ceil(displayWidth(line) / columns)), 0);
  const up = rows === 0 ? '' : `\r\u001b[${rows}A`;
  // Erase wrapped rows first. If only overwritten, they can stay marked as wrapped, and join when the terminal widens.
  const erase = rows > drawn.length ? '\u001b[J' : '';
  return `${up}${erase}${lines.map((line) => `${line}\u001b[K\n`).join('')}\u001b[J`;
}

/** Returns the graph columns at the start of each step's row, or undefined if the graph is too wide. */
function edgeRows(steps: readonly StepSummary[]): string[] | undefined {
  const lastDependent = new Map(
    steps.flatMap(({ name, after }) => after.map((other) => [other, name] as const)),
  );
  /** For each column of the graph, the step from which its vertical line comes. */
  let lanes: (string | undefined)[] = [];
  const rows: string[] = [];
  for (const { name, after, phase } of steps) {
    const above = lanes;
    const joined = above.flatMap((other, lane) =>
      other !== undefined && after.includes(other) ? [lane] : [],
    );
    lanes = above.map((other) =>
      other !== undefined && lastDependent.get(other) === name ? undefined : other,
    );
    const own = joined.find((lane) => lanes[lane] === undefined) ?? [...lanes, undefined].indexOf(undefined);
    if (own >= maxLanes) return undefined;
    lanes[own] = lastDependent.has(name) ? name : undefined;
    const [left, right] = [Math.min(own, ...joined), Math.max(own, ...joined)];
    const cells = lanes.map((below, lane) => {
      if (lane === own) return marks[phase][0];
      if (joined.includes(lane)) return (below ? '├┼┤' : '└┴┘')[lane === left ? 0 : lane === right ? 2 : 1];
      return below ? '│' : lane > left && lane < right ? '─' : ' ';
    });
    rows.push(cells.map((cell, lane) => `${cell}${lane >= left && lane < right ? '─' : ' '}`).join(''));
  }
  return rows.map((row) => row.padEnd(lanes.length * 2));
}
