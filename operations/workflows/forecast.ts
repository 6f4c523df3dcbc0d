/**
 * Finds a workflow's critical path and estimates when it ends, from how long its steps took in earlier runs.
 * Pure functions that take time linear in the number of steps and dependencies.
 */
import type { Workflow } from '../../api/kinds/resources.ts';
import { elapsedMs, type StepSummary } from '../../api/kinds/workflows/step-summaries.ts';
import { isOver } from '../../api/kinds/workflows/workflow-state.ts';
import { addToGroup } from '../../lib/group-by.ts';

/** The usual duration of steps in milliseconds, by step name. */
export type Durations = ReadonlyMap<string, number>;

export interface Forecast {
  /** The chain of steps that determines when the workflow ends. */
  criticalPath: string[];
  /** When the last step ends. It counts approvals and the steps in `unmeasured` as taking no time. */
  endMs: number;
  /** The unfinished steps that no earlier run completed. */
  unmeasured: string[];
  /** The steps that have already run for longer than usual. */
  overdue: string[];
}

/** Returns each step's median duration. A step that a condition skipped took no time. Cache hits are ignored. */
export function usualDurations(runs: readonly Workflow[]): Durations {
  const samples = new Map<string, number[]>();
  for (const step of runs.flatMap(({ status }) => status.steps ?? [])) {
    if (step.cached) continue;
    const ms =
      step.phase === 'Complete' ? elapsedMs(step, 0) : step.reason === 'ConditionNotMet' ? 0 : undefined;
    if (ms !== undefined && ms >= 0) addToGroup(samples, step.name, ms);
  }
  const median = (values: number[]): number => values.sort((a, b) => a - b)[values.length >> 1] ?? 0;
  return new Map([...samples].map(([name, values]) => [name, median(values)]));
}

/** The end of a chain of steps. */
interface Link {
  step: StepSummary;
  endMs: number;
  length: number;
  previous: Link | undefined;
}

interface ForecastInput {
  durations: Durations;
  parallelism?: number | undefined;
  nowMs: number;
}

/** `steps` must be in dependency order, with the exit handlers last. */
export function forecast(steps: readonly StepSummary[], input: ForecastInput): Forecast {
  const { durations, parallelism = Number.POSITIVE_INFINITY, nowMs } = input;
  const links = new Map<string, Link>();
  let last: Link | undefined;
  let lastMain: Link | undefined;
  let workMs = 0;
  for (const step of steps) {
    const previous = step.after
      .map((name) => links.get(name))
      .reduce(later, step.isExitHandler ? lastMain : undefined);
    const leftMs = timeLeft(step, input);
    const link = {
      step,
      previous,
      endMs: endOf(step, previous, nowMs) + leftMs,
      length: (previous?.length ?? 0) + 1,
    };
    workMs += leftMs;
    links.set(step.name, link);
    last = later(last, link);
    if (!step.isExitHandler) lastMain = last;
  }
  const criticalPath: string[] = [];
  for (let link = last; link; link = link.previous)
    if (link.step.phase !== 'Skipped') criticalPath.push(link.step.name);
  const timed = steps.filter(takesTime);
  const isOverdue = (step: StepSummary): boolean =>
    (elapsedMs(step, nowMs) ?? 0) > (durations.get(step.name) ?? Number.POSITIVE_INFINITY) + 1000;
  return {
    criticalPath: criticalPath.reverse(),
    endMs: Math.max(last?.endMs ?? nowMs, nowMs + workMs / parallelism),
    unmeasured: timed.filter(({ name }) => !durations.has(name)).map(({ name }) => name),
    overdue: timed.filter(isOverdue).map(({ name }) => name),
  };
}

/**
 * Returns whether the step adds to the remaining time. A service does not, because it runs beside the steps
 * that need it. An approval does not, because nothing predicts when a person approves.
 */
function takesTime(step: StepSummary): boolean {
  return !isOver(step) && step.type !== 'Service' && step.type !== 'Approval';
}

function timeLeft(step: StepSummary, { durations, nowMs }: ForecastInput): number {
  return takesTime(step) ? Math.max(0, (durations.get(step.name) ?? 0) - (elapsedMs(step, nowMs) ?? 0)) : 0;
}

/** Returns when the step ended, or else the time from which its remaining time counts. */
function endOf(step: StepSummary, previous: Link | undefined, nowMs: number): number {
  const readyMs = previous?.endMs ?? 0;
  if (step.phase === 'Skipped' || (step.type === 'Service' && (step.ready || isOver(step)))) return readyMs;
  if (isOver(step)) return Date.parse(step.completionTime ?? '') || readyMs;
  return Math.max(nowMs, readyMs);
}

/** Returns the chain that ends later. Times have a resolution of one second, so the longer chain wins a tie. */
function later(left: Link | undefined, right: Link | undefined): Link | undefined {
  if (!left || !right) return left ?? right;
  return (right.endMs - left.endMs || right.length - left.length) > 0 ? right : left;
}
