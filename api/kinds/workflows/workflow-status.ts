/**
 * The schema of a Workflow's status. Each step moves through these phases, and a retry returns it to Waiting:
 *
 *   Waiting ─▶ Running ─▶ Complete | Failed
 *      └─────▶ Skipped
 */
import Type, { type Static } from 'typebox';
import {
  closedObject,
  conditionsShape,
  count,
  describedObject,
  flag,
  list,
  oneOf,
  opaqueObject,
  optional,
  text,
  time,
} from '../shapes.ts';
import { maxSteps, type WorkflowDefinition } from './definition.ts';
import { stepDataStatusFields } from './step-data.ts';

export const approvalDecisions = ['Approved', 'Rejected'] as const;

const stepStatusShape = closedObject({
  name: text('The name of the step.'),
  phase: oneOf(
    ['Waiting', 'Running', 'Complete', 'Failed', 'Skipped'],
    'A one-word summary of the state of the step.',
  ),
  reason: optional(text('Why the step failed, was skipped or waits, as one CamelCase word.')),
  message: optional(text('A human-readable explanation of why the step failed or cannot start.')),
  startTime: optional(time('The time at which the step started.')),
  completionTime: optional(time('The time at which the step finished.')),
  attempt: optional(count('The number of times that retries of the workflow have restarted the step.')),
  ready: optional(flag('For a service step, whether its job has become ready.')),
  workflowRetries: optional(
    count('For a step that runs a workflow, the number of times that this workflow is to have been retried.'),
  ),
  ...stepDataStatusFields,
  approval: optional(
    describedObject('For an approval step, the decision. Set by the API server.', {
      decision: oneOf(approvalDecisions, 'Whether the step was approved or rejected.'),
      user: text('The authenticated user who decided.'),
      time: time('The time of the decision.'),
      comment: optional(text("The user's comment.")),
    }),
  ),
});

const stopShape = describedObject('Set if the workflow was told to stop.', {
  reason: oneOf(['Stopped', 'DeadlineExceeded'], 'Whether a user or the deadline stopped the workflow.'),
  user: optional(text('The authenticated user who stopped the workflow.')),
  time: time('The time of the request.'),
});

const templateCopyShape = closedObject({
  name: text('The name of the WorkflowTemplate.'),
  // The template was validated when it was stored. Repeating its schema would double the OpenAPI document's size.
  spec: Type.Unsafe<WorkflowDefinition>(opaqueObject('The spec of the WorkflowTemplate.')),
});

export const workflowStatusShape = describedObject(
  'The most recently observed state of the workflow. Set by the workflow controller.',
  {
    phase: optional(
      oneOf(
        ['Running', 'Suspended', 'Stopping', 'Complete', 'Failed'],
        'A one-word summary of the state of the workflow.',
      ),
    ),
    steps: optional(
      list(stepStatusShape, 'The status of each step and exit handler.', {
        maxItems: 2 * maxSteps,
        mapKeys: ['name'],
      }),
    ),
    outputs: optional(opaqueObject('The values of spec.outputs, once the workflow is complete.')),
    startTime: optional(time('The time at which the workflow started, or was last retried.')),
    completionTime: optional(time('The time at which the workflow finished.')),
    retries: optional(count('The number of times that the workflow has been retried.')),
    stop: optional(stopShape),
    authors: optional(
      list(
        text('The name of a user.'),
        'The users who started or retried the workflow, or last changed its templates, schedule or backfill. Set by the API server if a step has preventSelfApproval.',
      ),
    ),
    depth: optional(count('For a sub-workflow, the number of workflows above it.')),
    templates: optional(
      list(
        templateCopyShape,
        'The templates that the workflow uses, directly or through sub-workflows, as they were when it was created. Set by the API server.',
      ),
    ),
    conditions: optional(conditionsShape),
  },
);

export type WorkflowStatus = Static<typeof workflowStatusShape>;
export type StepStatus = Static<typeof stepStatusShape>;
