/** What the controller passes to the functions that handle the data of a step (step-data.ts). */
import type { Workflow } from '../../api/kinds/resources.ts';
import type { WorkflowDefinition, WorkflowStep } from '../../api/kinds/workflows/definition.ts';
import type { StepStatus } from '../../api/kinds/workflows/workflow-status.ts';
import type { ReconcileContext } from '../../client/controller.ts';

export interface StepContext extends Pick<ReconcileContext, 'cache' | 'client' | 'clock' | 'events'> {
  workflow: Workflow;
  definition: WorkflowDefinition;
  step: WorkflowStep;
  status: StepStatus;
  /** Returns another step with its current status, which may be newer than the stored one. */
  stepNamed: (name: string) => { step: WorkflowStep; status: StepStatus } | undefined;
}

/**
 * Evaluates one of the step's expressions to JSON. `field` names it in errors. `item` is a value from `toCel`.
 * Throws StepError.
 */
export type Evaluate = (source: string, field: string, perItem?: { item: unknown; index: number }) => unknown;

/** The context of a step that is about to start. */
export interface StartContext extends StepContext {
  evaluate: Evaluate;
}
