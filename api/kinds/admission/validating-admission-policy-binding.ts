/** ValidatingAdmissionPolicyBinding (admissionregistration.k8s.io/v1): where and how a policy is enforced. */

import type { Static } from 'typebox';
import { type Cause, causeIf } from '../../meta/api-error.ts';
import { forbidden, objectNameCauses, requiredValue } from '../causes.ts';
import { ageColumn, defineKind, nameColumn, textColumn } from '../define-kind.ts';
import { asSet } from '../kubernetes-shapes.ts';
import { names } from '../names.ts';
import {
  atomic,
  describedObject,
  labelSelectorShape,
  list,
  objectShape,
  oneOf,
  optional,
  text,
  withDefault,
} from '../shapes.ts';
import { anyName, labelSelectorCauses } from '../value-rules.ts';
import { matchCauses, matchResourcesShape } from './match-resources.ts';

const description = 'Enforces a ValidatingAdmissionPolicy on the matching requests.';

const bindingShape = objectShape(names.ValidatingAdmissionPolicyBinding, description, {
  spec: describedObject('The policy to enforce, and the requests that it applies to.', {
    policyName: withDefault(text('The name of the ValidatingAdmissionPolicy to enforce.'), ''),
    paramRef: optional(
      atomic(
        describedObject(
          'Selects the parameter objects. The policy is evaluated once for each, as `params`.',
          {
            name: optional(text('The name of the parameter object.')),
            namespace: optional(
              text('The namespace of the parameter object. Defaults to the namespace of the request.'),
            ),
            selector: optional(labelSelectorShape),
            parameterNotFoundAction: optional(
              oneOf(
                ['Allow', 'Deny'],
                'Whether to allow or deny the request if no parameter object is found.',
              ),
            ),
          },
        ),
      ),
    ),
    matchResources: optional(matchResourcesShape),
    validationActions: optional(
      asSet(
        list(
          oneOf(['Audit', 'Deny', 'Warn'], 'An enforcement action.'),
          'The actions to take when a request fails validation.',
        ),
      ),
    ),
  }),
});

export type ValidatingAdmissionPolicyBinding = Static<typeof bindingShape>;
export type ParamRef = NonNullable<ValidatingAdmissionPolicyBinding['spec']['paramRef']>;

export const validatingAdmissionPolicyBindingKind = defineKind<ValidatingAdmissionPolicyBinding>({
  ...names.ValidatingAdmissionPolicyBinding,
  schema: bindingShape,
  columns: [
    nameColumn,
    textColumn('PolicyName', 'The name of the bound policy.', ({ spec }) => spec.policyName),
    textColumn('ParamRef', 'The parameter object passed to the policy.', ({ spec: { paramRef } }) =>
      paramRef ? [paramRef.namespace ?? '*', paramRef.name ?? '*'].join('/') : '<unset>',
    ),
    ageColumn,
  ],
  strategy: {
    validate: ({ spec: { policyName, paramRef, matchResources, validationActions = [] } }) => [
      ...(policyName === ''
        ? [requiredValue('spec.policyName')]
        : objectNameCauses(policyName, 'spec.policyName')),
      ...(paramRef ? paramCauses(paramRef) : []),
      ...(matchResources ? matchCauses(matchResources, 'spec.matchResources') : []),
      ...actionCauses(validationActions),
    ],
  },
});

function paramCauses({ name, selector, parameterNotFoundAction }: ParamRef): Cause[] {
  const path = 'spec.paramRef';
  const both = 'name and selector are mutually exclusive';
  return [
    ...(name === undefined && !selector
      ? [requiredValue(path, 'one of name or selector must be specified')]
      : []),
    ...(name !== undefined && selector
      ? [forbidden(`${path}.name`, both), forbidden(`${path}.selector`, both)]
      : []),
    ...causeIf(`${path}.name`, name !== undefined && anyName(name)),
    ...labelSelectorCauses(selector, `${path}.selector`),
    ...(parameterNotFoundAction === undefined ? [requiredValue(`${path}.parameterNotFoundAction`)] : []),
  ];
}

function actionCauses(actions: readonly string[]): Cause[] {
  const path = 'spec.validationActions';
  if (actions.length === 0) return [requiredValue(path, 'at least one validation action is required')];
  return [
    ...actions.flatMap((action, index) =>
      causeIf(
        `${path}[${index}]`,
        actions.indexOf(action) < index && `Duplicate value: ${JSON.stringify(action)}`,
        'FieldValueDuplicate',
      ),
    ),
    ...causeIf(
      path,
      actions.includes('Deny') &&
        actions.includes('Warn') &&
        `Invalid value: ${JSON.stringify(actions)}: must not contain both Deny and Warn (repeating the same validation failure information in the API response and headers serves no purpose)`,
    ),
  ];
}
