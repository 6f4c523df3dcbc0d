/**
 * PriorityClass (scheduling.k8s.io/v1). Priorities are grouped into the four bands from Borg, each a range of
 * values. Every cluster has a built-in class named after each band.
 */

import type { Static } from 'typebox';
import Type from 'typebox';
import type { Cause } from '../../meta/api-error.ts';
import { forbidden, unsupported } from '../causes.ts';
import { ageColumn, defineKind, integerColumn, nameColumn, textColumn, wideOnly } from '../define-kind.ts';
import { changedFields } from '../field-rules.ts';
import { exactlyOneOf } from '../kubernetes-shapes.ts';
import { names } from '../names.ts';
import { flag, objectShape, optional, text, withDefault } from '../shapes.ts';
import { dnsSubdomain } from '../value-rules.ts';
import { bandOf, effectivePriority, systemClasses } from './priority-bands.ts';

export { type Band, bandOf, bands, defaultPriorityClassName } from './priority-bands.ts';

const priorityClassShape = objectShape(
  names.PriorityClass,
  'Maps a priority class name to an integer priority.',
  {
    value: withDefault(
      Type.Integer({
        description:
          'The priority of tasks that use this class. Tasks with higher values are scheduled first.',
        minimum: -2147483648,
        maximum: 1_000_000_000,
      }),
      0,
    ),
    globalDefault: optional(
      flag('If true, this class applies to tasks that do not specify a priorityClassName.'),
    ),
    description: optional(text('Guidance for users on when to use this class.')),
    preemptionPolicy: withDefault(
      exactlyOneOf(
        ['PreemptLowerPriority', 'Never'],
        'Whether tasks of this class may preempt tasks of lower priority.',
      ),
      'PreemptLowerPriority',
    ),
  },
);

export type PriorityClass = Static<typeof priorityClassShape>;

/**
 * Annotation on PriorityClass, set by administrators. `true` or `false`: whether a user needs the RBAC verb `use`
 * on the class to refer to it.
 */
const requireUseAnnotation = 'gantry.dev/require-use';

/**
 * Returns whether a user needs the RBAC verb `use` to refer to this priority class. By default, the verb is
 * required for classes in the `monitoring` priority band, because their tasks preempt production tasks. It is
 * never required for the global default class.
 */
export function needsPermission({ metadata, value, globalDefault }: PriorityClass): boolean {
  if (globalDefault) return false;
  const annotationValue = metadata.annotations?.[requireUseAnnotation];
  return annotationValue === undefined ? bandOf(value) === 'monitoring' : annotationValue !== 'false';
}

function annotationCauses({ metadata, globalDefault }: PriorityClass): Cause[] {
  const annotationValue = metadata.annotations?.[requireUseAnnotation];
  const field = `metadata.annotations[${requireUseAnnotation}]`;
  if (annotationValue === undefined || annotationValue === 'false') return [];
  if (annotationValue !== 'true') return [unsupported(field, annotationValue, ['true', 'false'])];
  return globalDefault
    ? [
        forbidden(
          field,
          'cannot be "true" for the global default class: "true" restricts a class to users with the RBAC verb "use", but all users must be able to use the default class',
        ),
      ]
    : [];
}

export const priorityClassKind = defineKind<PriorityClass>({
  ...names.PriorityClass,
  schema: priorityClassShape,
  columns: [
    nameColumn,
    integerColumn('Value', 'The priority value.', ({ value }) => value),
    {
      name: 'Global-Default',
      type: 'boolean',
      description: 'Whether the class applies to tasks that do not specify one.',
      cell: ({ globalDefault }) => globalDefault ?? false,
    },
    ageColumn,
    wideOnly(
      textColumn(
        'Band',
        'The priority band (a named range of priorities, such as production or batch) that contains the value.',
        ({ metadata, value }) =>
          bandOf(effectivePriority({ priority: value, priorityClassName: metadata.name })),
      ),
    ),
  ],
  strategy: {
    nameError: (name) =>
      name.startsWith('system-') && !systemClasses.some((known) => known.name === name)
        ? "names that start with 'system-' are reserved"
        : dnsSubdomain(name),
    fieldsOutsideGeneration: ['description', 'globalDefault'],
    validate: (priorityClass, old): Cause[] => [
      ...changedFields(priorityClass, old, ['value', 'preemptionPolicy']),
      ...annotationCauses(priorityClass),
    ],
  },
});
