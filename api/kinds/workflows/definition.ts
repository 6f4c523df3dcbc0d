/**
 * The schema of a workflow definition: its parameters and steps. A WorkflowTemplate holds a definition, and a
 * Workflow either holds one or names a template. definition-rules.ts validates it.
 */
import Type, { type Static } from 'typebox';
import { jobSpecShape } from '../jobs/job.ts';
import {
  closedObject,
  count,
  describedObject,
  flag,
  keepingNulls,
  list,
  oneOf,
  optional,
  text,
  withDefault,
  withErrorHint,
} from '../shapes.ts';
import { expression, expressionMap } from './expression-shapes.ts';
import { artifactStoreShape, stepDataFields } from './step-data.ts';
import { valueTypes } from './values.ts';

export const maxSteps = 10_000;

const anyValue = (description: string) =>
  Type.Unsafe<unknown>(keepingNulls({ 'x-kubernetes-preserve-unknown-fields': true, description }));

const parameterShape = closedObject({
  name: text('The name of the parameter: letters, digits and underscores.', { minLength: 1, maxLength: 63 }),
  type: withDefault(oneOf(valueTypes, 'The type of the value.'), 'string'),
  default: optional(anyValue('The value to use if no argument is given. If unset, an argument is required.')),
  enum: optional(list(anyValue('An allowed value.'), 'The allowed values. If unset, all are allowed.')),
  description: optional(text('What the parameter means.')),
});

const approvalShape = describedObject('Makes the step wait until a user approves or rejects it.', {
  message: optional(text('The question that approvers see.', { maxLength: 1000 })),
  users: optional(
    list(
      text('The name of a user.'),
      'The users who may decide. If both users and groups are unset, everyone with the RBAC permission to create workflows/approval may.',
    ),
  ),
  groups: optional(list(text('The name of a group.'), 'The groups whose members may decide.')),
  preventSelfApproval: optional(
    flag(
      "If true, the authors of the run, which the workflow's status.authors lists, may not approve the step. Service accounts may approve it only if `users` names them.",
    ),
  ),
  timeoutSeconds: optional(
    count('The number of seconds after which the step fails if no user has approved or rejected it.', {
      minimum: 1,
    }),
  ),
});

const callShape = describedObject(
  'Makes the step run another workflow, whose outputs become the outputs of the step.',
  {
    template: text('The name of a WorkflowTemplate in the same namespace.', { minLength: 1 }),
    arguments: optional(expressionMap("A CEL expression for each of the template's parameters, by name.")),
  },
);

export const stepShape = closedObject({
  name: text('The name of the step, unique within the workflow.', { minLength: 1 }),
  after: optional(
    list(
      text('The name of a step that is listed before this one.'),
      'The steps that must finish before this step starts. A service step must be ready instead.',
      { maxItems: maxSteps },
    ),
  ),
  when: withDefault(
    withErrorHint(
      oneOf(
        ['Succeeded', 'Ended', 'Failed'],
        'Which results of the steps in `after` let this step run. Succeeded: none failed, and at least one completed. Ended: any results, which is useful for cleanup steps. Failed: at least one failed.',
      ),
      'to run the step on a condition, put a CEL expression in the field "if"',
    ),
    'Succeeded',
  ),
  if: optional(expression('A CEL expression. If it is false, the step is skipped.', 'false')),
  env: optional(
    expressionMap(
      "Environment variables for all containers of the step's job. Each value is a CEL expression.",
    ),
  ),
  ...stepDataFields,
  allowFailure: optional(
    flag('If true, a failure of this step neither fails the workflow nor holds back later steps.'),
  ),
  job: optional({
    ...jobSpecShape,
    description:
      'The job that the step runs. A Batch job runs to completion. A Service job runs for as long as later steps need it.',
  } as typeof jobSpecShape),
  jobTemplate: optional(
    text('The name of an entry in jobTemplates, to use instead of `job`.', { minLength: 1 }),
  ),
  approval: optional(approvalShape),
  workflow: optional(callShape),
});

export const stepsDescription = 'The steps of the workflow. Steps without dependencies start immediately.';

export const definitionFields = {
  parameters: optional(list(parameterShape, 'The inputs of the workflow.', { mergeKey: 'name' })),
  jobTemplates: optional(
    list(
      closedObject({
        name: text('The name by which steps refer to the job.', { minLength: 1 }),
        job: jobSpecShape,
      }),
      'Job specs that several steps share.',
      { mergeKey: 'name' },
    ),
  ),
  steps: list(stepShape, stepsDescription, { minItems: 1, maxItems: maxSteps, mergeKey: 'name' }),
  onExit: optional(
    list(
      stepShape,
      'Exit handlers: steps that run after all others, even if the workflow failed or was stopped.',
      {
        mergeKey: 'name',
      },
    ),
  ),
  outputs: optional(
    expressionMap(
      'The results of the workflow, by name. Each value is a CEL expression, evaluated on success.',
    ),
  ),
  artifactStore: optional(artifactStoreShape),
  parallelism: optional(
    count('The maximum number of steps that run at once, not counting service and approval steps.', {
      minimum: 1,
    }),
  ),
  activeDeadlineSeconds: optional(
    count(
      'The number of seconds after its start at which the workflow is stopped. Exit handlers still run.',
      {
        minimum: 1,
      },
    ),
  ),
};

export const definitionShape = describedObject(
  'The parameters, the steps to run, and the dependencies between the steps.',
  definitionFields,
);

export type WorkflowDefinition = Static<typeof definitionShape>;
export type WorkflowStep = Static<typeof stepShape>;
export type StepJobSpec = Static<typeof jobSpecShape>;

/** A copy of a WorkflowTemplate, as a Workflow keeps it. */
export interface NamedDefinition {
  name: string;
  spec: WorkflowDefinition;
}
