/** Finds the admission policies that apply to a request, and compiles the parts that both kinds of policy have. */

import type { PolicyBinding } from '../../../kinds/admission/binding-fields.ts';
import type { MatchResources } from '../../../kinds/admission/match-resources.ts';
import {
  type AdmissionPolicy,
  type PolicySpec,
  policyTerms,
} from '../../../kinds/admission/policy-fields.ts';
import { operations } from '../../../kinds/admission/request-rules.ts';
import type { KindNames } from '../../../kinds/names.ts';
import type { AnyObject } from '../../../meta/object-meta.ts';
import type { CachedObject } from '../../objects/cached-object.ts';
import type { Expression } from './evaluation.ts';
import { compiled, type Matcher, matchesRequest, matchingForm } from './request-match.ts';
import type { Form, Objects, Subject } from './subject.ts';

export interface CompiledPolicy {
  name: string;
  spec: PolicySpec;
  matcher: Matcher;
  conditions: readonly Expression[];
  variables: readonly (Expression & { name: string })[];
}

/** A policy together with a binding that puts it into effect. */
export interface Bound<P extends CompiledPolicy, B extends PolicyBinding = PolicyBinding> {
  policy: P;
  binding: B;
}

interface PolicySource<P> {
  policyKind: KindNames;
  bindingKind: KindNames;
  /** The cache keeps the result for each policy, so this must be the same function in every call. */
  compile: (policy: AnyObject) => P;
}

/**
 * Returns the policies, with their bindings, whose resource rules match the request, in the order of the bindings'
 * names. Label selectors and match conditions are evaluated later.
 */
export function boundPolicies<P extends CompiledPolicy, B extends PolicyBinding>(
  subject: Subject,
  { policyKind, bindingKind, compile }: PolicySource<P>,
): Bound<P, B>[] {
  const { cache } = subject.call.backend;
  const policies = cache.kind(policyKind);
  return (cache.kind(bindingKind).fact(bindingsIn) as B[]).flatMap((binding) => {
    const policy = policies.get(binding.spec.policyName)?.fact(compile);
    const concerns =
      policy &&
      matchesRequest(policy.matcher, subject) &&
      matchesRequest(matcherOf(binding.spec.matchResources), subject);
    return concerns ? [{ policy, binding }] : [];
  });
}

function bindingsIn(objects: Iterable<CachedObject>): PolicyBinding[] {
  return [...objects].map((object) => object.parse<PolicyBinding>());
}

/** Returns the form in which the policy sees the object, or undefined if a selector of it or its binding fails. */
export function boundForm(
  { policy, binding }: Bound<CompiledPolicy>,
  subject: Subject,
  objects: Objects,
): Form | undefined {
  const form = matchingForm(policy.matcher, subject, objects);
  return form && matchingForm(matcherOf(binding.spec.matchResources), subject, objects) && form;
}

const everything: NonNullable<MatchResources['resourceRules']>[number] = {
  operations: [operations[0]],
  apiGroups: ['*'],
  apiVersions: ['*'],
  resources: ['*/*'],
  scope: '*',
};

/**
 * Converts the `matchResources` of a policy or binding to a matcher. If there are no resource rules, the
 * matcher accepts every resource, so a binding without rules applies to every request that its policy
 * matches.
 */
function matcherOf(match: MatchResources | undefined): Matcher {
  const { resourceRules = [], ...rest }: Partial<MatchResources> = match ?? {};
  const rules = resourceRules.length > 0 ? resourceRules : [everything];
  return { matchPolicy: 'Equivalent', namespaceSelector: {}, objectSelector: {}, ...rest, rules };
}

export function compilePolicy({ metadata, spec }: AdmissionPolicy): CompiledPolicy {
  const terms = policyTerms(spec);
  return {
    name: metadata.name,
    spec,
    matcher: matcherOf(spec.matchConstraints),
    conditions: (spec.matchConditions ?? []).map(({ expression }) => ({
      expression,
      program: compiled(expression, { ...terms, result: 'bool' }),
    })),
    variables: (spec.variables ?? []).map((each) => ({ ...each, program: compiled(each.expression, terms) })),
  };
}
