/**
 * Recommends CPU and memory requests for a job from its usage history, following Autopilot (EuroSys'20) and
 * the Kubernetes Vertical Pod Autoscaler. Pure functions.
 *
 * The first step estimates what each container needs. The CPU estimate is the 95th percentile of past usage,
 * or the recent peak if that is higher. The memory estimate is the highest peak, and old peaks fade over
 * several days.
 *
 * The recommended request (`target`) is the estimate plus 15%. Existing requests between `lowerBound` and
 * `upperBound` are left unchanged. `lowerBound` is the estimate plus 10%. `upperBound` starts far above the
 * target and moves closer as the history grows.
 *
 * Invariants:
 * - A recommendation stays within the job's minimum and maximum, and fits on the largest node.
 * - Where those limits allow, it is at least 5% above what the container uses now.
 * - To prevent flapping, it is replaced only when it is off by more than a few percent.
 */
import { isDeepStrictEqual } from 'node:util';
import {
  requestBounds,
  type SizedResource,
  sizedResources,
} from '../../../api/kinds/autoscaling/apply-recommendation.ts';
import type {
  ContainerRecommendation,
  JobResources,
  Recommendation,
} from '../../../api/kinds/autoscaling/job-sizing.ts';
import {
  expectedUsage,
  type ForecastSafety,
  type UsageForecast,
} from '../../../api/kinds/autoscaling/usage-forecast.ts';
import type { Job } from '../../../api/kinds/resources.ts';
import type { Container } from '../../../api/kinds/tasks/task-container.ts';
import { timestamp } from '../../../api/meta/object-meta.ts';
import {
  largerAmounts,
  type ResourceAmounts,
  resourceAmounts,
  resourceList,
  smallerAmounts,
} from '../../../api/meta/quantity.ts';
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
 * Recommendations are rounded up in two steps: first to a whole number of these units (1 millicore, 1 MiB),
 * and then to three significant digits. For example, 1233.2 MiB becomes 1234 MiB and then 1240 MiB.
 */
const units: Record<SizedResource, number> = { cpu: 1, memory: 1024 ** 2 };
/**
 * How far a container's resource request may always be below the recommended target without being raised. The
 * recommendation's lowerBound, below which a request is raised, is kept at least this far under the target.
 *
 * For CPU, the allowance is 10 millicores. Such a small shortage only slows the container down and is not
 * worth a resize. For memory, the allowance is 0 bytes, because a container that runs out of memory is
 * killed.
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
 * Returns the container's requests from the job's template. They are the maximum recommendation for a job in
 * a queue. The queue charges the template's requests against its quota, so tasks with higher requests would
 * take more than the queue has accounted for.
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
    // Small changes in the recommended request are normally ignored. The exception is a request that is
    // capped at the allowed minimum or maximum, because it must equal that bound exactly. In that case, keep
    // the previous recommendation only if the newly computed request is capped and equals the previous one.
    const isCapped = fresh.uncappedTarget[name] !== undefined;
    if (isCapped || capped[name] !== undefined) return isCapped && was === now;
    const isNarrower = (fresh.upperBound[name] ?? 0) < (upper[name] ?? 0) * hysteresis.upper;
    return now <= was * hysteresis.missing && now >= was * hysteresis.wasted && !isNarrower;
  });
}

const isAbove = (amount = 0, bound = Number.POSITIVE_INFINITY): boolean => amount > bound;
