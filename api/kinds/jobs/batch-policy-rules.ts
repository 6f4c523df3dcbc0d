/**
 * Validation of the failure and success policies of a batch job, shared by the gantry.dev Job and the
 * batch/v1 Job. Assumes that the spec has passed schema validation.
 */
import type { Cause } from '../../meta/api-error.ts';
import { qualifiedNameError } from '../../meta/names.ts';
import { requiredValue } from '../causes.ts';
import type { BatchPolicies, FailureRule } from './batch-policies.ts';
import { rangesProblem, sizeOfRanges } from './index-ranges.ts';

interface WithPolicies extends BatchPolicies {
  completions?: number;
  template: { spec: { restartPolicy?: string; containers: Named[]; initContainers?: Named[] } };
}

interface Named {
  name: string;
}

export function policyCauses(spec: WithPolicies): Cause[] {
  return [...indexCauses(spec), ...failurePolicyCauses(spec), ...successPolicyCauses(spec)];
}

function indexCauses(spec: WithPolicies): Cause[] {
  const { completionMode, completions, backoffLimitPerIndex, maxFailedIndexes } = spec;
  const causes: Cause[] = [];
  if (completionMode === 'NonIndexed')
    for (const field of ['backoffLimitPerIndex', 'maxFailedIndexes', 'successPolicy'] as const)
      if (spec[field] !== undefined)
        causes.push({ field: `spec.${field}`, message: 'requires indexed completion mode' });
  if (maxFailedIndexes === undefined) return causes;
  if (backoffLimitPerIndex === undefined)
    causes.push(requiredValue('spec.backoffLimitPerIndex', 'when maxFailedIndexes is specified'));
  if (maxFailedIndexes > (completions ?? maxFailedIndexes))
    causes.push({ field: 'spec.maxFailedIndexes', message: 'must be less than or equal to completions' });
  return causes;
}

function failurePolicyCauses(spec: WithPolicies): Cause[] {
  const { podFailurePolicy, podReplacementPolicy, template } = spec;
  if (!podFailurePolicy) return [];
  const causes = podFailurePolicy.rules.flatMap((rule, index) =>
    ruleCauses(rule, `spec.podFailurePolicy.rules[${index}]`, spec),
  );
  if (template.spec.restartPolicy === 'OnFailure')
    causes.push({
      field: 'spec.template.spec.restartPolicy',
      message: 'only "Never" is supported when podFailurePolicy is specified',
    });
  if (podReplacementPolicy === 'TerminatingOrFailed')
    causes.push({
      field: 'spec.podReplacementPolicy',
      message: 'only "Failed" is supported when podFailurePolicy is specified',
    });
  return causes;
}

function ruleCauses(rule: FailureRule, path: string, spec: WithPolicies): Cause[] {
  const { action, onExitCodes, onPodConditions } = rule;
  const causes: Cause[] = [];
  if (action === 'FailIndex' && spec.backoffLimitPerIndex === undefined)
    causes.push({ field: `${path}.action`, message: 'requires the backoffLimitPerIndex to be set' });
  if ((onExitCodes === undefined) === (onPodConditions === undefined))
    causes.push({ field: path, message: 'must specify exactly one of onExitCodes and onPodConditions' });
  for (const [index, { type }] of (onPodConditions ?? []).entries()) {
    const message = qualifiedNameError(type);
    if (message) causes.push({ field: `${path}.onPodConditions[${index}].type`, message });
  }
  return onExitCodes ? [...causes, ...exitCodeCauses(onExitCodes, `${path}.onExitCodes`, spec)] : causes;
}

function exitCodeCauses(
  { containerName, operator, values }: NonNullable<FailureRule['onExitCodes']>,
  path: string,
  { template: { spec } }: WithPolicies,
): Cause[] {
  const causes: Cause[] = [];
  const containers = [...spec.containers, ...(spec.initContainers ?? [])];
  if (containerName !== undefined && !containers.some(({ name }) => name === containerName))
    causes.push({
      field: `${path}.containerName`,
      message: 'must be one of the container or initContainer names in the pod template',
    });
  if (operator === 'In' && values.includes(0))
    causes.push({
      field: `${path}.values[${values.indexOf(0)}]`,
      message: 'must not be 0 for the In operator',
    });
  if (values.some((value, index) => value <= (values[index - 1] ?? Number.NEGATIVE_INFINITY)))
    causes.push({
      field: `${path}.values`,
      message: 'must be in ascending order and must not contain duplicates',
    });
  return causes;
}

function successPolicyCauses({ successPolicy, completions = 1 }: WithPolicies): Cause[] {
  return (successPolicy?.rules ?? []).flatMap(({ succeededIndexes, succeededCount }, index): Cause[] => {
    const path = `spec.successPolicy.rules[${index}]`;
    if (succeededIndexes === undefined && succeededCount === undefined)
      return [requiredValue(path, 'at least one of succeededCount or succeededIndexes must be specified')];
    const message = succeededIndexes && rangesProblem(succeededIndexes, completions);
    if (message) return [{ field: `${path}.succeededIndexes`, message }];
    const most = succeededIndexes ? sizeOfRanges(succeededIndexes) : completions;
    if ((succeededCount ?? 0) <= most) return [];
    const tooMany = `must be less than or equal to the number of ${succeededIndexes ? 'indexes in succeededIndexes' : 'completions'} (${most})`;
    return [{ field: `${path}.succeededCount`, message: tooMany }];
  });
}
