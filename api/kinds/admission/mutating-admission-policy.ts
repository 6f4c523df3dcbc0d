/**
 * MutatingAdmissionPolicy (admissionregistration.k8s.io/v1): CEL expressions that change an object before it is
 * stored.
 */

import type { Static } from 'typebox';
import { type Cause, causeIf } from '../../meta/api-error.ts';
import { requiredValue, unsupported } from '../causes.ts';
import type { CelCompileOptions } from '../custom/cel-program.ts';
import { ageColumn, defineKind, integerColumn, nameColumn } from '../define-kind.ts';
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
import type { MatchResources } from './match-resources.ts';
import {
  type PolicySpec,
  paramKindColumn,
  policyCauses,
  policyFields,
  policyTerms,
} from './policy-fields.ts';
import { expressionCauses } from './request-rules.ts';

const description =
  'CEL expressions that change objects before they are stored. A policy takes effect only through a binding.';

const mutationShape = closedObject({
  patchType: optional(
    oneOf(
      ['ApplyConfiguration', 'JSONPatch'],
      'Which of the other two fields describes the change. Required.',
    ),
  ),
  applyConfiguration: optional(
    describedObject('Fields to merge into the object, as server-side apply does.', {
      expression: withDefault(
        text(
          'A CEL expression that evaluates to an Object, such as `Object{spec: Object.spec{replicas: 2}}`. It may not set atomic lists, maps or structs.',
        ),
        '',
      ),
    }),
  ),
  jsonPatch: optional(
    describedObject('A JSON patch to apply to the object.', {
      expression: withDefault(
        text(
          'A CEL expression that evaluates to a list of operations, such as `[JSONPatch{op: "add", path: "/spec/replicas", value: 2}]`. If a `test` operation fails, the patch changes nothing.',
        ),
        '',
      ),
    }),
  ),
});

const policyShape = objectShape(names.MutatingAdmissionPolicy, description, {
  spec: describedObject('The mutations and the requests that they apply to.', {
    ...policyFields,
    mutations: optional(
      list(mutationShape, 'The changes to make, in order. Each sees the result of the previous one.'),
    ),
    reinvocationPolicy: optional(
      oneOf(
        ['IfNeeded', 'Never'],
        'Whether to run the policy a second time, after the other policies and the mutating webhooks. Required.',
      ),
    ),
  }),
});

export type MutatingAdmissionPolicy = Static<typeof policyShape>;
export type Mutation = Static<typeof mutationShape>;

/** The versions in which Kubernetes 1.32 to 1.35 serve mutating policies and their bindings. */
export const mutatingPolicyVersions: readonly string[] = ['v1beta1', 'v1alpha1'];

export const mutatingAdmissionPolicyKind = defineKind<MutatingAdmissionPolicy>({
  ...names.MutatingAdmissionPolicy,
  earlierVersions: mutatingPolicyVersions,
  schema: policyShape,
  columns: [
    nameColumn,
    integerColumn(
      'Mutations',
      'The number of mutations in the policy.',
      ({ spec }) => spec.mutations?.length ?? 0,
    ),
    paramKindColumn,
    ageColumn,
  ],
  strategy: {
    validate: ({ spec }) => [
      ...policyCauses(spec),
      ...operationCauses(spec.matchConstraints, 'spec.matchConstraints'),
      ...(spec.mutations?.length
        ? spec.mutations.flatMap((mutation, index) =>
            mutationCauses(spec, mutation, `spec.mutations[${index}]`),
          )
        : [requiredValue('spec.mutations', 'mutations must contain at least one item')]),
      ...(spec.reinvocationPolicy ? [] : [requiredValue('spec.reinvocationPolicy')]),
    ],
  },
});

/** For each patch type, the field that holds its expression, and the type of that expression. */
const patchTypes = {
  ApplyConfiguration: { field: 'applyConfiguration', result: 'Object' },
  JSONPatch: { field: 'jsonPatch', result: 'list<JSONPatch>' },
} as const;

/** Returns the expression of a mutation, and the options to compile it with. */
export function expressionOf(spec: PolicySpec, mutation: Mutation): [string, CelCompileOptions] {
  const { field, result } = patchTypes[mutation.patchType!];
  return [mutation[field]?.expression ?? '', { ...policyTerms(spec), result }];
}

function mutationCauses(spec: PolicySpec, mutation: Mutation, path: string): Cause[] {
  const { patchType } = mutation;
  if (!patchType) return [requiredValue(`${path}.patchType`)];
  const [expression, terms] = expressionOf(spec, mutation);
  return Object.entries(patchTypes).flatMap(([type, { field }]) => {
    const at = `${path}.${field}`;
    if (type !== patchType)
      return causeIf(
        at,
        mutation[field] &&
          `Invalid value: "{${field}}": must not be specified when patchType is ${patchType}`,
      );
    return mutation[field]
      ? expressionCauses(expression, `${at}.expression`, terms)
      : [requiredValue(at, `must be specified when patchType is ${patchType}`)];
  });
}

/** Refuses the operation DELETE, which has no object to change. */
export function operationCauses(match: MatchResources | undefined, path: string): Cause[] {
  return match?.resourceRules?.some(({ operations }) => operations?.includes('DELETE'))
    ? [unsupported(`${path}.resourceRules.operations`, 'DELETE', ['*', 'CONNECT', 'CREATE', 'UPDATE'])]
    : [];
}
