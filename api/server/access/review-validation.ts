/** Checks the body of a review as Kubernetes does: 400 for a value of the wrong type, and 422 for a broken rule. */

import { tryOrUndefined } from '../../../lib/errors.ts';
import type { JsonObject } from '../../../lib/json.ts';
import { requestFields } from '../../kinds/access/request-schemas.ts';
import { anyValue, type Rule, rules } from '../../kinds/field-rules.ts';
import { closedObject, objectMetaShape, optional, text } from '../../kinds/shapes.ts';
import { labelValue, qualifiedName, setOperators } from '../../kinds/value-rules.ts';
import { ApiError, causeIf } from '../../meta/api-error.ts';
import { fieldTerms } from '../../meta/field-selector.ts';
import { parseLabelSelector } from '../../meta/label-selector.ts';
import type { AnyObject } from '../../meta/object-meta.ts';
import { completeCause, invalidError } from '../schema/field-errors.ts';
import { type CompiledSchema, compileSchema } from '../schema/schema.ts';

const schemas = new Map<string, CompiledSchema>();

function schemaOf(kind: string): CompiledSchema {
  const header = { apiVersion: text(''), kind: text(''), metadata: objectMetaShape };
  if (!schemas.has(kind)) {
    const fields = Object.entries({ ...header, ...requestFields[kind]![1] });
    const shape = closedObject(Object.fromEntries(fields.map(([name, field]) => [name, optional(field)])));
    schemas.set(kind, compileSchema(shape, 'typed'));
  }
  return schemas.get(kind)!;
}

function valuesProblem({ operator = '', values = [] }: Requirement) {
  if (['In', 'NotIn'].includes(operator)) return { values: values.length === 0 && 'Required value' };
  const takesNone = ['Exists', 'DoesNotExist'].includes(operator);
  return { values: takesNone && values.length > 0 && `Forbidden: the operator ${operator} takes no values` };
}

type Requirement = { key?: string; operator?: string; values?: string[] };

const selectorRules = (requirement: Rule<Requirement>): Rule<Selector> => [
  ({ rawSelector, requirements = [] }: { rawSelector?: string; requirements?: object[] }) =>
    rawSelector
      ? { rawSelector: requirements.length > 0 && 'may not be set together with requirements' }
      : { requirements: requirements.length === 0 && 'Required value: unless rawSelector is set' },
  { 'requirements[]': [requirement, valuesProblem] },
];

const attributeCauses = rules<{ resourceAttributes: Record<'fieldSelector' | 'labelSelector', Selector> }>([
  ({ resourceAttributes: resource, nonResourceAttributes: other }: JsonObject) => ({
    resourceAttributes:
      !resource && !other && 'exactly one of nonResourceAttributes or resourceAttributes must be specified',
    nonResourceAttributes:
      Boolean(resource && other) && 'cannot be specified in combination with resourceAttributes',
  }),
  {
    resourceAttributes: {
      fieldSelector: selectorRules({ 'key!': anyValue }),
      labelSelector: selectorRules({ 'key!': qualifiedName, 'values[]': labelValue }),
    },
  },
]);

/** The fields of a review's metadata that Kubernetes clears before it reads the review. */
export const ignoredMetadata: ReadonlySet<string> = new Set([
  'namespace',
  'uid',
  'creationTimestamp',
  'deletionTimestamp',
  'deletionGracePeriodSeconds',
  'selfLink',
  'managedFields',
]);

function isSet(value: unknown): boolean {
  return typeof value === 'object' ? Object.keys(value ?? {}).length > 0 : Boolean(value);
}

interface AccessSpec {
  user?: string;
  groups?: string[];
  resourceAttributes?: { namespace?: string };
  nonResourceAttributes?: object;
}

/**
 * Removes the unknown fields of a review in place, and throws ApiError if the rest is invalid. `namespace` is that
 * of a LocalSubjectAccessReview, which must not reveal anything about other namespaces.
 */
export function validateReview(
  review: { group: string; kind: string },
  body: JsonObject,
  namespace?: string,
): void {
  const [schema, object] = [schemaOf(review.kind), body as AnyObject];
  schema.prune(object);
  schema.applyDefaults(object);
  const [broken] = schema.validate(object);
  if (broken) throw new ApiError('BadRequest', `${broken.field}: ${broken.message}`);
  if (!review.kind.endsWith('AccessReview')) return;
  const spec = (body['spec'] ?? {}) as AccessSpec;
  const isAnonymous = review.kind !== 'SelfSubjectAccessReview' && !spec.user && !spec.groups?.length;
  const isLocal = namespace !== undefined;
  const { metadata } = object as Partial<AnyObject>;
  if (isLocal && metadata?.namespace && metadata.namespace !== namespace)
    throw new ApiError('BadRequest', 'the namespace of the object does not match the namespace on the URL');
  const hasMetadata = Object.entries(metadata ?? {}).some(
    ([name, value]) => !ignoredMetadata.has(name) && isSet(value),
  );
  const causes = [
    ...causeIf('metadata', hasMetadata && 'must be empty, because a review is not stored'),
    ...attributeCauses(spec, 'spec'),
    ...causeIf('spec.user', isAnonymous && 'at least one of user or group must be specified'),
    ...causeIf(
      'spec.resourceAttributes.namespace',
      isLocal &&
        spec.resourceAttributes &&
        spec.resourceAttributes.namespace !== namespace &&
        'must match metadata.namespace',
    ),
    ...causeIf(
      'spec.nonResourceAttributes',
      isLocal && spec.nonResourceAttributes && 'disallowed on this kind of request',
    ),
  ];
  if (causes.length > 0)
    throw invalidError(
      review,
      '',
      causes.map((cause) => completeCause(cause, object)),
    );
}

interface Selector {
  rawSelector?: string;
  requirements?: Requirement[];
}

/** For each kind of selector, returns which of its terms have a meaning. A raw selector counts as one term. */
const usableTerms: Readonly<Record<string, (selector: Selector) => boolean[]>> = {
  fieldSelector: ({ rawSelector, requirements = [] }) =>
    rawSelector
      ? [fieldTerms(rawSelector).every((term) => term === '' || term.includes('='))]
      : requirements.map(
          ({ operator = '', values = [] }) => /^(Not)?In$/.test(operator) && values.length === 1,
        ),
  labelSelector: ({ rawSelector, requirements = [] }) =>
    rawSelector
      ? [tryOrUndefined(() => parseLabelSelector(rawSelector)) !== undefined]
      : requirements.map(({ operator = '' }) => setOperators.includes(operator)),
};

/** Returns the message about the selectors of a valid access review that have no meaning, or ''. */
export function ignoredSelectors({ resourceAttributes = {} }: JsonObject): string {
  return Object.entries(usableTerms)
    .map(([field, termsOf]) => ({
      field,
      usable: termsOf((resourceAttributes as Record<string, Selector>)[field] ?? {}),
    }))
    .filter(({ usable }) => usable.includes(false))
    .map(
      ({ field, usable }) =>
        `spec.resourceAttributes.${field} ${usable.includes(true) ? 'partially ' : ''}ignored due to parse error`,
    )
    .join('; ');
}
