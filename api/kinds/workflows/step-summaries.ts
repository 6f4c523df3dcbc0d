/**
 * Joins a workflow's steps with their status, in dependency order, for the CLI and the dashboard. Pure
 * functions that take linear time.
 */
import type { WorkflowStep } from './definition.ts';
import type { Workflow } from './workflow.ts';
import { childNameOf, definitionOf, jobSpecOf, stepsOf } from './workflow-state.ts';

type StepStatus = NonNullable<Workflow['status']['steps']>[number];

export interface StepSummary extends StepStatus {
  type: 'Job' | 'Service' | 'Approval' | 'Workflow';
  after: readonly string[];
  /** Whether the step is in `onExit`, and so also waits for all other steps. */
  isExitHandler: boolean;
  definition: WorkflowStep;
  /** The name of the step's job or sub-workflow. Unset if the step cannot have one yet, or never had one. */
  child: string | undefined;
}

export function stepSummaries(workflow: Workflow): StepSummary[] {
  const definition = definitionOf(workflow);
  const statuses = new Map(workflow.status.steps?.map((step) => [step.name, step]));
  const exitHandlers = new Set(definition.onExit?.map(({ name }) => name));
  const typeOf = (step: WorkflowStep): StepSummary['type'] => {
    if (step.approval) return 'Approval';
    if (step.workflow) return 'Workflow';
    return jobSpecOf(definition, step)?.type === 'Service' ? 'Service' : 'Job';
  };
  return stepsOf(definition).map((step) => {
    const { name, after = [] } = step;
    const status: StepStatus = statuses.get(name) ?? { name, phase: 'Waiting' };
    const type = typeOf(step);
    const hasChild = type !== 'Approval' && status.phase !== 'Waiting' && status.phase !== 'Skipped';
    const child = hasChild ? childNameOf(workflow, step, status.attempt) : undefined;
    return { ...status, type, after, isExitHandler: exitHandlers.has(name), definition: step, child };
  });
}

export function awaitsApproval({ type, phase }: StepSummary): boolean {
  return type === 'Approval' && phase === 'Running';
}

/** Returns how long the step ran or has been running, or undefined if it has not started. */
export function elapsedMs({ startTime, completionTime }: StepStatus, nowMs: number): number | undefined {
  if (startTime === undefined) return undefined;
  return (completionTime === undefined ? nowMs : Date.parse(completionTime)) - Date.parse(startTime);
}

const byInterest = ['Failed', 'Running', 'Waiting', 'Skipped', 'Complete'];

/** Returns at most `limit` steps in their original order. Failed and running steps are the last to be left out. */
export function notableSteps<S extends { phase: string }>(steps: readonly S[], limit: number): S[] {
  const ranked = steps.toSorted(
    (left, right) => byInterest.indexOf(left.phase) - byInterest.indexOf(right.phase),
  );
  const kept = new Set(ranked.slice(0, limit));
  return steps.filter((step) => kept.has(step));
}

/** Counts steps by phase: `2 running, 7 complete`. */
export function phaseCounts(steps: readonly { phase: string }[]): string {
  return byInterest
    .map((phase) => ({ phase, count: steps.filter((step) => step.phase === phase).length }))
    .flatMap(({ phase, count }) => (count === 0 ? [] : `${count} ${phase.toLowerCase()}`))
    .join(', ');
}
