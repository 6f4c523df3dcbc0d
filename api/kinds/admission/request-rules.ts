/**
 * Which requests something is asked about, before what they write is stored: rules, selectors and conditions, the same
 * for webhooks and for policies.
 */
import type { Static } from 'typebox';
import { messageOf } from '../../../lib/errors.ts';
import { type Cause, causeIf } from '../../meta/api-error.ts';
import { qualifiedNameError } from '../../meta/names.ts';
import { type CelTerms, compileCel } from '../custom/cel-program.ts';
import { closedObject, labelSelectorShape, list, oneOf, optional, text, withDefault } from '../shapes.ts';

export const operations = ['*', 'CONNECT', 'CREATE', 'DELETE', 'UPDATE'] as const;
export type Operation = Exclude<(typeof operations)[number], '*'>;

const words = (description: string) => optional(list(text(''), description));

const ruleFields = {
  operations: optional(list(oneOf(operations, 'What is done.'), 'What is done; `*` is everything.')),
  apiGroups: words('API groups; `*` are all.'),
  apiVersions: words('API versions; `*` are all.'),
  resources: words('`pods`, `pods/status`, `pods/*`, `*/scale`, `*` or `*/*`.'),
  scope: withDefault(
    oneOf(['*', 'Cluster', 'Namespaced'], 'Whether objects in namespaces are meant, or those in none.'),
    '*',
  ),
};

export const rulesShape = list(closedObject(ruleFields), 'What is asked about: one of them must match.');

export const namedRulesShape = list(
  closedObject({ ...ruleFields, resourceNames: words('Only objects of these names.') }),
  'What is asked about: one of them must match.',
);

export const matchConditionsShape = list(
  closedObject({
    name: withDefault(text('What errors call it.'), ''),
    expression: withDefault(text('A CEL expression that gives true or false.'), ''),
  }),
  'What must be true of a request, beside the rules.',
  { mapKeys: ['name'] },
);

export const matchPolicyField = withDefault(
  oneOf(['Equivalent', 'Exact'], 'Equivalent: also requests for the same objects in another version.'),
  'Equivalent',
);

export const failurePolicyField = withDefault(
  oneOf(['Fail', 'Ignore'], 'Whether a request is refused when there is no answer.'),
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

const alone = (path: string, given: readonly string[] = [], what: string): Cause[] =>
  causeIf(
    path,
    given.length > 1 &&
      given.includes('*') &&
      `Invalid value: ${JSON.stringify(given)}: if '*' is present, must not specify other ${what}`,
  );

export function ruleCauses(rules: readonly RequestRule[], path: string): Cause[] {
  return rules.flatMap((rule, index) => {
    const at = `${path}[${index}]`;
    return [
      ...required(`${at}.operations`, rule.operations),
      ...alone(`${at}.operations`, rule.operations, 'operations'),
      ...required(`${at}.apiGroups`, rule.apiGroups),
      ...alone(`${at}.apiGroups`, rule.apiGroups, 'API groups'),
      ...required(`${at}.apiVersions`, rule.apiVersions),
      ...alone(`${at}.apiVersions`, rule.apiVersions, 'API versions'),
      ...(rule.apiVersions ?? []).flatMap((version, each) =>
        causeIf(`${at}.apiVersions[${each}]`, version === '' && 'Required value', 'FieldValueRequired'),
      ),
      ...required(`${at}.resources`, rule.resources),
      ...resourceCauses(rule.resources ?? [], `${at}.resources`),
    ];
  });
}

function resourceCauses(resources: readonly string[], path: string): Cause[] {
  const whole = resources.filter((resource) => !resource.includes('/'));
  return [
    ...alone(path, whole, 'resources without subresources'),
    ...resources.flatMap((resource, index) =>
      causeIf(`${path}[${index}]`, resource === '' && 'Required value', 'FieldValueRequired'),
    ),
    ...causeIf(
      path,
      resources.length > 1 &&
        resources.includes('*/*') &&
        `Invalid value: ${JSON.stringify(resources)}: if '*/*' is present, must not specify other resources`,
    ),
  ];
}

/** What conditions may speak of. */
export const conditionTerms: CelTerms = {
  variables: { object: 'dyn', oldObject: 'dyn', request: 'dyn', authorizer: 'Authorizer' },
  result: 'bool',
};

const maxConditions = 64;

export function conditionCauses(
  conditions: readonly MatchCondition[],
  path: string,
  terms: CelTerms = conditionTerms,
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

/** What is wrong with a CEL expression. */
export function expressionCauses(expression: string, path: string, terms: CelTerms): Cause[] {
  if (expression.trim() === '') return causeIf(path, 'Required value', 'FieldValueRequired');
  try {
    compileCel(expression, terms);
    return [];
  } catch (error) {
    return causeIf(path, `compilation failed: ${messageOf(error).split('\n', 1)[0]}`);
  }
}
