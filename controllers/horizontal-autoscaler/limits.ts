/**
 * How far towards the wanted number a workload is scaled now: stabilisation windows, rates of change, and the limits of
 * its autoscaler, as Kubernetes applies them. Pure.
 */

import type { ScalingBehavior, ScalingRules } from '../../api/kinds/autoscaling/scaling-rules.ts';

/** Between which numbers, and how fast. */
export interface ScalingLimits {
  minReplicas: number;
  maxReplicas: number;
  behavior?: ScalingBehavior;
}

export interface Recommendation {
  /** On a clock that never jumps: a window is as long as it says. */
  atMs: number;
  replicas: number;
}

/** What was recommended and done lately. Lost with the process: then a window begins anew. */
export interface History {
  recommendations: readonly Recommendation[];
  /** `replicas`: how many came (or, below 0, went). */
  changes: readonly Recommendation[];
}

interface Reason {
  reason: string;
  message: string;
}

export interface Limited {
  replicas: number;
  ableToScale: Reason;
  /** Absent when nothing but the metrics decides. */
  limited?: Reason;
}

export interface LimitQuestion {
  limits: ScalingLimits;
  current: number;
  wanted: number;
  history: History;
  atMs: number;
}

/** Of scaling down, where the spec says nothing. */
const defaultWindowSeconds = 300;
export const longestWindowMs = 3_600_000;

export function limitReplicas(question: LimitQuestion): Limited {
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

function stabilised({ limits: { behavior }, current, wanted, history, atMs: nowMs }: LimitQuestion): number {
  const since = (rules: ScalingRules | undefined, otherwise: number): number[] => {
    const afterMs = nowMs - (rules?.stabilizationWindowSeconds ?? otherwise) * 1000;
    const recent = history.recommendations.filter(({ atMs }) => atMs > afterMs);
    return [wanted, ...recent.map(({ replicas }) => replicas)];
  };
  const lowest = Math.min(...since(behavior?.scaleUp, 0));
  const highest = Math.max(...since(behavior?.scaleDown, defaultWindowSeconds));
  // Then the most of the last minutes counts, though it has been scaled below that since.
  if (!behavior) return highest;
  return Math.min(Math.max(current, lowest), highest);
}

function withinRates(question: LimitQuestion, wanted: number): Omit<Limited, 'ableToScale'> {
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

const tooFast = (reason: string, direction: string): Reason => ({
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

function upLimit(question: LimitQuestion): number {
  const { limits: allowed, current } = question;
  const rules = allowed.behavior?.scaleUp;
  if (!rules) return Math.max(2 * current, 4);
  const limits = limitsOf(question, rules, (start, { type, value }) =>
    type === 'Pods' ? start + value : Math.ceil(start * (1 + value / 100)),
  );
  return rules.selectPolicy === 'Min' ? Math.min(...limits) : Math.max(...limits);
}

function downLimit(question: LimitQuestion): number {
  const rules = question.limits.behavior?.scaleDown;
  if (!rules) return 0;
  const limits = limitsOf(question, rules, (start, { type, value }) =>
    type === 'Pods' ? start - value : Math.floor(start * (1 - value / 100)),
  );
  return rules.selectPolicy === 'Min' ? Math.max(...limits) : Math.min(...limits);
}

type Policy = NonNullable<ScalingRules['policies']>[number];

/** What each policy allows, counted from the replicas there were when its period began. */
function limitsOf(
  { current, history, atMs: nowMs }: LimitQuestion,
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
