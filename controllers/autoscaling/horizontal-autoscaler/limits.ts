/**
 * Limits how far a workload scales toward its desired replica count in one step. Applies stabilization
 * windows, rate policies and the minimum and maximum in the same way as Kubernetes. Pure functions.
 */

import type { ScalingBehavior, ScalingRules } from '../../../api/kinds/autoscaling/scaling-defaults.ts';
import type { Explanation } from '../../../api/meta/conditions.ts';

/** The allowed replica range and the scaling rate policies. */
export interface ScalingLimits {
  minReplicas: number;
  maxReplicas: number;
  behavior?: ScalingBehavior;
}

export interface Recommendation {
  /**
   * The time of the recommendation. It uses the monotonic clock, so that system clock adjustments do not
   * change the length of a stabilization window.
   */
  atMs: number;
  replicas: number;
}

/**
 * The autoscaler's recent replica recommendations and scaling changes. This history is held only in memory,
 * so stabilization windows start again after the process restarts.
 */
export interface History {
  recommendations: readonly Recommendation[];
  /**
   * The recent changes to the replica count. In each entry, `replicas` is the number of replicas added
   * (positive) or removed (negative).
   */
  changes: readonly Recommendation[];
}

export interface Limited {
  replicas: number;
  ableToScale: Explanation;
  /** The limit that capped the replica count. Unset if no limit applied. */
  limited?: Explanation;
}

export interface LimitInput {
  limits: ScalingLimits;
  current: number;
  wanted: number;
  history: History;
  atMs: number;
}

/** The default stabilization window for scaling down. */
const defaultWindowSeconds = 300;
export const longestWindowMs = 3_600_000;

export function limitReplicas(question: LimitInput): Limited {
  const { limits, wanted, current } = question;
  const stable = stabilised(question);
  const isUp = limits.behavior !== undefined && wanted >= current;
  const ableToScale =
    stable === wanted
      ? { reason: 'ReadyForNewScale', message: 'recommended size matches current size' }
      : {
          reason: isUp ? 'ScaleUpStabilized' : 'ScaleDownStabilized',
          message: `recent recommendations were ${isUp ? 'lower' : 'higher'} than current one, applying the ${isUp ? 'lowest' : 'highest'} recent recommendation`,
        };
  return { ableToScale, ...withinRates(question, stable) };
}

function stabilised({ limits: { behavior }, current, wanted, history, atMs: nowMs }: LimitInput): number {
  const since = (rules: ScalingRules | undefined, otherwise: number): number[] => {
    const afterMs = nowMs - (rules?.stabilizationWindowSeconds ?? otherwise) * 1000;
    const recent = history.recommendations.filter(({ atMs }) => atMs > afterMs);
    return [wanted, ...recent.map(({ replicas }) => replicas)];
  };
  const lowest = Math.min(...since(behavior?.scaleUp, 0));
  const highest = Math.max(...since(behavior?.scaleDown, defaultWindowSeconds));
  // Without a `behavior` field, use the highest replica count that was recommended during the stabilization
  // window. This applies even if that count is above the workload's current replica count.
  if (!behavior) return highest;
  return Math.min(Math.max(current, lowest), highest);
}

function withinRates(question: LimitInput, wanted: number): Omit<Limited, 'ableToScale'> {
  const { current } = question;
  const { minReplicas, maxReplicas } = question.limits;
  if (wanted > current) {
    const fastest = Math.max(current, upLimit(question));
    const most = Math.min(maxReplicas, fastest);
    if (wanted <= most) return { replicas: wanted };
    return {
      replicas: most,
      limited: fastest < maxReplicas ? tooFast('ScaleUpLimit', 'increasing') : tooMany,
    };
  }
  const fastest = Math.min(current, downLimit(question));
  const fewest = Math.max(minReplicas, fastest);
  if (wanted >= fewest) return { replicas: wanted };
  return {
    replicas: fewest,
    limited: fastest > minReplicas ? tooFast('ScaleDownLimit', 'decreasing') : tooFew,
  };
}

const tooFast = (reason: string, direction: string): Explanation => ({
  reason,
  message: `the desired replica count is ${direction} faster than the maximum scale rate`,
});
const tooMany = {
  reason: 'TooManyReplicas',
  message: 'the desired replica count is more than the maximum replica count',
};
const tooFew = {
  reason: 'TooFewReplicas',
  message: 'the desired replica count is less than the minimum replica count',
};

function upLimit(question: LimitInput): number {
  const { limits: allowed, current } = question;
  const rules = allowed.behavior?.scaleUp;
  if (!rules) return Math.max(2 * current, 4);
  const limits = limitsOf(question, rules, (start, { type, value }) =>
    type === 'Pods' ? start + value : Math.ceil(start * (1 + value / 100)),
  );
  return rules.selectPolicy === 'Min' ? Math.min(...limits) : Math.max(...limits);
}

function downLimit(question: LimitInput): number {
  const rules = question.limits.behavior?.scaleDown;
  if (!rules) return 0;
  const limits = limitsOf(question, rules, (start, { type, value }) =>
    type === 'Pods' ? start - value : Math.floor(start * (1 - value / 100)),
  );
  return rules.selectPolicy === 'Min' ? Math.max(...limits) : Math.min(...limits);
}

type Policy = NonNullable<ScalingRules['policies']>[number];

/**
 * Returns one replica limit for each scaling policy. A policy restricts how much the replica count may change
 * within its period. Each limit is therefore computed from the replica count at the start of that period.
 */
function limitsOf(
  { current, history, atMs: nowMs }: LimitInput,
  { selectPolicy, policies = [] }: ScalingRules,
  limitFrom: (start: number, policy: Policy) => number,
): number[] {
  if (selectPolicy === 'Disabled') return [current];
  return policies.map((policy) => {
    const afterMs = nowMs - policy.periodSeconds * 1000;
    const changed = history.changes.filter(({ atMs }) => atMs > afterMs);
    return limitFrom(current - changed.reduce((sum, { replicas }) => sum + replicas, 0), policy);
  });
}
