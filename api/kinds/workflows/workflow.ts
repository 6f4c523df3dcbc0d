/**
 * A Workflow is one run of a workflow definition (definition.ts). It holds the definition itself, or names a
 * WorkflowTemplate, which the API server copies into the status when the Workflow is created.
 */
import { isDeepStrictEqual } from 'node:util';
import type { Static } from 'typebox';
import type { Cause } from '../../meta/api-error.ts';
import { dnsLabelError } from '../../meta/names.ts';
import { forbidden, objectNameCauses, requiredValue } from '../causes.ts';
import { ageColumn, defineKind, nameColumn, textColumn, wideOnly } from '../define-kind.ts';
import { names } from '../names.ts';
import {
  atomic,
  count,
  describedObject,
  flag,
  keepingNulls,
  list,
  objectShape,
  opaqueObject,
  optional,
  text,
  withDefault,
} from '../shapes.ts';
import { definitionFields, maxSteps, stepShape, stepsDescription } from './definition.ts';
import { defaultDefinition, definitionCauses, definitionWarnings } from './definition-rules.ts';
import { argumentCauses } from './values.ts';
import { definitionOf, isOver, maxWorkflowNameLength, stepsOf } from './workflow-state.ts';
import { workflowStatusShape } from './workflow-status.ts';

export type { WorkflowStep } from './definition.ts';

export const workflowSpecShape = describedObject(
  'The steps to run and the dependencies between them, or a template and its arguments.',
  {
    template: optional(
      text('The name of the WorkflowTemplate to run, instead of steps of its own.', { minLength: 1 }),
    ),
    arguments: optional(atomic(keepingNulls(opaqueObject('The values of the parameters, by name.')))),
    ...definitionFields,
    steps: optional(list(stepShape, stepsDescription, { maxItems: maxSteps, mapKeys: ['name'] })),
    suspend: optional(flag('If true, no new steps are started. Steps that are already running continue.')),
    ttlSecondsAfterFinished: optional(
      count(
        'The number of seconds after the workflow finishes before it and its jobs are automatically deleted.',
      ),
    ),
  },
);

const description =
  'A run of steps in dependency order. Each step is a job, an approval or another workflow.';

const workflowShape = objectShape(names.Workflow, description, {
  spec: workflowSpecShape,
  status: withDefault(workflowStatusShape, {}),
});

export type Workflow = Static<typeof workflowShape>;
export type WorkflowSpec = Workflow['spec'];

const maxListedSteps = 10;
/**
 * A Workflow with more steps than this has no `managedFields` for them, which would leave too little space
 * for its status.
 */
const maxTrackedSteps = 500;

export const workflowKind = defineKind<Workflow>({
  ...names.Workflow,
  schema: workflowShape,
  selectableFields: { 'spec.template': ({ spec }) => spec.template },
  columns: [
    nameColumn,
    textColumn(
      'Steps',
      'The number of finished steps out of the total.',
      (workflow) =>
        `${(workflow.status.steps ?? []).filter(isOver).length}/${stepsOf(definitionOf(workflow)).length}`,
    ),
    textColumn('Status', 'A one-word summary of the state of the workflow.', ({ metadata, status }) =>
      metadata.deletionTimestamp ? 'Terminating' : (status.phase ?? 'Pending'),
    ),
    ageColumn,
    wideOnly(
      textColumn('Now', 'The names of the running steps.', ({ status }) => {
        const running = (status.steps ?? []).flatMap(({ name, phase }) => (phase === 'Running' ? name : []));
        const more = running.length - maxListedSteps;
        return running.slice(0, maxListedSteps).join(',') + (more > 0 ? ` + ${more} more` : '');
      }),
    ),
  ],
  strategy: {
    nameError: (name) => dnsLabelError(name, maxWorkflowNameLength),
    applyDefaults: ({ spec }) => defaultWorkflowSpec(spec),
    validate: ({ spec }, old) => (old ? changeCauses(spec, old.spec) : workflowSpecCauses(spec, 'spec')),
    validateStatus: statusChangeCauses,
    warnings: ({ spec }) => definitionWarnings(spec, 'spec'),
    untrackedSpecFields: ({ spec }) => ((spec.steps?.length ?? 0) > maxTrackedSteps ? ['steps'] : []),
  },
});

export function defaultWorkflowSpec(spec: WorkflowSpec): void {
  defaultDefinition(spec);
}

/** The fields of a definition that a Workflow may set to override its template, and may change while it runs. */
const limitFields = ['parallelism', 'activeDeadlineSeconds'];
const fixedFields = Object.keys(definitionFields).filter(
  (field) => !limitFields.includes(field),
) as (keyof WorkflowSpec)[];

/** Validates a spec on its own. Admission checks it against the templates that it names. */
export function workflowSpecCauses(spec: WorkflowSpec, path: string): Cause[] {
  if (spec.template !== undefined)
    return [
      ...objectNameCauses(spec.template, `${path}.template`),
      ...fixedFields
        .filter((field) => spec[field] !== undefined)
        .map((field) => forbidden(`${path}.${field}`, `may not be set together with ${path}.template`)),
    ];
  if (!spec.steps?.length) return [requiredValue(`${path}.steps`, `list steps, or set ${path}.template`)];
  return [
    ...definitionCauses(definitionOf({ spec }), path),
    ...argumentCauses(spec.parameters ?? [], spec.arguments ?? {}, `${path}.arguments`),
  ];
}

function changeCauses(spec: WorkflowSpec, old: WorkflowSpec): Cause[] {
  return ['template' as const, 'arguments' as const, ...fixedFields]
    .filter((field) => !isDeepStrictEqual(spec[field], old[field]))
    .map((field) => forbidden(`spec.${field}`, 'field is immutable; create a new workflow instead'));
}

function statusChangeCauses({ status }: Workflow, { status: old }: Workflow): Cause[] {
  const authors = new Set(status.authors);
  return [
    ...(['templates', 'depth'] as const)
      .filter((field) => !isDeepStrictEqual(status[field], old[field]))
      .map((field) => forbidden(`status.${field}`, 'field is immutable')),
    ...(old.authors?.some((name) => !authors.has(name))
      ? [forbidden('status.authors', 'an author cannot be removed')]
      : []),
  ];
}
