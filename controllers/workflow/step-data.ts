/** The data that flows into and out of the job of a step. Each function may be called again after a crash. */
import type { Job, Workflow } from '../../api/kinds/resources.ts';
import type { StepJobSpec, WorkflowDefinition, WorkflowStep } from '../../api/kinds/workflows/definition.ts';
import type { Values } from '../../api/kinds/workflows/values.ts';
import type { StepStatus } from '../../api/kinds/workflows/workflow-status.ts';
import type { ObjectMeta } from '../../api/meta/object-meta.ts';
import type { ReconcileContext } from '../../client/controller.ts';
import type { StepChange } from './decide.ts';
import { withVariables } from './job-variables.ts';

export interface StepContext extends Pick<ReconcileContext, 'cache' | 'client' | 'clock' | 'events'> {
  workflow: Workflow;
  definition: WorkflowDefinition;
  step: WorkflowStep;
  status: StepStatus;
}

/**
 * Evaluates one of the step's expressions to JSON. `field` names it in errors. `item` is a value from `toCel`.
 * Throws StepError.
 */
export type Evaluate = (source: string, field: string, perItem?: { item: unknown; index: number }) => unknown;

export interface JobDraft {
  metadata: ObjectMeta;
  /** Shared with the definition, so it must not be modified. */
  spec: StepJobSpec;
}

/** Returns the job to create, or the change that completes the step without a job. Throws StepError. */
export async function prepareJob(
  job: JobDraft,
  { step, evaluate }: StepContext & { evaluate: Evaluate },
): Promise<{ job: JobDraft } | { status: StepChange }> {
  const values = Object.entries(step.env ?? {}).map(([name, source]) => [
    name,
    evaluate(source, `env.${name}`),
  ]);
  return { job: { ...job, spec: withVariables(job.spec, Object.fromEntries(values)) } };
}

/** Returns additions to the status of a step whose batch job has ended, with any result. Throws StepError. */
export async function finishJob(_job: Job, _context: StepContext): Promise<StepChange> {
  return {};
}

/** Returns the outputs of a step that ran a job and is complete. */
export async function readOutputs(_context: StepContext): Promise<Values> {
  return {};
}
