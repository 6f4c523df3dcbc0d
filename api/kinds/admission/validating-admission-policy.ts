/**
 * ValidatingAdmissionPolicy (admissionregistration.k8s.io/v1): CEL rules that may reject an object before it
 * is stored.
 */

import Type, { type Static } from 'typebox';
import { type Cause, causeIf } from '../../meta/api-error.ts';
import { qualifiedNameError } from '../../meta/names.ts';
import { requiredValue } from '../causes.ts';
import { ageColumn, defineKind, integerColumn, nameColumn } from '../define-kind.ts';
import { anyValue, rules } from '../field-rules.ts';
import { anyConditionsShape, replacedByPatch } from '../kubernetes-shapes.ts';
import { names } from '../names.ts';
import {
  closedObject,
  describedObject,
  list,
  objectShape,
  oneOf,
  optional,
  text,
  withDefault,
} from '../shapes.ts';
import { among, matching, maxItems, maxLength, standardConditions, unique } from '../value-rules.ts';
import { paramKindColumn, policyCauses, policyFields, policyTerms, variablesField } from './policy-fields.ts';
import { expressionCauses } from './request-rules.ts';

const description =
  'CEL rules that validate objects before they are stored. A policy takes effect only through a binding.';

const policyShape = objectShape(names.ValidatingAdmissionPolicy, description, {
  spec: describedObject('The validation rules and the requests that they apply to.', {
    ...policyFields,
    variables: variablesField({ mapKeys: ['name'] }),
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
    paramKindColumn,
    ageColumn,
  ],
  strategy: {
    validate: ({ metadata, spec }) => [...policyCauses(spec), ...validationCauses(metadata.name, spec)],
    validateStatus: ({ status }) => statusCauses(status, 'status'),
  },
});

const fieldCauses = rules<PolicySpec>({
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

function validationCauses(policy: string, spec: PolicySpec): Cause[] {
  const { validations = [], auditAnnotations = [] } = spec;
  const free = policyTerms(spec);
  const none = 'validations or auditAnnotations must contain at least one item';
  return [
    ...fieldCauses(spec, 'spec'),
    ...(validations.length + auditAnnotations.length === 0
      ? [requiredValue('spec.validations', none), requiredValue('spec.auditAnnotations', none)]
      : []),
    ...validations.flatMap((validation, index) => {
      const at = `spec.validations[${index}]`;
      const { expression, message = '', messageExpression } = validation;
      return [
        ...expressionCauses(expression, `${at}.expression`, { ...free, result: 'bool' }),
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
