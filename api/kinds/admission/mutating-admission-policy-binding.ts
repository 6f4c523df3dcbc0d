/** MutatingAdmissionPolicyBinding (admissionregistration.k8s.io/v1): where a mutating policy applies. */

import type { Static } from 'typebox';
import { defineKind } from '../define-kind.ts';
import { names } from '../names.ts';
import { describedObject, objectShape } from '../shapes.ts';
import { bindingCauses, bindingColumns, bindingFields } from './binding-fields.ts';
import { mutatingPolicyVersions, operationCauses } from './mutating-admission-policy.ts';

const description = 'Applies a MutatingAdmissionPolicy to the matching requests.';

const bindingShape = objectShape(names.MutatingAdmissionPolicyBinding, description, {
  spec: describedObject(
    'The policy to apply, and the requests that it applies to.',
    bindingFields(names.MutatingAdmissionPolicy.kind),
  ),
});

export type MutatingAdmissionPolicyBinding = Static<typeof bindingShape>;

export const mutatingAdmissionPolicyBindingKind = defineKind<MutatingAdmissionPolicyBinding>({
  ...names.MutatingAdmissionPolicyBinding,
  earlierVersions: mutatingPolicyVersions,
  schema: bindingShape,
  columns: bindingColumns,
  strategy: {
    applyDefaults({ apiVersion, spec: { paramRef } }) {
      // The later versions require this field.
      if (paramRef && apiVersion.endsWith('/v1alpha1')) paramRef.parameterNotFoundAction ??= 'Deny';
    },
    validate: ({ spec }) => [
      ...bindingCauses(spec),
      ...operationCauses(spec.matchResources, 'spec.matchResources'),
    ],
  },
});
