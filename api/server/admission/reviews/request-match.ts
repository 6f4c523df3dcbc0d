/**
 * Determines whether an admission webhook or policy applies to a request, based on its rules, selectors and
 * match conditions.
 */

import { firstLineOf } from '../../../../lib/errors.ts';
import type { MatchCondition, RequestRule } from '../../../kinds/admission/request-rules.ts';
import { type CelCompileOptions, type CelProgram, compileCel } from '../../../kinds/custom/cel-program.ts';
import { names } from '../../../kinds/names.ts';
import {
  type LabelSelector,
  type Labels,
  matchesLabels,
  requirementsOf,
} from '../../../meta/label-selector.ts';
import { kindId } from '../../objects/keys.ts';
import { selectsNamespace } from '../previews.ts';
import { type CelVariables, Evaluation } from './evaluation.ts';
import type { Form, Objects, Subject } from './subject.ts';

export interface Matcher {
  rules?: readonly RequestRule[] | undefined;
  excludeResourceRules?: readonly RequestRule[] | undefined;
  matchPolicy: 'Equivalent' | 'Exact';
  namespaceSelector: LabelSelector;
  objectSelector: LabelSelector;
}

/**
 * Returns the kind and API version in which the webhook or policy receives the request's object. For example,
 * a webhook for pods receives a Gantry Task converted to a Pod. Returns undefined if the webhook or policy
 * does not match the request.
 */
export function matchingForm(matcher: Matcher, subject: Subject, objects: Objects): Form | undefined {
  const form = formFor(matcher, subject);
  if (!form || !matchesNamespace(matcher.namespaceSelector, subject, objects)) return undefined;
  return matchesObject(matcher.objectSelector, form, objects) ? form : undefined;
}

/**
 * Returns whether the matcher's resource rules match the request. Label selectors and match conditions are
 * not evaluated.
 */
export function matchesRequest(matcher: Matcher, subject: Subject): boolean {
  return formFor(matcher, subject) !== undefined;
}

function formFor({ rules = [], excludeResourceRules = [], matchPolicy }: Matcher, subject: Subject) {
  const covers =
    (form: Form) =>
    (rule: RequestRule): boolean =>
      matchesRule(rule, form, subject);
  const [own] = subject.forms;
  if (excludeResourceRules.some((rule) => subject.forms.some((form) => covers(form)(rule)))) return undefined;
  if (rules.some(covers(own))) return own;
  return subject.forms.find((form) => {
    // With `matchPolicy: Exact`, a rule does not match other API versions of the same resource. It does still
    // match a different resource that exposes the same objects. For example, a rule for pods matches Gantry
    // tasks under both match policies.
    const isVersion =
      form.resource.group === own.resource.group && form.resource.resource === own.resource.resource;
    return (matchPolicy === 'Equivalent' || !isVersion) && rules.some(covers(form));
  });
}

function matchesRule(rule: RequestRule, { resource }: Form, subject: Subject): boolean {
  const {
    operations = [],
    apiGroups = [],
    apiVersions = [],
    resources = [],
    resourceNames = [],
    scope,
  } = rule;
  const { operation, call, name } = subject;
  const { subresource = '' } = call.path;
  return (
    has(operations, operation) &&
    has(apiGroups, resource.group) &&
    has(apiVersions, resource.version) &&
    resources.some((each) => {
      const [wanted = '', part = ''] = each.split('/');
      return has([wanted], resource.resource) && has([part], subresource);
    }) &&
    (scope === '*' || (scope === 'Namespaced') === call.served.kind.namespaced) &&
    (resourceNames.length === 0 || resourceNames.includes(name))
  );
}

function has(wanted: readonly string[], one: string): boolean {
  return wanted.includes('*') || wanted.includes(one);
}

function isEmpty({ matchLabels = {}, matchExpressions = [] }: LabelSelector): boolean {
  return matchExpressions.length === 0 && Object.keys(matchLabels).length === 0;
}

function matchesNamespace(
  selector: LabelSelector,
  { call, namespace }: Subject,
  { object, old }: Objects,
): boolean {
  if (isEmpty(selector) || namespace === undefined) return true;
  const isNamespace = kindId(call.served.kind) === kindId(names.Namespace);
  return isNamespace
    ? matchesLabels(requirementsOf(selector), (object ?? old)?.metadata.labels)
    : selectsNamespace(call, selector, namespace);
}

function matchesObject(selector: LabelSelector, form: Form, { object, old }: Objects): boolean {
  if (isEmpty(selector)) return true;
  const requirements = requirementsOf(selector);
  return [object, old].some((each) => {
    const labels: Labels | undefined = each && form.show(each).metadata?.labels;
    return each !== undefined && matchesLabels(requirements, labels);
  });
}

export interface Condition extends MatchCondition {
  program: CelProgram;
}

/**
 * Compiles a stored CEL expression. The expression was validated when it was stored. If it nevertheless fails
 * to compile, this function does not throw. Instead, the returned program throws the compile error when it
 * runs.
 */
export function compiled(expression: string, terms: CelCompileOptions): CelProgram {
  try {
    return compileCel(expression, terms);
  } catch (error) {
    const fail = (): never => {
      throw error;
    };
    return { names: new Set(), ast: undefined, type: 'dyn', costOf: () => 0, run: fail };
  }
}

/**
 * Returns whether all match conditions are true. Throws if a condition fails to evaluate and no other
 * condition is false.
 */
export function conditionsHold(conditions: readonly Condition[], variables: CelVariables): boolean {
  const evaluation = new Evaluation(variables);
  const problems: string[] = [];
  for (const { name, program } of conditions) {
    try {
      if (evaluation.run(program) !== true) return false;
    } catch (error) {
      problems.push(`error evaluating match condition ${JSON.stringify(name)}: ${firstLineOf(error)}`);
    }
  }
  if (problems.length > 0) throw new Error(problems.join('; '));
  return true;
}
