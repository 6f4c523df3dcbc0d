/** Divides the replicas of a FleetDeployment among its clusters. Pure functions. */
import { sum } from '../../../lib/sum.ts';

export interface Holder {
  /** 0 for a cluster that gets no share. */
  weight: number;
  /** The replicas that the cluster's Deployment asks for now. */
  current: number;
  /** The available replicas, or 0 during an outage of the cluster. At most `current`. */
  available: number;
}

/** Divides `total` in proportion to `weights` by the largest remainder method. Ties go to the earlier weight. */
export function divide(total: number, weights: readonly number[]): number[] {
  const whole = sum(weights);
  const shares = weights.map((weight) => Math.floor((total * weight) / whole));
  const remainder = (index: number): number => (total * weights[index]!) % whole;
  const roundedUp = [...weights.keys()]
    .sort((left, right) => remainder(right) - remainder(left))
    .slice(0, total - sum(shares));
  return shares.map((share, index) => share + Number(roundedUp.includes(index)));
}

/**
 * Returns the replicas that each cluster should run now. A cluster grows to its share at once, but shrinks only
 * as fast as the pods that replace its own become available elsewhere.
 */
export function assignReplicas(total: number, holders: readonly Holder[]): number[] {
  const weights = holders.map(({ weight }) => weight);
  const assigned = sum(weights) > 0 ? divide(total, weights) : weights;
  let missing = total - sum(holders.map(({ available }, index) => Math.min(available, assigned[index]!)));
  // Keep available pods in preference to those that are still starting.
  for (const field of ['available', 'current'] as const)
    for (const [index, holder] of holders.entries()) {
      const kept = Math.min(missing, Math.max(0, holder[field] - assigned[index]!));
      assigned[index]! += kept;
      missing -= kept;
    }
  return assigned;
}
