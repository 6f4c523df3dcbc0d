/** The default scaling behavior, as documented for the Kubernetes HorizontalPodAutoscaler. */

export interface ScalingRules {
  stabilizationWindowSeconds?: number;
  selectPolicy?: 'Max' | 'Min' | 'Disabled';
  policies?: { type: 'Pods' | 'Percent'; value: number; periodSeconds: number }[];
  tolerance?: string;
}

export interface ScalingBehavior {
  scaleUp?: ScalingRules;
  scaleDown?: ScalingRules;
}

const percentRule = { type: 'Percent', value: 100, periodSeconds: 15 } as const;
const defaultRules = {
  scaleUp: {
    stabilizationWindowSeconds: 0,
    selectPolicy: 'Max',
    policies: [{ type: 'Pods', value: 4, periodSeconds: 15 }, percentRule],
  },
  scaleDown: { selectPolicy: 'Max', policies: [percentRule] },
} satisfies ScalingBehavior;

/**
 * Returns an autoscaler's `behavior` (its scale-up and scale-down rules), with a default for every unset
 * field.
 */
export function withBehaviorDefaults({ scaleUp, scaleDown }: ScalingBehavior): ScalingBehavior {
  return {
    scaleUp: { ...defaultRules.scaleUp, ...scaleUp },
    scaleDown: { ...defaultRules.scaleDown, ...scaleDown },
  };
}
