/** Summarizes the progress of a Workflow or a `batch/v1` Job. Pure functions. */
import { jobNameLabel } from '../../api/kinds/jobs/job-labels.ts';
import type { BatchJob, Workflow } from '../../api/kinds/resources.ts';
import { awaitsApproval, notableSteps, stepSummaries } from '../../api/kinds/workflows/step-summaries.ts';
import { isOver } from '../../api/kinds/workflows/workflow-state.ts';
import { finishedProgress, type Progress } from './progress.ts';

const maxExplainedSteps = 10;

export function workflowProgress(workflow: Workflow): Progress {
  const steps = stepSummaries(workflow);
  const approvals = steps.filter(awaitsApproval).map((step) => `, step ${step.name} waits for approval`);
  const text = `${steps.filter(isOver).length} of ${steps.length} steps finished${approvals.join('')}`;
  // Select the tasks by the jobs of the steps, because tasks are labelled with their job but not their workflow.
  const jobs = notableSteps(steps, maxExplainedSteps).flatMap(({ child }) => child ?? []);
  return {
    ...(finishedProgress(workflow.status.conditions, text) ?? { state: 'underway', text }),
    taskSelector: jobs.length > 0 ? `${jobNameLabel} in (${jobs.join(',')})` : undefined,
  };
}

export function batchJobProgress({ spec, status }: BatchJob): Progress {
  if (spec.suspend) return { state: 'stuck', text: 'is suspended' };
  const text = `${status.succeeded ?? 0} of ${spec.completions ?? 1} pods completed`;
  return finishedProgress(status.conditions, text) ?? { state: 'underway', text };
}
