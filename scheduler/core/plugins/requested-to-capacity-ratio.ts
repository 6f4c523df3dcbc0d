/**
 * Scores each resource's utilization along a configurable curve (kube-scheduler's RequestedToCapacityRatio),
 * for example to pack extended resources while spreading CPU.
 */
import { ApiError } from '../../../api/meta/api-error.ts';
import type { Plugin } from '../plugin.ts';
import type { ResourceColumns } from '../snapshot/snapshot.ts';

/** A point on the scoring curve. `utilization` is a percentage and `score` is between 0 and 100. */
export interface ShapePoint {
  utilization: number;
  score: number;
}

export interface RatioOptions {
  /**
   * The points of the curve, in order of increasing utilization. The curve is flat before the first point and
   * after the last.
   */
  shape: readonly ShapePoint[];
  /** The weight of each resource. Defaults to 1 each for cpu and memory. */
  resources?: Readonly<Record<string, number>>;
}

interface Weighed {
  resource: string;
  weight: number;
  amount: number;
  columns: ResourceColumns | undefined;
}

export function requestedToCapacityRatio({ shape, resources = { cpu: 1, memory: 1 } }: RatioOptions) {
  validateShape(shape);
  const scoreOf = (weighed: readonly Weighed[], slot: number): number => {
    let sum = 0;
    let weights = 0;
    for (const { weight, amount, columns } of weighed) {
      // Truncate to integers at every step, as kube-scheduler does.
      const score = Math.trunc(onCurve(shape, utilization(columns, amount, slot)));
      // As in kube-scheduler, a resource that scores 0 is left out of the weighted mean.
      if (score <= 0) continue;
      sum += weight * score;
      weights += weight;
    }
    return weights === 0 ? 0 : Math.round(sum / weights);
  };
  return {
    name: 'RequestedToCapacityRatio',

    preScore: ({ requests }, snapshot) =>
      Object.entries(resources).map(([resource, weight]) => ({
        resource,
        weight,
        amount: requests[resource] ?? 0,
        columns: snapshot.resource(resource),
      })),

    score(weighed, { size }, scores) {
      for (let slot = 0; slot < size; slot++) scores[slot] = scoreOf(weighed, slot);
    },

    explainScore: (weighed, _snapshot, slot) => {
      const used = weighed.map(
        ({ resource, columns, amount }) => `${resource} ${utilization(columns, amount, slot)} %`,
      );
      return `with this task, the node's resource allocation would be ${used.join(', ')}`;
    },

    scoreSlot: (weighed, _snapshot, slot) => scoreOf(weighed, slot),
  } satisfies Plugin<never, Weighed[]>;
}

/**
 * Returns the node's utilization of one resource if the task were placed there, as a whole percentage.
 * Returns 100 if the node does not have the resource, or has too little of it.
 */
function utilization(columns: ResourceColumns | undefined, amount: number, slot: number): number {
  const allocatable = columns?.allocatable[slot] ?? 0;
  if (!columns || allocatable <= 0) return 100;
  return Math.trunc(Math.min(100, (100 * (columns.used[slot]! + amount)) / allocatable));
}

/**
 * Returns the score for a resource utilization. `shape` is a list of points that map utilizations to scores.
 * Between two points, the score is interpolated linearly.
 */
export function onCurve(shape: readonly ShapePoint[], at: number): number {
  const next = shape.findIndex(({ utilization }) => at <= utilization);
  const right = shape[next] ?? shape.at(-1);
  const left = next > 0 ? shape[next - 1] : right;
  if (!left || !right || left === right) return right?.score ?? 0;
  const part = (at - left.utilization) / (right.utilization - left.utilization);
  return left.score + part * (right.score - left.score);
}

function validateShape(shape: readonly ShapePoint[]): void {
  if (shape.length === 0)
    throw new ApiError('Invalid', 'the scoring curve (shape) must have at least one point');
  for (const [position, { utilization, score }] of shape.entries()) {
    if (!(utilization >= 0 && utilization <= 100))
      throw new ApiError('Invalid', `shape utilization ${utilization} must be between 0 and 100`);
    if (!(score >= 0 && score <= 100))
      throw new ApiError('Invalid', `shape score ${score} must be between 0 and 100`);
    if (position > 0 && utilization <= shape[position - 1]!.utilization)
      throw new ApiError(
        'Invalid',
        `shape utilization ${utilization} must be greater than that of the previous point`,
      );
  }
}
