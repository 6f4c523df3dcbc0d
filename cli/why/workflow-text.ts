/** Formats what `gantry why` says about workflows and the objects that start them. */
import { notableSteps, phaseCounts } from '../../api/kinds/workflows/step-summaries.ts';
import { humanDuration } from '../../lib/duration.ts';
import { age } from '../../lib/terminal/age.ts';
import { formatTable } from '../../lib/terminal/table.ts';
import type { WorkflowSourceExplanation } from '../../operations/why/workflow-source-why.ts';
import { maxDetailedSteps, type WorkflowExplanation } from '../../operations/why/workflow-why.ts';
import { oneLine } from '../workflows/step-text.ts';

export function workflowText(explanation: WorkflowExplanation, nowMs: number): string {
  const { workflow, phase, message, steps, criticalPath, expectedFinish, retryCommand } = explanation;
  const shown = notableSteps(steps, maxDetailedSteps);
  const rows = shown.map((step) => [
    `  ${step.name}`,
    step.phase,
    step.seconds === undefined ? '' : humanDuration(step.seconds * 1000),
    [oneLine(step.message).replace(/\.$/, ''), step.command && `run: ${step.command}`]
      .filter(Boolean)
      .join('; '),
  ]);
  const listed = new Set(shown);
  const rest = steps.filter((step) => !listed.has(step));
  return [
    `workflow ${workflow} is ${phase}${message === undefined ? '' : `: ${message}`}\n`,
    formatTable(rows),
    rest.length > 0 ? `  and ${rest.length} more steps (${phaseCounts(rest)}); -o json lists all\n` : '',
    criticalPath.length > 1 ? `critical path: ${pathText(criticalPath)}\n` : '',
    expectedFinish ? `expected finish: ${finishText(expectedFinish, nowMs)}\n` : '',
    retryCommand ? `resume it with: ${retryCommand}\n` : '',
  ].join('');
}

function pathText(path: readonly string[]): string {
  const shown =
    path.length <= 10 ? path : [...path.slice(0, 4), `(${path.length - 8} more)`, ...path.slice(-4)];
  return shown.join(' -> ');
}

function finishText({ time, basis }: { time?: string; basis: string }, nowMs: number): string {
  if (time === undefined) return `unknown; ${basis}`;
  return `in ${humanDuration(Date.parse(time) - nowMs)}, at ${time} (${basis})`;
}

export function workflowSourceText(
  { kind, name, state, details, runs }: WorkflowSourceExplanation,
  nowMs: number,
): string {
  const rows = runs.map(({ name, phase, startTime, completionTime }) => [
    name,
    phase,
    startTime ? `${age(startTime, nowMs)} ago` : '',
    startTime ? age(startTime, completionTime ? Date.parse(completionTime) : nowMs) : '',
  ]);
  const table =
    rows.length > 0 ? `\n${formatTable([['WORKFLOW', 'STATUS', 'STARTED', 'DURATION'], ...rows])}` : '';
  return `${[`${kind.toLowerCase()} ${name} ${state}`, ...details.map(oneLine)].join('\n  ')}\n${table}`;
}
