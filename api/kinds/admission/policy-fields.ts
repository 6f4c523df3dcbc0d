/** The fields, columns and rules that validating and mutating admission policies share. */

import type { Static } from 'typebox';
import { type Cause, causeIf } from '../../meta/api-error.ts';
import type { KubeObject } from '../../meta/object-meta.ts';
import { requiredValue } from '../causes.ts';
import type { CelCompileOptions } from '../custom/cel-program.ts';
import { type Column, textColumn } from '../define-kind.ts';
import { rules } from '../field-rules.ts';
import {
  atomic,
  atomicObject,
  closedObject,
  describedObject,
  list,
  optional,
  text,
  withDefault,
} from '../shapes.ts';
import { dnsSubdomain, letterFirstLabel } from '../value-rules.ts';
import { matchCauses, matchResourcesShape } from './match-resources.ts';
import {
  conditionCauses,
  conditionTerms,
  expressionCauses,
  failurePolicyField,
  matchConditionsShape,
} from './request-rules.ts';

/** Returns the schema of a policy's `variables`. Only those of a validating policy are merged by key. */
export const variablesField = (options: { mapKeys?: string[] } = {}) =>
  optional(
    list(
      atomicObject({
        name: withDefault(text('The name of the variable. Expressions access it as `variables.<name>`.'), ''),
        expression: withDefault(text('A CEL expression.'), ''),
      }),
      'Named values that expressions can share. A variable may refer to earlier variables.',
      options,
    ),
  );

export const policyFields = {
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
  variables: variablesField(),
  failurePolicy: failurePolicyField,
};

const policySpecShape = closedObject(policyFields);
export type PolicySpec = Static<typeof policySpecShape>;
export type AdmissionPolicy = KubeObject & { spec: PolicySpec };

export const paramKindColumn: Column<AdmissionPolicy> = textColumn(
  'ParamKind',
  'The kind of the parameter objects of the policy.',
  ({ spec: { paramKind } }) => (paramKind ? `${paramKind.apiVersion}/${paramKind.kind}` : '<unset>'),
);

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

const paramKindCauses = rules<PolicySpec>({
  paramKind: {
    'apiVersion!': apiVersionProblem,
    'kind!': (kind: string) => letterFirstLabel(kind.toLowerCase()),
  },
});

export function policyCauses(spec: PolicySpec): Cause[] {
  const { matchConstraints, matchConditions = [], variables = [] } = spec;
  return [
    ...paramKindCauses(spec, 'spec'),
    ...(matchConstraints
      ? matchCauses(matchConstraints, 'spec.matchConstraints')
      : [requiredValue('spec.matchConstraints')]),
    ...(matchConstraints && !matchConstraints.resourceRules?.length
      ? [requiredValue('spec.matchConstraints.resourceRules')]
      : []),
    ...conditionCauses(matchConditions, 'spec.matchConditions', { ...policyTerms(spec, 0), result: 'bool' }),
    ...variables.flatMap(({ name, expression }, index) => {
      const at = `spec.variables[${index}]`;
      return [
        ...(name === '' ? [requiredValue(`${at}.name`, 'name is not specified')] : []),
        ...causeIf(
          `${at}.name`,
          name !== '' && !/^[A-Za-z_]\w*$/.test(name) && 'name is not a valid CEL identifier',
        ),
        ...expressionCauses(expression, `${at}.expression`, policyTerms(spec, index)),
      ];
    }),
  ];
}
