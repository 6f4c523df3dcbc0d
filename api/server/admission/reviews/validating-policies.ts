/**
 * Evaluates ValidatingAdmissionPolicies, once for each binding and each of the binding's parameter objects.
 */

import { policyTerms } from '../../../kinds/admission/policy-fields.ts';
import type { ValidatingAdmissionPolicy } from '../../../kinds/admission/validating-admission-policy.ts';
import type { ValidatingAdmissionPolicyBinding } from '../../../kinds/admission/validating-admission-policy-binding.ts';
import type { CelProgram } from '../../../kinds/custom/cel-program.ts';
import { names } from '../../../kinds/names.ts';
import { ApiError, type Reason } from '../../../meta/api-error.ts';
import type { AnyObject } from '../../../meta/object-meta.ts';
import { qualified } from '../../objects/object-lifecycle.ts';
import { admissionRequest } from './admission-request.ts';
import {
  type Bound,
  boundForm,
  boundPolicies,
  type CompiledPolicy,
  compilePolicy,
} from './bound-policies.ts';
import { policyVariablesOf, variablesOf } from './cel-variables.ts';
import { Evaluation, type Expression } from './evaluation.ts';
import { paramsOf } from './policy-params.ts';
import { compiled } from './request-match.ts';
import type { Objects, Subject } from './subject.ts';

interface Rule extends Expression {
  message: string | undefined;
  messageProgram: CelProgram | undefined;
  reason: Reason;
}

interface Policy extends CompiledPolicy {
  rules: readonly Rule[];
  annotations: readonly (Expression & { key: string })[];
}

export type BoundPolicy = Bound<Policy, ValidatingAdmissionPolicyBinding>;

export function validatingPoliciesFor(subject: Subject): BoundPolicy[] {
  return boundPolicies(subject, {
    policyKind: names.ValidatingAdmissionPolicy,
    bindingKind: names.ValidatingAdmissionPolicyBinding,
    compile,
  });
}

function compile(object: AnyObject): Policy {
  const policy = object as ValidatingAdmissionPolicy;
  const { spec } = policy;
  const free = policyTerms(spec);
  const text = { ...free, result: 'string' } as const;
  return {
    ...compilePolicy(policy),
    rules: (spec.validations ?? []).map(({ expression, message, messageExpression, reason = 'Invalid' }) => ({
      expression,
      message,
      reason,
      program: compiled(expression, { ...free, result: 'bool' }),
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
    const form = boundForm(each, subject, objects);
    if (!form) continue;
    const params = await paramsOf(each.policy.spec.paramKind, each.binding.spec.paramRef, subject);
    if ('problem' in params) {
      // As in Kubernetes, only the failure policy decides here, whatever the binding's actions are.
      const title = params.isOfPolicy ? `ValidatingAdmissionPolicy '${each.policy.name}'` : titleOf(each);
      if (each.policy.spec.failurePolicy === 'Fail')
        denials.push({ message: `${title} denied request: ${params.problem}`, reason: 'Invalid', index: 0 });
      continue;
    }
    const request = admissionRequest(subject, form, (await form.convert?.(objects)) ?? objects);
    const variables = variablesOf(subject, request);
    const failures = params.flatMap((one) =>
      brokenRules(each.policy, subject, new Evaluation({ ...variables, ...policyVariablesOf(subject, one) })),
    );
    for (const failure of failures)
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

function brokenRules(policy: Policy, { call }: Subject, evaluation: Evaluation): Failure[] {
  const isStrict = policy.spec.failurePolicy === 'Fail';
  evaluation.define(policy.variables);
  const match = evaluation.match(policy.conditions);
  if (match !== true) return match && isStrict ? [{ message: match.error, reason: 'Invalid', index: 0 }] : [];
  for (const annotation of policy.annotations) {
    const outcome = evaluation.attempt(annotation);
    if ('value' in outcome && typeof outcome.value === 'string')
      call.audit.annotations[`${policy.name}/${annotation.key}`] = outcome.value;
  }
  return policy.rules.flatMap((rule, index): Failure[] => {
    const outcome = evaluation.attempt(rule);
    if ('error' in outcome) return isStrict ? [{ message: outcome.error, reason: 'Invalid', index }] : [];
    if (outcome.value === true) return [];
    const messageOutcome =
      rule.messageProgram && evaluation.attempt({ expression: '', program: rule.messageProgram });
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
