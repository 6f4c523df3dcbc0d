/** A WorkflowTemplate is a stored workflow definition. It runs when a Workflow or one of its steps names it. */
import type { Static } from 'typebox';
import { ageColumn, defineKind, integerColumn, nameColumn, textColumn } from '../define-kind.ts';
import { names } from '../names.ts';
import { closedObject, objectShape, optional } from '../shapes.ts';
import { authorCauses, authorShape } from './author.ts';
import { definitionShape } from './definition.ts';
import { defaultDefinition, definitionCauses, definitionWarnings } from './definition-rules.ts';

const description = 'A reusable workflow definition with typed parameters.';

const templateStatusShape = closedObject(
  { author: optional(authorShape) },
  { description: 'What the API server has recorded about the template.' },
);

const templateShape = objectShape(
  names.WorkflowTemplate,
  { spec: definitionShape, status: optional(templateStatusShape) },
  description,
);

export type WorkflowTemplate = Static<typeof templateShape>;

export const workflowTemplateKind = defineKind<WorkflowTemplate>({
  ...names.WorkflowTemplate,
  description,
  schema: templateShape,
  statusSubresource: true,
  columns: [
    nameColumn,
    integerColumn('Steps', 'The number of steps.', ({ spec }) => spec.steps.length),
    textColumn('Parameters', 'The names of the parameters.', ({ spec }) =>
      (spec.parameters ?? []).map(({ name }) => name).join(','),
    ),
    ageColumn,
  ],
  strategy: {
    applyDefaults: ({ spec }) => defaultDefinition(spec),
    validate: ({ spec }) => definitionCauses(spec, 'spec'),
    validateStatus: authorCauses,
    warnings: ({ spec }) => definitionWarnings(spec, 'spec'),
  },
});
