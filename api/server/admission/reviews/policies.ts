/**
 * Evaluates ValidatingAdmissionPolicies, once for each binding and each of the binding's parameter objects.
 */

import { firstLineOf } from '../../../../lib/errors.ts';
import type { MatchResources } from '../../../kinds/admission/match-resources.ts';
import { operations } from '../../../kinds/admission/request-rules.ts';
import {
  policyTerms,
  type ValidatingAdmissionPolicy,
} from '../../../kinds/admission/validating-admission-policy.ts';
import type { ValidatingAdmissionPolicyBinding } from '../../../kinds/admission/validating-admission-policy-binding.ts';
import type { CelProgram } from '../../../kinds/custom/cel-program.ts';
import { celValue } from '../../../kinds/custom/cel-values.ts';
import { names } from '../../../kinds/names.ts';
import { ApiError, type Reason } from '../../../meta/api-error.ts';
import type { AnyObject } from '../../../meta/object-meta.ts';
import type { CachedObject } from '../../objects/cached-object.ts';
import { qualified } from '../../objects/object-lifecycle.ts';
import { normalCopy } from '../../protobuf/normal-form.ts';
import type { WatchCache } from '../../watch/watch-cache.ts';
import { namespaceLabels, policyParentOf } from '../previews.ts';
import { admissionRequest } from './admission-request.ts';
import { variablesOf } from './cel-variables.ts';
import { type CelVariables, Evaluation } from './evaluation.ts';
import { type Params, paramsOf } from './policy-params.ts';
import { type Condition, compiled, type Matcher, matchesRequest, matchingForm } from './request-match.ts';
import type { Objects, Subject } from './subject.ts';

type PolicySpec = ValidatingAdmissionPolicy['spec'];

interface Expression {
  expression: string;
  program: CelProgram;
}

interface Rule extends Expression {
  message: string | undefined;
  messageProgram: CelProgram | undefined;
  reason: Reason;
}

interface Policy {
  name: string;
  spec: PolicySpec;
  matcher: Matcher;
  conditions: readonly Condition[];
  variables: readonly (Expression & { name: string })[];
  rules: readonly Rule[];
  annotations: readonly (Expression & { key: string })[];
}

/** A policy together with a binding that puts it into effect. */
export interface BoundPolicy {
  policy: Policy;
  binding: ValidatingAdmissionPolicyBinding;
}

/**
 * Returns the admission policies, with their bindings, whose resource rules match the request. Label
 * selectors and match conditions are evaluated later.
 */
export function policiesFor(cache: WatchCache, subject: Subject): BoundPolicy[] {
  const bindings = cache.kind(names.ValidatingAdmissionPolicyBinding).fact(bindingsIn);
  const policies = cache.kind(names.ValidatingAdmissionPolicy);
  return bindings.flatMap((binding) => {
    const policy = policies.get(binding.spec.policyName)?.fact(compilePolicy);
    const concerns =
      policy &&
      matchesRequest(policy.matcher, subject) &&
      matchesRequest(matcherOf(binding.spec.matchResources), subject);
    return concerns ? [{ policy, binding }] : [];
  });
}

function bindingsIn(objects: Iterable<CachedObject>): ValidatingAdmissionPolicyBinding[] {
  return [...objects].map((object) => object.parse<ValidatingAdmissionPolicyBinding>());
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

function compilePolicy(object: AnyObject): Policy {
  const { metadata, spec } = object as ValidatingAdmissionPolicy;
  const terms = policyTerms(spec);
  const { result: _bool, ...free } = terms;
  const text = { ...free, result: 'string' } as const;
  return {
    name: metadata.name,
    spec,
    matcher: matcherOf(spec.matchConstraints),
    conditions: (spec.matchConditions ?? []).map((each) => ({
      ...each,
      program: compiled(each.expression, terms),
    })),
    variables: (spec.variables ?? []).map((each) => ({ ...each, program: compiled(each.expression, free) })),
    rules: (spec.validations ?? []).map(({ expression, message, messageExpression, reason = 'Invalid' }) => ({
      expression,
      message,
      reason,
      program: compiled(expression, terms),
      messageProgram: messageExpression === undefined ? undefined : compiled(messageExpression, text),
    })),
    annotations: (spec.auditAnnotations ?? []).map(({ key, valueExpression: expression }) => ({
      key,
      expression,
      program: compiled(expression, free),
    })),
  };
}

interface Failure {
  message: string;
  reason: Reason;
  /** The index of the failed rule in the policy's `spec.validations`. */
  index: number;
}

/**
 * Evaluates the policies. Throws an ApiError with the message and reason of the first failed validation whose
 * binding has the Deny action.
 */
export async function checkPolicies(
  bound: readonly BoundPolicy[],
  subject: Subject,
  objects: Objects,
): Promise<void> {
  const denials: Failure[] = [];
  for (const each of bound) {
    const form = matchingForm(each.policy.matcher, subject, objects);
    if (!form || !matchingForm(matcherOf(each.binding.spec.matchResources), subject, objects)) continue;
    const params = await paramsOf(each.policy.spec.paramKind, each.binding.spec.paramRef, subject);
    if ('problem' in params) {
      // As in Kubernetes, only the failure policy decides here, whatever the binding's actions are.
      const title = params.isOfPolicy ? `ValidatingAdmissionPolicy '${each.policy.name}'` : titleOf(each);
      if (each.policy.spec.failurePolicy === 'Fail')
        denials.push({ message: `${title} denied request: ${params.problem}`, reason: 'Invalid', index: 0 });
      continue;
    }
    const request = admissionRequest(subject, form, (await form.convert?.(objects)) ?? objects);
    for (const failure of failuresOf(each, subject, { params, variables: variablesOf(subject, request) }))
      if (applyValidationActions(each, subject, failure))
        denials.push({ ...failure, message: `${titleOf(each)} denied request: ${failure.message}` });
  }
  if (denials[0]) throw denied(subject, denials[0]);
}

function titleOf({ policy, binding }: BoundPolicy): string {
  return `ValidatingAdmissionPolicy '${policy.name}' with binding '${binding.metadata.name}'`;
}

const auditKey = 'validation.policy.admission.k8s.io/validation_failure';

/**
 * Handles a request that failed a ValidatingAdmissionPolicy. The policy's binding lists the actions to take.
 * This function carries out Warn and Audit, and returns true if the actions include Deny.
 */
function applyValidationActions(bound: BoundPolicy, { call }: Subject, { message, index }: Failure): boolean {
  const { validationActions = [] } = bound.binding.spec;
  if (validationActions.includes('Warn'))
    call.warnings.push(`Validation failed for ${titleOf(bound)}: ${message}`);
  if (validationActions.includes('Audit')) {
    const { annotations } = call.audit;
    const entry = {
      message,
      policy: bound.policy.name,
      binding: bound.binding.metadata.name,
      expressionIndex: index,
      validationActions,
    };
    annotations[auditKey] = JSON.stringify([...JSON.parse(annotations[auditKey] ?? '[]'), entry]);
  }
  return validationActions.includes('Deny');
}

function failuresOf(
  { policy }: BoundPolicy,
  subject: Subject,
  { params, variables }: { params: Params; variables: CelVariables },
): Failure[] {
  const { namespace = '', call } = subject;
  const own = call.backend.cache.kind(names.Namespace).get(namespace)?.parse() ?? null;
  const parent = policyParentOf(call, namespace);
  // An expression can choose its rules by a label of the parent that the preview does not get.
  const labels = parent && { ...namespaceLabels(call, parent), ...own?.metadata.labels };
  const shown = own && labels ? { ...own, metadata: { ...own.metadata, labels } } : own;
  const known = { ...variables, namespaceObject: celValue({}, shown && normalCopy(shown)) };
  return params.flatMap((each) =>
    brokenRules(
      policy,
      subject,
      new Evaluation({ ...known, params: celValue({}, each && normalCopy(each)) }),
    ),
  );
}

function brokenRules(policy: Policy, { call }: Subject, evaluation: Evaluation): Failure[] {
  const isStrict = policy.spec.failurePolicy === 'Fail';
  const attempt = ({ expression, program }: Expression): { value: unknown } | { error: string } => {
    try {
      return { value: evaluation.run(program) };
    } catch (error) {
      return { error: `expression '${expression}' resulted in error: ${firstLineOf(error)}` };
    }
  };
  evaluation.define(policy.variables);
  const conditions = policy.conditions.map(attempt);
  if (conditions.some((outcome) => 'value' in outcome && outcome.value !== true)) return [];
  const unclear = conditions.find((outcome) => 'error' in outcome);
  if (unclear) return isStrict ? [{ message: unclear.error, reason: 'Invalid', index: 0 }] : [];
  for (const annotation of policy.annotations) {
    const outcome = attempt(annotation);
    if ('value' in outcome && typeof outcome.value === 'string')
      call.audit.annotations[`${policy.name}/${annotation.key}`] = outcome.value;
  }
  return policy.rules.flatMap((rule, index): Failure[] => {
    const outcome = attempt(rule);
    if ('error' in outcome) return isStrict ? [{ message: outcome.error, reason: 'Invalid', index }] : [];
    if (outcome.value === true) return [];
    const messageOutcome = rule.messageProgram && attempt({ expression: '', program: rule.messageProgram });
    const text =
      messageOutcome && 'value' in messageOutcome && typeof messageOutcome.value === 'string'
        ? messageOutcome.value.trim()
        : '';
    return [
      {
        message: text || rule.message || `failed expression: ${rule.expression}`,
        reason: rule.reason,
        index,
      },
    ];
  });
}

function denied({ call, name }: Subject, { message, reason }: Failure): ApiError {
  const { group, plural } = call.served.kind;
  return new ApiError(
    reason,
    `${qualified({ group, plural })} ${JSON.stringify(name)} is forbidden: ${message}`,
    {
      name,
      ...(group === '' ? {} : { group }),
      kind: plural,
      causes: [{ field: '', message }],
    },
  );
}
