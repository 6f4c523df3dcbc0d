/**
 * PriorityClass (scheduling.k8s.io/v1), and Borg's four bands. A band is a range of priorities; the
 * classes of the same names exist in every cluster.
 */
import type { Static } from 'typebox';
import Type from 'typebox';
import type { Cause } from '../../meta/api-error.ts';
import { forbidden, unsupported } from '../causes.ts';
import { ageColumn, defineKind, nameColumn } from '../define-kind.ts';
import { names } from '../names.ts';
import { flag, objectShape, oneOf, optional, text, withDefault } from '../shapes.ts';
import { bandOf } from './priority-bands.ts';

export { type Band, bandOf, bands, defaultPriorityClassName } from './priority-bands.ts';

const priorityClassShape = objectShape(
  names.PriorityClass,
  {
    value: withDefault(
      Type.Integer({
        description: 'Priority; higher goes first.',
        minimum: -2147483648,
        maximum: 1_000_000_000,
      }),
      0,
    ),
    globalDefault: optional(flag('Use this class where none is named.')),
    description: optional(text('When to use it.')),
    preemptionPolicy: withDefault(
      oneOf(['PreemptLowerPriority', 'Never'], 'Whether its tasks may displace others.'),
      'PreemptLowerPriority',
    ),
  },
  'A name for a priority.',
);

export type PriorityClass = Static<typeof priorityClassShape>;

/** Annotation of a class, `true` or `false`: whether naming it needs the verb `use`. */
const requireUseAnnotation = 'gantry.dev/require-use';

/** By default the classes of the monitoring band, which preempt production. Never the class that a task gets without naming it. */
export function needsPermission({ metadata, value, globalDefault }: PriorityClass): boolean {
  if (globalDefault) return false;
  const said = metadata.annotations?.[requireUseAnnotation];
  return said === undefined ? bandOf(value) === 'monitoring' : said !== 'false';
}

function annotationCauses({ metadata, globalDefault }: PriorityClass): Cause[] {
  const said = metadata.annotations?.[requireUseAnnotation];
  const field = `metadata.annotations[${requireUseAnnotation}]`;
  if (said === undefined || said === 'false') return [];
  if (said !== 'true') return [unsupported(field, said, ['true', 'false'])];
  return globalDefault ? [forbidden(field, 'all users may use the global default class')] : [];
}

export const priorityClassKind = defineKind<PriorityClass>({
  ...names.PriorityClass,
  description: 'A name for a priority.',
  schema: priorityClassShape,
  statusSubresource: false,
  columns: [
    nameColumn,
    { name: 'Value', type: 'integer', description: 'Priority.', cell: ({ value }) => value },
    {
      name: 'Global-Default',
      type: 'boolean',
      description: 'Used where none is named.',
      cell: ({ globalDefault }) => globalDefault ?? false,
    },
    ageColumn,
    {
      name: 'Band',
      type: 'string',
      priority: 1,
      description: 'Borg band of the priority.',
      cell: ({ value }) => bandOf(value),
    },
  ],
  strategy: {
    validate: (priorityClass, old): Cause[] => [
      ...(old && old.value !== priorityClass.value
        ? [{ field: 'value', message: 'field is immutable', reason: 'FieldValueForbidden' as const }]
        : []),
      ...annotationCauses(priorityClass),
    ],
  },
});
