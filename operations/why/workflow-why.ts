/** Explains the state of a Workflow and of each of its steps. */

import type { Workflow } from '../../api/kinds/resources.ts';
import type { WorkflowStep } from '../../api/kinds/workflows/definition.ts';
import { childNameOf, definitionOf, stepsOf } from '../../api/kinds/workflows/workflow-state.ts';
import { keyOf } from '../../api/meta/object-meta.ts';

export interface WorkflowExplanation {
  type: 'Workflow';
  /** The workflow's `namespace/name`. */
  workflow: string;
  phase: string;
  steps: StepExplanation[];
}

interface StepExplanation {
  name: string;
  phase: string;
  message: string;
  /** The name of the step's job, if the step has started. */
  job?: string;
}

export function explainWorkflow(workflow: Workflow): WorkflowExplanation {
  const { status } = workflow;
  const steps = stepsOf(definitionOf(workflow)).map((step) => explainStep(workflow, step));
  return { type: 'Workflow', workflow: keyOf(workflow), phase: status.phase ?? 'Pending', steps };
}

function explainStep(workflow: Workflow, step: WorkflowStep): StepExplanation {
  const { name, after = [] } = step;
  const statusOf = (stepName: string) => workflow.status.steps?.find((one) => one.name === stepName);
  const dependenciesIn = (...phases: string[]): string =>
    after.filter((other) => phases.includes(statusOf(other)?.phase ?? 'Waiting')).join(', ');
  const { phase = 'Waiting', message = '' } = statusOf(name) ?? {};
  if (phase === 'Skipped')
    return {
      name,
      phase,
      message: `depends on ${dependenciesIn('Failed', 'Skipped')}, which did not complete`,
    };
  if (phase !== 'Waiting')
    return { name, phase, message, job: childNameOf(workflow, step, statusOf(name)?.attempt) };
  if (message !== '') return { name, phase, message: `its job cannot be created: ${message}` };
  const unfinished = dependenciesIn('Waiting', 'Running');
  if (unfinished !== '') return { name, phase, message: `waits for ${unfinished}` };
  const reason = workflow.spec.suspend
    ? 'the workflow is suspended'
    : 'the controller has not started it yet';
  return { name, phase, message: reason };
}
