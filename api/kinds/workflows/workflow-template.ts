/** A WorkflowTemplate is a stored workflow definition. It runs when a Workflow or one of its steps names it. */
import type { Static } from 'typebox';
import { ageColumn, defineKind, integerColumn, nameColumn, textColumn } from '../define-kind.ts';
import { names } from '../names.ts';
import { describedObject, objectShape, optional } from '../shapes.ts';
import { authorCauses, authorShape } from './author.ts';
import { definitionShape } from './definition.ts';
import { defaultDefinition, definitionCauses, definitionWarnings } from './definition-rules.ts';

const description = 'A reusable workflow definition with typed parameters.';

const templateStatusShape = describedObject('What the API server has recorded about the template.', {
  author: optional(authorShape),
});

const templateShape = objectShape(names.WorkflowTemplate, description, {
  spec: definitionShape,
  status: optional(templateStatusShape),
});

export type WorkflowTemplate = Static<typeof templateShape>;

export const workflowTemplateKind = defineKind<WorkflowTemplate>({
  ...names.WorkflowTemplate,
  schema: templateShape,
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
