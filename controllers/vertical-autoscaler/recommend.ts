/**
 * Computes a resource recommendation from usage history, following Autopilot (EuroSys'20) and the Kubernetes
 * Vertical Pod Autoscaler. Pure functions.
 *
 * - CPU usage is the 95th percentile over time, or the current usage if that is higher.
 * - Memory usage is the highest peak, which decays over several days.
 * - lowerBound is usage + 10% and target is usage + 15%. upperBound is above target by a margin that shrinks
 *   as the history grows.
 *
 * Invariants: a recommendation stays within the job's bounds and the size of the largest node, and is
 * otherwise at least 5% above current usage. To prevent flapping, the previous recommendation is retained
 * until it is off by more than a few percent.
 */
import { isDeepStrictEqual } from 'node:util';
import {
  requestBounds,
  type SizedResource,
  sizedResources,
} from '../../api/kinds/autoscaling/apply-recommendation.ts';
import type {
  ContainerRecommendation,
  JobResources,
  Recommendation,
} from '../../api/kinds/autoscaling/job-sizing.ts';
import {
  expectedUsage,
  type ForecastSafety,
  type UsageForecast,
} from '../../api/kinds/autoscaling/usage-forecast.ts';
import type { Job } from '../../api/kinds/resources.ts';
import type { Container } from '../../api/kinds/tasks/task-container.ts';
import { timestamp } from '../../api/meta/object-meta.ts';
import {
  largerAmounts,
  type ResourceAmounts,
  resourceAmounts,
  resourceList,
  smallerAmounts,
} from '../../api/meta/quantity.ts';
import { historyOf } from './history.ts';
import { longRunningContainers } from './measured.ts';
import type { ContainerUsageHistory, UsageHistory } from './usage-history.ts';

export interface RecommendOptions {
  /**
   * The allowed range for a container's requests: `least` is the minimum and `most` is the maximum. The range
   * comes from the namespace's LimitRanges and from the node sizes.
   */
  least: ResourceAmounts;
  most: ResourceAmounts;
  /** The resources whose utilization drives the job's horizontal autoscaling. */
  scaledBy: readonly string[];
  /**
   * The vertical autoscaling options of the Kubernetes workload that the job belongs to. They come from an
   * annotation on that workload.
   */
  resources?: JobResources | undefined;
  nowMs: number;
}

const caution: Record<SizedResource, ForecastSafety> = {
  cpu: { quantile: 0.95, margin: 0 },
  memory: { quantile: 0.99, margin: 0 },
};
const [margin, leastMargin] = [1.15, 1.1];
const smallest: Record<SizedResource, number> = { cpu: 10, memory: 16 * 1024 ** 2 };
/**
 * The unit to which a recommendation is rounded up: a millicore for CPU, and a MiB for memory. A
 * recommendation has three significant digits.
 */
const units: Record<SizedResource, number> = { cpu: 1, memory: 1024 ** 2 };
/**
 * A recommendation's lowerBound is at least this far below its target. For CPU, the gap is 10 millicores,
 * because a container that is slightly short of CPU is only throttled. Memory cannot be throttled, so its gap
 * is zero.
 */
const tolerable: Record<SizedResource, number> = { cpu: 10, memory: 0 };
/**
 * A recommendation's upperBound is at least this fraction above its target. A resource request that exceeds
 * the target by less than this fraction is not worth lowering.
 */
const tolerated = 0.12;
const runsPerDay = 10;
const [daySeconds, leastDays] = [86_400, 1 / 1440];
/**
 * How much a new recommendation must differ from the current one to replace it. Each threshold is a ratio of
 * the new value to the current value. An increase needs a smaller difference than a decrease, because a
 * shortage of resources is worse than waste.
 */
const hysteresis = { missing: 1.045, wasted: 0.9, upper: 0.8 };

interface Bounds {
  least: ResourceAmounts;
  most: ResourceAmounts;
}

interface Amounts extends Bounds {
  target: ResourceAmounts;
  lowerBound: ResourceAmounts;
  upperBound: ResourceAmounts;
  uncappedTarget: ResourceAmounts;
}

/**
 * Returns the recommended resource requests for the job, or undefined if there is not enough usage data. If
 * the recommendation in the job's status is still valid, returns that same object.
 */
export function recommend(
  job: Job,
  evidence: UsageHistory,
  { least, most, scaledBy, resources, nowMs }: RecommendOptions,
): Recommendation | undefined {
  const before = job.status.recommendation;
  const allowed = job.spec.resources ?? resources;
  const containers = longRunningContainers(job.spec.template.spec).flatMap((container) => {
    const { name } = container;
    const own = evidence.containers[name];
    const known = before?.containers.find((each) => each.name === name);
    if (!own) return [];
    const { min, max } = requestBounds(allowed, name);
    const isCounted = job.spec.queue !== undefined && allowed?.mode === 'Auto';
    const bounds = {
      least: largerAmounts(min, least),
      most: [max, most, isCounted ? countedFor(container) : {}].reduce(smallerAmounts, {}),
    };
    return recommendationOf(name, { own, known, bounds, runs: evidence.runs }) ?? [];
  });
  if (containers.length === 0) return undefined;
  const { runs } = evidence;
  const isEnough = containers.every(({ name }) => daysOf(evidence.containers[name]!, runs) >= 1);
  const isSame =
    before?.containers.length === containers.length &&
    containers.every((container) => before.containers.includes(container)) &&
    isEnough === (before.enoughSince !== undefined) &&
    isDeepStrictEqual(scaledBy, before.scaledBy ?? []) &&
    isDeepStrictEqual(resources, before.resources);
  if (isSame) return before;
  return {
    containers,
    since: timestamp(evidence.sinceMs),
    ...(isEnough ? { enoughSince: before?.enoughSince ?? timestamp(nowMs) } : {}),
    ...(resources ? { resources } : {}),
    ...(scaledBy.length > 0 ? { scaledBy: [...scaledBy] } : {}),
    ...(job.spec.type === 'Batch' ? { runs } : {}),
    history: historyOf(evidence),
  };
}

/**
 * Returns the container's requests as written in the job's template. If the job is in a queue, the
 * recommendation may not exceed these requests. The queue is charged for the template's requests, so a higher
 * recommendation could reduce the number of admitted tasks.
 */
function countedFor({ resources }: Container): ResourceAmounts {
  return { cpu: 0, memory: 0, ...resourceAmounts(resources.requests) };
}

interface Subject {
  own: ContainerUsageHistory;
  known: ContainerRecommendation | undefined;
  bounds: Bounds;
  runs: number;
}

function recommendationOf(
  name: string,
  { own, known, bounds, runs }: Subject,
): ContainerRecommendation | undefined {
  const { least, most } = bounds;
  const fresh: Amounts = { target: {}, lowerBound: {}, upperBound: {}, uncappedTarget: {}, ...bounds };
  for (const resource of sizedResources) {
    if (Object.keys(own[resource].weights).length === 0 || most[resource] === 0) continue;
    const within = (amount: number): number =>
      Math.max(least[resource] ?? 0, Math.min(most[resource] ?? Number.POSITIVE_INFINITY, amount));
    const { target, lower, upper } = wantedOf(resource, own[resource], daysOf(own, runs));
    fresh.target[resource] = within(target);
    fresh.lowerBound[resource] = within(lower);
    fresh.upperBound[resource] = within(upper);
    if (within(target) !== target) fresh.uncappedTarget[resource] = target;
  }
  if (Object.keys(fresh.target).length === 0) return undefined;
  if (known && stillHolds(known, fresh)) return known;
  const { target, lowerBound, upperBound, uncappedTarget } = fresh;
  return {
    name,
    target: resourceList(target),
    lowerBound: resourceList(lowerBound),
    upperBound: resourceList(upperBound),
    ...(Object.keys(uncappedTarget).length > 0 ? { uncappedTarget: resourceList(uncappedTarget) } : {}),
  };
}

function wantedOf(resource: SizedResource, forecast: UsageForecast, days: number) {
  const use = expectedUsage(forecast, caution[resource]);
  const target = rounded(resource, Math.max(smallest[resource], use * margin));
  const spare = Math.max(tolerated, 1 / Math.max(leastDays, days));
  return {
    target,
    lower: Math.max(0, Math.min(target - tolerable[resource], rounded(resource, use * leastMargin))),
    upper: rounded(resource, Math.max(target * (1 + spare), target + smallest[resource])),
  };
}

function daysOf({ seconds }: ContainerUsageHistory, runs: number): number {
  return seconds / daySeconds + runs / runsPerDay;
}

/** Rounds an amount up to three significant digits. */
export function rounded(resource: SizedResource, amount: number): number {
  const whole = Math.ceil(amount / units[resource]);
  const step = 10 ** Math.max(0, Math.floor(Math.log10(Math.max(1, whole))) - 2);
  return Math.ceil(whole / step) * step * units[resource];
}

function stillHolds(known: ContainerRecommendation, fresh: Amounts): boolean {
  const [target, lower, upper] = [
    resourceAmounts(known.target),
    resourceAmounts(known.lowerBound),
    resourceAmounts(known.upperBound),
  ];
  const capped = resourceAmounts(known.uncappedTarget);
  return sizedResources.every((name) => {
    const [was, now] = [target[name], fresh.target[name]];
    if (was === undefined || now === undefined) return was === now;
    if (isAbove(lower[name], fresh.most[name]) || isAbove(upper[name], fresh.most[name])) return false;
    if (isAbove(fresh.least[name], lower[name])) return false;
    // Normally, the previous recommendation is kept if the new one differs only slightly. However, if either
    // was capped by a minimum or maximum, the previous one is kept only if the new one is capped and exactly
    // equal to it.
    const isCapped = fresh.uncappedTarget[name] !== undefined;
    if (isCapped || capped[name] !== undefined) return isCapped && was === now;
    const isNarrower = (fresh.upperBound[name] ?? 0) < (upper[name] ?? 0) * hysteresis.upper;
    return now <= was * hysteresis.missing && now >= was * hysteresis.wasted && !isNarrower;
  });
}

const isAbove = (amount = 0, bound = Number.POSITIVE_INFINITY): boolean => amount > bound;
