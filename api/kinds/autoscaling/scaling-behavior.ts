/**
 * Schema and validation of scaling behavior: rate limits and stabilization windows. Shared by
 * HorizontalPodAutoscalers and by jobs with `spec.scale`.
 */
import type { Cause } from '../../meta/api-error.ts';
import { requiredValue } from '../causes.ts';
import { closedObject, count, describedObject, list, oneOf, optional, quantity } from '../shapes.ts';
import type { ScalingBehavior, ScalingRules } from './scaling-defaults.ts';

const policyShape = closedObject({
  type: oneOf(
    ['Pods', 'Percent'],
    'The unit of the `value` field. Pods: an absolute number of tasks. Percent: a percentage of the current number of tasks.',
  ),
  value: count('The maximum change in the number of tasks within one period.'),
  periodSeconds: count(
    'The length in seconds of the period over which this policy limits scaling, from 1 to 1800.',
  ),
});

const rulesShape = (direction: string) =>
  optional(
    describedObject(`The rules for scaling ${direction}.`, {
      stabilizationWindowSeconds: optional(
        count(
          'The number of seconds for which the autoscaler still considers its earlier replica count recommendations, to prevent flapping. At most 3600.',
        ),
      ),
      selectPolicy: optional(
        oneOf(
          ['Max', 'Min', 'Disabled'],
          'Which policy applies: the one that allows the largest change (Max) or the smallest (Min). Disabled turns off scaling in this direction. Defaults to Max.',
        ),
      ),
      policies: optional(list(policyShape, 'Limits on how fast the number of tasks may change.')),
      tolerance: optional(
        quantity(
          'The fraction by which a metric may differ from its target without triggering scaling. Defaults to 0.1.',
        ),
      ),
    }),
  );

export const behaviorShape = describedObject(
  'Controls how fast the number of tasks changes. Works like spec.behavior of a Kubernetes HorizontalPodAutoscaler.',
  { scaleUp: rulesShape('up'), scaleDown: rulesShape('down') },
);

/** Validates the scale-up and scale-down rules. `path` is the field path of `behavior` in its object. */
export function behaviorCauses(behavior: ScalingBehavior | undefined, path: string): Cause[] {
  return (['scaleUp', 'scaleDown'] as const).flatMap((direction) =>
    rulesCauses(behavior?.[direction], `${path}.${direction}`),
  );
}

function rulesCauses(rules: ScalingRules | undefined, path: string): Cause[] {
  if (!rules) return [];
  const { stabilizationWindowSeconds: window = 0, policies = [] } = rules;
  return [
    ...(window < 0 || window > 3600
      ? [{ field: `${path}.stabilizationWindowSeconds`, message: 'must be between 0 and 3600' }]
      : []),
    ...(policies.length === 0 ? [requiredValue(`${path}.policies`, 'must specify at least one Policy')] : []),
    ...policies.flatMap(({ value, periodSeconds }, index) => [
      ...(value < 1
        ? [{ field: `${path}.policies[${index}].value`, message: 'must be greater than zero' }]
        : []),
      ...(periodSeconds < 1 || periodSeconds > 1800
        ? [{ field: `${path}.policies[${index}].periodSeconds`, message: 'must be between 1 and 1800' }]
        : []),
    ]),
  ];
}
