/**
 * Workflow runs batch jobs in dependency order. A step starts when all the steps in its `after` list are
 * complete, and its job is named `<workflow>-<step>`. Steps that depend on a failed step are skipped, and all
 * other steps continue.
 *
 *   Waiting ─▶ Running ─▶ Complete | Failed
 *      └─────▶ Skipped
 */
import { isDeepStrictEqual } from 'node:util';
import type { Static } from 'typebox';
import type { Cause } from '../../meta/api-error.ts';
import { dnsLabelError } from '../../meta/names.ts';
import { ageColumn, defineKind, nameColumn } from '../define-kind.ts';
import { names } from '../names.ts';
import {
  closedObject,
  conditionsShape,
  count,
  flag,
  list,
  objectShape,
  oneOf,
  optional,
  text,
  time,
  withDefault,
} from '../shapes.ts';
import { defaultJob, jobSpecShape, jobWarnings, maxJobNameLength, validateJob } from './job.ts';

const stepShape = closedObject({
  name: text('The name of the step, unique within the workflow.', { minLength: 1 }),
  after: optional(
    list(
      text('The name of a step that must finish first. It must be listed before this step in spec.steps.'),
      'The steps that must finish before this step starts.',
    ),
  ),
  when: withDefault(
    oneOf(
      ['Succeeded', 'Ended'],
      'When the step runs. Succeeded: only if all the steps in `after` completed successfully. Ended: once they have finished with any result, which is useful for cleanup steps.',
    ),
    'Succeeded',
  ),
  job: jobSpecShape,
});

const workflowSpecShape = closedObject(
  {
    steps: list(stepShape, 'The steps of the workflow. Steps without dependencies start immediately.', {
      minItems: 1,
      mapKeys: ['name'],
    }),
    suspend: optional(flag('If true, no new steps are started. Steps that are already running continue.')),
    ttlSecondsAfterFinished: optional(
      count(
        'The number of seconds after the workflow finishes before it and its jobs are automatically deleted.',
      ),
    ),
  },
  { description: 'The steps to run, and the dependencies between them.' },
);

const stepPhases = ['Waiting', 'Running', 'Complete', 'Failed', 'Skipped'] as const;

const workflowStatusShape = closedObject(
  {
    phase: optional(
      oneOf(
        ['Running', 'Suspended', 'Complete', 'Failed'],
        'A one-word summary of the state of the workflow.',
      ),
    ),
    steps: optional(
      list(
        closedObject({
          name: text('The name of the step.'),
          phase: oneOf(stepPhases, 'A one-word summary of the state of the step.'),
          message: optional(text('A human-readable explanation of why the step failed or cannot start.')),
        }),
        'The status of each step.',
        { mapKeys: ['name'] },
      ),
    ),
    completionTime: optional(time('The time at which the workflow finished.')),
    conditions: optional(conditionsShape),
  },
  { description: 'The most recently observed state of the workflow. Set by the workflow controller.' },
);

const description = 'A set of batch jobs that run in dependency order.';

const workflowShape = objectShape(
  names.Workflow,
  { spec: workflowSpecShape, status: withDefault(workflowStatusShape, {}) },
  description,
);

export type Workflow = Static<typeof workflowShape>;
export type WorkflowStep = Workflow['spec']['steps'][number];

export const workflowKind = defineKind<Workflow>({
  ...names.Workflow,
  description,
  schema: workflowShape,
  statusSubresource: true,
  columns: [
    nameColumn,
    {
      name: 'Steps',
      type: 'string',
      description: 'The number of finished steps out of the total.',
      cell: ({ spec, status }) =>
        `${(status.steps ?? []).filter(({ phase }) => !['Waiting', 'Running'].includes(phase)).length}/${spec.steps.length}`,
    },
    {
      name: 'Status',
      type: 'string',
      description: 'A one-word summary of the state of the workflow.',
      cell: ({ metadata, status }) =>
        metadata.deletionTimestamp ? 'Terminating' : (status.phase ?? 'Pending'),
    },
    ageColumn,
    {
      name: 'Now',
      type: 'string',
      priority: 1,
      description: 'The names of the running steps.',
      cell: ({ status }) =>
        (status.steps ?? []).flatMap(({ name, phase }) => (phase === 'Running' ? name : [])).join(','),
    },
  ],
  strategy: {
    nameError: (name) => dnsLabelError(name, maxJobNameLength - 2),
    applyDefaults: ({ spec }) => {
      for (const { job } of spec.steps) defaultJob({ spec: job });
    },
    validate: workflowCauses,
    warnings: ({ spec }) =>
      spec.steps.flatMap(({ job }, index) => jobWarnings(job, `spec.steps[${index}].job`)),
  },
});

function workflowCauses({ metadata, spec }: Workflow, old?: Workflow): Cause[] {
  const causes = spec.steps.flatMap((step, index) => {
    const at = `spec.steps[${index}]`;
    return [
      ...nameCauses(step, metadata.name, at),
      ...orderCauses(step, spec.steps, at),
      ...jobCauses(step, at),
    ];
  });
  if (old && !isDeepStrictEqual(old.spec.steps, spec.steps))
    causes.push({
      field: 'spec.steps',
      message: 'field is immutable; create a new workflow instead',
      reason: 'FieldValueForbidden',
    });
  return causes;
}

function nameCauses({ name }: WorkflowStep, workflow: string, at: string): Cause[] {
  const message =
    dnsLabelError(name) ??
    (workflow.length + 1 + name.length > maxJobNameLength
      ? `the step name and the workflow name together must be no more than ${maxJobNameLength - 1} characters`
      : undefined);
  return message === undefined ? [] : [{ field: `${at}.name`, message }];
}

/** Checks that a step depends only on steps listed before it, which rules out dependency cycles. */
function orderCauses(
  { name, after = [] }: WorkflowStep,
  steps: readonly WorkflowStep[],
  at: string,
): Cause[] {
  const place = steps.findIndex((step) => step.name === name);
  const earlier = new Set(steps.slice(0, place).map((step) => step.name));
  return after.flatMap((dependency, index) =>
    earlier.has(dependency)
      ? []
      : [
          {
            field: `${at}.after[${index}]`,
            message: `${JSON.stringify(dependency)} is not the name of an earlier step; a step may depend only on steps listed before it`,
          },
        ],
  );
}

function jobCauses({ job }: WorkflowStep, at: string): Cause[] {
  if (job.type !== 'Batch')
    return [{ field: `${at}.job.type`, message: 'must be Batch, because other job types never finish' }];
  if (job.ttlSecondsAfterFinished !== undefined)
    return [
      {
        field: `${at}.job.ttlSecondsAfterFinished`,
        message:
          "may not be set on a step, because a step whose job is deleted would run again; use the workflow's spec.ttlSecondsAfterFinished instead",
      },
    ];
  return validateJob({ spec: job }).map((cause) => ({
    ...cause,
    field: cause.field.replace(/^spec/, `${at}.job`),
  }));
}
