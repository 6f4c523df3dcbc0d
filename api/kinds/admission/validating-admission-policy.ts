/**
 * ValidatingAdmissionPolicy (admissionregistration.k8s.io/v1): CEL rules that may reject an object before it
 * is stored.
 */

import Type, { type Static } from 'typebox';
import { type Cause, causeIf } from '../../meta/api-error.ts';
import { qualifiedNameError } from '../../meta/names.ts';
import { requiredValue } from '../causes.ts';
import type { CelCompileOptions } from '../custom/cel-program.ts';
import { ageColumn, defineKind, integerColumn, nameColumn, textColumn } from '../define-kind.ts';
import { anyValue, rules } from '../field-rules.ts';
import { anyConditionsShape, replacedByPatch } from '../kubernetes-shapes.ts';
import { names } from '../names.ts';
import {
  atomic,
  atomicObject,
  closedObject,
  describedObject,
  list,
  objectShape,
  oneOf,
  optional,
  text,
  withDefault,
} from '../shapes.ts';
import {
  among,
  dnsSubdomain,
  letterFirstLabel,
  matching,
  maxItems,
  maxLength,
  standardConditions,
  unique,
} from '../value-rules.ts';
import { matchCauses, matchResourcesShape } from './match-resources.ts';
import {
  conditionCauses,
  conditionTerms,
  expressionCauses,
  failurePolicyField,
  matchConditionsShape,
} from './request-rules.ts';

const description =
  'CEL rules that validate objects before they are stored. A policy takes effect only through a binding.';

const policyShape = objectShape(names.ValidatingAdmissionPolicy, description, {
  spec: describedObject('The validation rules and the requests that they apply to.', {
    paramKind: optional(
      atomic(
        describedObject('The kind of the objects that expressions can access as `params`.', {
          apiVersion: withDefault(text('The API group and version of the parameter objects.'), ''),
          kind: withDefault(text('The kind of the parameter objects.'), ''),
        }),
      ),
    ),
    matchConstraints: optional(matchResourcesShape),
    matchConditions: optional(matchConditionsShape),
    variables: optional(
      list(
        atomicObject({
          name: withDefault(
            text('The name of the variable. Expressions access it as `variables.<name>`.'),
            '',
          ),
          expression: withDefault(text('A CEL expression.'), ''),
        }),
        'Named values that expressions can share. A variable may refer to earlier variables.',
        { mapKeys: ['name'] },
      ),
    ),
    validations: optional(
      list(
        closedObject({
          expression: withDefault(
            text('A CEL expression that must evaluate to true for the request to be admitted.'),
            '',
          ),
          message: optional(text('The message to return when validation fails.')),
          messageExpression: optional(
            text('A CEL expression that computes the message to return when validation fails.'),
          ),
          reason: optional(
            oneOf(
              ['Forbidden', 'Invalid', 'RequestEntityTooLarge', 'Unauthorized'],
              'The status reason to return when validation fails.',
            ),
          ),
        }),
        'The CEL rules that requests must satisfy.',
      ),
    ),
    auditAnnotations: optional(
      list(
        closedObject({
          key: text('The key of the audit annotation, which is recorded as `<policy>/<key>`.'),
          valueExpression: withDefault(
            text('A CEL expression that evaluates to the annotation value, or to null to omit it.'),
            '',
          ),
        }),
        'Annotations to add to the audit log entry of the request.',
      ),
    ),
    failurePolicy: failurePolicyField,
  }),
  status: withDefault(
    closedObject({
      observedGeneration: optional(Type.Integer()),
      typeChecking: optional(
        describedObject('Type checking results. Gantry does not populate this field.', {
          expressionWarnings: optional(
            list(
              closedObject({
                fieldRef: optional(text('The path of the field that holds the expression.')),
                warning: optional(text('The warning.')),
              }),
              'The warnings about the expressions.',
            ),
          ),
        }),
      ),
      conditions: optional(replacedByPatch(anyConditionsShape)),
    }),
    {},
  ),
});

export type ValidatingAdmissionPolicy = Static<typeof policyShape>;
type PolicySpec = ValidatingAdmissionPolicy['spec'];

export const validatingAdmissionPolicyKind = defineKind<ValidatingAdmissionPolicy>({
  ...names.ValidatingAdmissionPolicy,
  schema: policyShape,
  columns: [
    nameColumn,
    integerColumn(
      'Validations',
      'The number of validations in the policy.',
      ({ spec }) => spec.validations?.length ?? 0,
    ),
    textColumn('ParamKind', 'The kind of the parameter objects of the policy.', ({ spec: { paramKind } }) =>
      paramKind ? `${paramKind.apiVersion}/${paramKind.kind}` : '<unset>',
    ),
    ageColumn,
  ],
  strategy: {
    validate: ({ metadata, spec }) => policyCauses(metadata.name, spec),
    validateStatus: ({ status }) => statusCauses(status, 'status'),
  },
});

/**
 * Returns the CEL variables that a policy's expressions may use. `known` limits how many entries of
 * `spec.variables` are included, counting from the first. By default, all are included.
 */
export function policyTerms(
  { paramKind, variables = [] }: PolicySpec,
  known = variables.length,
): CelCompileOptions {
  const properties = Object.fromEntries(variables.slice(0, known).map(({ name }) => [name, {}]));
  return {
    ...conditionTerms,
    variables: {
      ...conditionTerms.variables,
      ...(paramKind ? { params: 'dyn' } : {}),
      namespaceObject: 'dyn',
      variables: 'dyn',
    },
    schemas: { variables: { properties } },
  };
}

function apiVersionProblem(apiVersion: string) {
  const [version = '', group = '', ...rest] = apiVersion.split('/').reverse();
  if (rest.length > 0) return 'must be a version, or a group and a version';
  return letterFirstLabel(version) || (group !== '' && dnsSubdomain(group));
}

const fieldCauses = rules<PolicySpec>({
  paramKind: {
    'apiVersion!': apiVersionProblem,
    'kind!': (kind: string) => letterFirstLabel(kind.toLowerCase()),
  },
  'validations[]': { reason: among('Forbidden', 'Invalid', 'RequestEntityTooLarge') },
  auditAnnotations: [maxItems(20), unique('key'), { '[]': { valueExpression: maxLength(5 * 1024) } }],
});

const statusCauses = rules<ValidatingAdmissionPolicy['status']>({
  conditions: standardConditions,
  typeChecking: {
    'expressionWarnings[]': {
      'warning!': anyValue,
      'fieldRef!': matching(
        /^(?!\.*\/)[\w.[\]/-]+$/,
        'the path of a field, such as spec.validations[0].expression',
      ),
    },
  },
});

function policyCauses(policy: string, spec: PolicySpec): Cause[] {
  const { matchConstraints, matchConditions = [], variables = [], validations = [] } = spec;
  const { auditAnnotations = [] } = spec;
  const { result: _bool, ...free } = policyTerms(spec);
  const none = 'validations or auditAnnotations must contain at least one item';
  return [
    ...fieldCauses(spec, 'spec'),
    ...(matchConstraints
      ? matchCauses(matchConstraints, 'spec.matchConstraints')
      : [requiredValue('spec.matchConstraints')]),
    ...(matchConstraints && !matchConstraints.resourceRules?.length
      ? [requiredValue('spec.matchConstraints.resourceRules')]
      : []),
    ...conditionCauses(matchConditions, 'spec.matchConditions', { ...policyTerms(spec, 0) }),
    ...variables.flatMap(({ name, expression }, index) => {
      const at = `spec.variables[${index}]`;
      const { result, ...terms } = policyTerms(spec, index);
      return [
        ...(name === '' ? [requiredValue(`${at}.name`, 'name is not specified')] : []),
        ...causeIf(
          `${at}.name`,
          name !== '' && !/^[A-Za-z_]\w*$/.test(name) && 'name is not a valid CEL identifier',
        ),
        ...expressionCauses(expression, `${at}.expression`, terms),
      ];
    }),
    ...(validations.length + auditAnnotations.length === 0
      ? [requiredValue('spec.validations', none), requiredValue('spec.auditAnnotations', none)]
      : []),
    ...validations.flatMap((validation, index) => {
      const at = `spec.validations[${index}]`;
      const { expression, message = '', messageExpression } = validation;
      return [
        ...expressionCauses(expression, `${at}.expression`, policyTerms(spec)),
        ...(messageExpression === undefined
          ? []
          : expressionCauses(messageExpression, `${at}.messageExpression`, { ...free, result: 'string' })),
        ...causeIf(`${at}.message`, message.includes('\n') && 'must not contain line breaks'),
      ];
    }),
    ...auditAnnotations.flatMap(({ key, valueExpression }, index) => {
      const at = `spec.auditAnnotations[${index}]`;
      return [
        ...causeIf(`${at}.key`, qualifiedNameError(`${policy}/${key}`)),
        ...expressionCauses(valueExpression, `${at}.valueExpression`, {
          ...free,
          result: 'string',
          allowsNull: true,
        }),
      ];
    }),
  ];
}
