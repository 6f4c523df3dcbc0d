/** ValidatingAdmissionPolicyBinding (admissionregistration.k8s.io/v1): where and how a policy is enforced. */

import type { Static } from 'typebox';
import { type Cause, causeIf } from '../../meta/api-error.ts';
import { requiredValue } from '../causes.ts';
import { defineKind } from '../define-kind.ts';
import { asSet } from '../kubernetes-shapes.ts';
import { names } from '../names.ts';
import { describedObject, list, objectShape, oneOf, optional } from '../shapes.ts';
import { bindingCauses, bindingColumns, bindingFields } from './binding-fields.ts';

const description = 'Enforces a ValidatingAdmissionPolicy on the matching requests.';

const bindingShape = objectShape(names.ValidatingAdmissionPolicyBinding, description, {
  spec: describedObject('The policy to enforce, and the requests that it applies to.', {
    ...bindingFields(names.ValidatingAdmissionPolicy.kind),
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

export const validatingAdmissionPolicyBindingKind = defineKind<ValidatingAdmissionPolicyBinding>({
  ...names.ValidatingAdmissionPolicyBinding,
  schema: bindingShape,
  columns: bindingColumns,
  strategy: {
    validate: ({ spec }) => [...bindingCauses(spec), ...actionCauses(spec.validationActions ?? [])],
  },
});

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
