/**
 * An autoscaling policy for simulations: either Gantry's own autoscaler or a model of another autoscaler's
 * rules.
 */
import type { PoolDecision } from '../../cluster-autoscaler/pool.ts';
import type { ScalingInput } from '../../cluster-autoscaler/pool-scaler.ts';

export interface ScalingPolicy {
  /** Returns the scaling decision for each node pool, by name. */
  evaluate(input: ScalingInput): ReadonlyMap<string, PoolDecision>;
}
