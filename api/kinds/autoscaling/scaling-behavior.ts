/** How fast a workload may be scaled, and for how long the past counts: in autoscalers, and in jobs that scale by themselves. */
import type { Cause } from '../../meta/api-error.ts';
import { requiredValue } from '../causes.ts';
import { closedObject, count, list, oneOf, optional, quantity } from '../shapes.ts';
import type { ScalingBehavior, ScalingRules } from './scaling-rules.ts';

const policyShape = closedObject({
  type: oneOf(['Pods', 'Percent'], 'Whether value is a number of tasks, or a percentage of those there are.'),
  value: count('By how much the number may change in the period.'),
  periodSeconds: count('Seconds that the changes are counted in, at most 1800.'),
});

const rulesShape = (way: string) =>
  optional(
    closedObject(
      {
        stabilizationWindowSeconds: optional(
          count('Seconds of the past whose recommendations count too, at most 3600.'),
        ),
        selectPolicy: optional(
          oneOf(['Max', 'Min', 'Disabled'], 'Which policy counts, by what it allows. Default Max.'),
        ),
        policies: optional(list(policyShape, 'How fast it may go.')),
        tolerance: optional(quantity('How far from its target a metric may be without effect. Default 0.1.')),
      },
      { description: `Of scaling ${way}.` },
    ),
  );

export const behaviorShape = closedObject(
  { scaleUp: rulesShape('up'), scaleDown: rulesShape('down') },
  { description: "How fast the number of tasks changes, as in Kubernetes' HorizontalPodAutoscaler." },
);

/** `path`: where the whole one stands in its object. */
export function behaviorCauses(behavior: ScalingBehavior | undefined, path: string): Cause[] {
  return (['scaleUp', 'scaleDown'] as const).flatMap((way) => rulesCauses(behavior?.[way], `${path}.${way}`));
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
