/**
 * Decides which steps of a workflow to start and computes its status. A step that the status records as
 * finished stays finished. Pure functions.
 */

import type { WorkflowStep } from '../../api/kinds/jobs/workflow.ts';
import type { Job, Workflow } from '../../api/kinds/resources.ts';
import { type Condition, conditionOf, isConditionTrue, withCondition } from '../../api/meta/conditions.ts';
import { timestamp } from '../../api/meta/object-meta.ts';

type StepStatus = NonNullable<Workflow['status']['steps']>[number];

export interface WorkflowDecision {
  start: readonly WorkflowStep[];
  /**
   * The status to write for the workflow. It assumes that the steps listed in the `start` field have been
   * started.
   */
  status: Workflow['status'];
  /** The time at which a finished workflow's TTL expires and it should be deleted. */
  expiresMs?: number;
}

/** Decides what to do for a workflow at `nowMs`. `jobs` are the jobs that the workflow owns. */
export function decideWorkflow(workflow: Workflow, jobs: readonly Job[], nowMs: number): WorkflowDecision {
  const { spec, status } = workflow;
  const known = new Map(status.steps?.map((step) => [step.name, step]));
  const steps = new Map<string, StepStatus>();
  const start: WorkflowStep[] = [];
  for (const step of spec.steps) {
    const before = known.get(step.name);
    const job = jobs.find(({ metadata }) => metadata.name === jobNameOf(workflow, step));
    const now =
      before && isOver(before) ? before : job ? statusOfJob(step.name, job) : statusBefore(step, steps);
    const isDue = !job && now.phase === 'Running';
    if (isDue && !spec.suspend) start.push(step);
    steps.set(step.name, isDue && spec.suspend ? { name: step.name, phase: 'Waiting' } : now);
  }
  return { start, ...outcomeOf(workflow, [...steps.values()], nowMs) };
}

export function jobNameOf({ metadata }: Workflow, { name }: WorkflowStep): string {
  return `${metadata.name}-${name}`;
}

function statusOfJob(name: string, { status }: Job): StepStatus {
  if (isConditionTrue(status.conditions, 'Complete')) return { name, phase: 'Complete' };
  const failed = conditionOf(status.conditions, 'Failed');
  if (failed?.status !== 'True') return { name, phase: 'Running' };
  return { name, phase: 'Failed', message: failed.message ?? '' };
}

/**
 * Returns the status of a workflow step whose job has not been created yet. If the step is ready to start,
 * its phase is already reported as Running.
 */
function statusBefore(
  { name, after = [], when }: WorkflowStep,
  steps: ReadonlyMap<string, StepStatus>,
): StepStatus {
  const waitedFor = after.flatMap((other) => steps.get(other) ?? []);
  const mustSkip =
    when === 'Succeeded' && waitedFor.some(({ phase }) => phase === 'Failed' || phase === 'Skipped');
  if (mustSkip) return { name, phase: 'Skipped' };
  return { name, phase: waitedFor.every(isOver) ? 'Running' : 'Waiting' };
}

function isOver({ phase }: StepStatus): boolean {
  return phase === 'Complete' || phase === 'Failed' || phase === 'Skipped';
}

function outcomeOf(
  { spec, status }: Workflow,
  steps: StepStatus[],
  nowMs: number,
): Pick<WorkflowDecision, 'status' | 'expiresMs'> {
  const conditions = status.conditions ?? [];
  if (!steps.every(isOver))
    return {
      status: { phase: spec.suspend ? 'Suspended' : 'Running', steps, ...withConditions(conditions) },
    };
  const failed = steps.filter(({ phase }) => phase === 'Failed');
  const phase = failed.length > 0 ? 'Failed' : 'Complete';
  const message =
    failed.length > 0
      ? failed.map((step) => `step ${step.name} failed: ${step.message ?? ''}`).join('; ')
      : 'All steps are complete.';
  const { completionTime = timestamp(nowMs) } = status;
  const condition = { type: phase, status: 'True', reason: 'StepsEnded', message } as const;
  const { ttlSecondsAfterFinished: ttl } = spec;
  return {
    status: { phase, steps, completionTime, conditions: withCondition(conditions, condition, nowMs) },
    ...(ttl === undefined ? {} : { expiresMs: Date.parse(completionTime) + ttl * 1000 }),
  };
}

function withConditions(conditions: Condition[]): { conditions?: Condition[] } {
  return conditions.length === 0 ? {} : { conditions };
}
