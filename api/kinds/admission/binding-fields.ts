/** The fields, columns and rules that the bindings of validating and mutating admission policies share. */

import type { Static } from 'typebox';
import { type Cause, causeIf } from '../../meta/api-error.ts';
import type { KubeObject } from '../../meta/object-meta.ts';
import { forbidden, objectNameCauses, requiredValue } from '../causes.ts';
import { ageColumn, type Column, nameColumn, textColumn } from '../define-kind.ts';
import { exactlyOneOf } from '../kubernetes-shapes.ts';
import {
  atomic,
  closedObject,
  describedObject,
  labelSelectorShape,
  optional,
  text,
  withDefault,
} from '../shapes.ts';
import { anyName, labelSelectorCauses } from '../value-rules.ts';
import { matchCauses, matchResourcesShape } from './match-resources.ts';

export const bindingFields = (policyKind: string) => ({
  policyName: withDefault(text(`The name of the ${policyKind} to enforce.`), ''),
  paramRef: optional(
    atomic(
      describedObject('Selects the parameter objects. The policy is evaluated once for each, as `params`.', {
        name: optional(text('The name of the parameter object.')),
        namespace: optional(
          text('The namespace of the parameter object. Defaults to the namespace of the request.'),
        ),
        selector: optional(labelSelectorShape),
        parameterNotFoundAction: optional(
          exactlyOneOf(
            ['Allow', 'Deny'],
            'Whether to allow or deny the request if no parameter object is found.',
          ),
        ),
      }),
    ),
  ),
  matchResources: optional(matchResourcesShape),
});

const bindingSpecShape = closedObject(bindingFields('policy'));
type BindingSpec = Static<typeof bindingSpecShape>;
export type PolicyBinding = KubeObject & { spec: BindingSpec };
export type ParamRef = NonNullable<BindingSpec['paramRef']>;

export const bindingColumns: readonly Column<PolicyBinding>[] = [
  nameColumn,
  textColumn('PolicyName', 'The name of the bound policy.', ({ spec }) => spec.policyName),
  textColumn('ParamRef', 'The parameter object passed to the policy.', ({ spec: { paramRef } }) =>
    paramRef ? [paramRef.namespace ?? '*', paramRef.name ?? '*'].join('/') : '<unset>',
  ),
  ageColumn,
];

export function bindingCauses({ policyName, paramRef, matchResources }: BindingSpec): Cause[] {
  return [
    ...(policyName === ''
      ? [requiredValue('spec.policyName')]
      : objectNameCauses(policyName, 'spec.policyName')),
    ...(paramRef ? paramCauses(paramRef) : []),
    ...(matchResources ? matchCauses(matchResources, 'spec.matchResources') : []),
  ];
}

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
