/** What the controller passes to the functions that handle the data of a step (step-data.ts). */
import type { Workflow } from '../../../api/kinds/resources.ts';
import type { WorkflowDefinition, WorkflowStep } from '../../../api/kinds/workflows/definition.ts';
import type { StepStatus } from '../../../api/kinds/workflows/workflow-status.ts';
import type { ReconcileContext } from '../../../client/controller.ts';
import type { ExpressionGroup } from './expressions/evaluation.ts';
import type { SharedEvaluator } from './expressions/shared-evaluator.ts';

export interface Context extends Pick<ReconcileContext, 'cache' | 'client' | 'clock' | 'events'> {
  evaluator: SharedEvaluator;
}

export interface StepContext extends Context {
  workflow: Workflow;
  definition: WorkflowDefinition;
  step: WorkflowStep;
  status: StepStatus;
  /** Returns another step with its current status, which may be newer than the stored one. */
  stepNamed: (name: string) => { step: WorkflowStep; status: StepStatus } | undefined;
}

/** The context of a step that is about to start. */
export interface StartContext extends StepContext {
  /** Returns the rows of an `EvaluationResult`. Throws StepError or EvaluatorBusy. */
  evaluate: (group: ExpressionGroup) => Promise<string[]>;
}
