/**
 * The rules, selectors and match conditions that decide which requests go through an admission webhook or
 * policy.
 */

import type { Static } from 'typebox';
import { firstLineOf } from '../../../lib/errors.ts';
import { type Cause, causeIf } from '../../meta/api-error.ts';
import { qualifiedNameError } from '../../meta/names.ts';
import { PatchTypeError } from '../custom/cel-patch-types.ts';
import { type CelCompileOptions, compileCel } from '../custom/cel-program.ts';
import { rules } from '../field-rules.ts';
import { exactlyOneOf } from '../kubernetes-shapes.ts';
import { closedObject, labelSelectorShape, list, oneOf, optional, text, withDefault } from '../shapes.ts';
import { anyName, unique } from '../value-rules.ts';

export const operations = ['*', 'CONNECT', 'CREATE', 'DELETE', 'UPDATE'] as const;
export type Operation = Exclude<(typeof operations)[number], '*'>;

const stringList = (description: string) => optional(list(text(''), description));

const ruleFields = {
  operations: optional(
    list(oneOf(operations, 'An operation to match.'), 'The operations to match. `*` matches all operations.'),
  ),
  apiGroups: stringList('The API groups to match. `*` matches all groups.'),
  apiVersions: stringList('The API versions to match. `*` matches all versions.'),
  resources: stringList('`pods`, `pods/status`, `pods/*`, `*/scale`, `*` or `*/*`.'),
  scope: withDefault(
    exactlyOneOf(
      ['*', 'Cluster', 'Namespaced'],
      'Whether to match namespaced resources, cluster-scoped resources, or both (*).',
    ),
    '*',
  ),
};

export const rulesShape = list(
  closedObject(ruleFields),
  'The operations and resources to match. A request matches if any rule does.',
);

export const namedRulesShape = list(
  closedObject({
    ...ruleFields,
    resourceNames: stringList('Restricts the rule to objects with these names.'),
  }),
  'The operations and resources to match. A request matches if any rule does.',
);

export const matchConditionsShape = list(
  closedObject({
    name: withDefault(text('The name of the condition, used in error messages.'), ''),
    expression: withDefault(text('A CEL expression that evaluates to true or false.'), ''),
  }),
  'Conditions that a request must meet in addition to the rules.',
  { mapKeys: ['name'] },
);

export const matchPolicyField = withDefault(
  exactlyOneOf(
    ['Equivalent', 'Exact'],
    'How the rules match requests. Equivalent also matches requests for the same resource in another API version; Exact does not.',
  ),
  'Equivalent',
);

export const failurePolicyField = withDefault(
  exactlyOneOf(
    ['Fail', 'Ignore'],
    'Whether to reject (Fail) or admit (Ignore) a request if an error occurs while calling the webhook or evaluating the policy.',
  ),
  'Fail',
);

export const selectorFields = {
  namespaceSelector: withDefault(labelSelectorShape, {}),
  objectSelector: withDefault(labelSelectorShape, {}),
};

export type RequestRule = Static<typeof namedRulesShape>[number];
export type MatchCondition = Static<typeof matchConditionsShape>[number];

const required = (path: string, given: readonly unknown[] | undefined): Cause[] =>
  causeIf(path, !given?.length && 'Required value', 'FieldValueRequired');

const wildcardCauses = (path: string, given: readonly string[] = [], what: string): Cause[] =>
  causeIf(
    path,
    given.length > 1 &&
      given.includes('*') &&
      `Invalid value: ${JSON.stringify(given)}: if '*' is present, must not specify other ${what}`,
  );

const resourceNameCauses = rules<string[]>([unique(), { '[]': anyName }]);

export function ruleCauses(all: readonly RequestRule[], path: string): Cause[] {
  return all.flatMap((rule, index) => {
    const at = `${path}[${index}]`;
    return [
      ...required(`${at}.operations`, rule.operations),
      ...wildcardCauses(`${at}.operations`, rule.operations, 'operations'),
      ...required(`${at}.apiGroups`, rule.apiGroups),
      ...wildcardCauses(`${at}.apiGroups`, rule.apiGroups, 'API groups'),
      ...required(`${at}.apiVersions`, rule.apiVersions),
      ...wildcardCauses(`${at}.apiVersions`, rule.apiVersions, 'API versions'),
      ...(rule.apiVersions ?? []).flatMap((version, place) =>
        causeIf(`${at}.apiVersions[${place}]`, version === '' && 'Required value', 'FieldValueRequired'),
      ),
      ...required(`${at}.resources`, rule.resources),
      ...resourceCauses(rule.resources ?? [], `${at}.resources`),
      ...resourceNameCauses(rule.resourceNames, `${at}.resourceNames`),
    ];
  });
}

function resourceCauses(resources: readonly string[], path: string): Cause[] {
  const whole = resources.filter((resource) => !resource.includes('/'));
  return [
    ...wildcardCauses(path, whole, 'resources without subresources'),
    ...resources.flatMap((resource, index) =>
      causeIf(`${path}[${index}]`, resource === '' && 'Required value', 'FieldValueRequired'),
    ),
    ...coveredCauses(resources, path),
    ...causeIf(
      path,
      resources.length > 1 &&
        resources.includes('*/*') &&
        `Invalid value: ${JSON.stringify(resources)}: if '*/*' is present, must not specify other resources`,
    ),
  ];
}

/** Refuses a subresource that an earlier wildcard, such as `pods/*`, already matches. */
function coveredCauses(resources: readonly string[], path: string): Cause[] {
  const earlier = new Set<string>();
  return resources.flatMap((entry, index) => {
    const [resource, subresource] = entry.split('/');
    const wildcard = [`${resource}/*`, `*/${subresource}`].find((one) => subresource && earlier.has(one));
    earlier.add(entry);
    return causeIf(`${path}[${index}]`, wildcard && `if '${wildcard}' is present, must not specify ${entry}`);
  });
}

/**
 * The options for compiling the CEL expressions in the `matchConditions` field of an admission webhook or
 * policy.
 */
export const conditionTerms: CelCompileOptions = {
  variables: { object: 'dyn', oldObject: 'dyn', request: 'dyn', authorizer: 'Authorizer' },
  result: 'bool',
};

const maxConditions = 64;

export function conditionCauses(
  conditions: readonly MatchCondition[],
  path: string,
  terms: CelCompileOptions = conditionTerms,
): Cause[] {
  if (conditions.length > maxConditions)
    return [
      { field: path, message: `Too many: ${conditions.length}: must have at most ${maxConditions} items` },
    ];
  const seen = new Set<string>();
  return conditions.flatMap(({ name, expression }, index) => {
    const at = `${path}[${index}]`;
    const isDuplicate = seen.has(name);
    seen.add(name);
    return [
      ...expressionCauses(expression, `${at}.expression`, terms),
      ...(name === ''
        ? causeIf(`${at}.name`, 'Required value', 'FieldValueRequired')
        : causeIf(`${at}.name`, qualifiedNameError(name))),
      ...causeIf(
        `${at}.name`,
        isDuplicate && `Duplicate value: ${JSON.stringify(name)}`,
        'FieldValueDuplicate',
      ),
    ];
  });
}

/** Compiles a CEL expression and returns its validation errors. */
export function expressionCauses(expression: string, path: string, terms: CelCompileOptions): Cause[] {
  if (expression.trim() === '') return causeIf(path, 'Required value', 'FieldValueRequired');
  try {
    compileCel(expression, terms);
    return [];
  } catch (error) {
    return causeIf(
      path,
      `${error instanceof PatchTypeError ? '' : 'compilation failed: '}${firstLineOf(error)}`,
    );
  }
}
