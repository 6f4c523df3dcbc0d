/** Who decides how many machines there are: Gantry's own code, and other autoscalers' rules beside it. */
import type { PoolDecision } from '../../cluster-autoscaler/pool.ts';
import type { Look } from '../../cluster-autoscaler/pool-scaler.ts';

export interface ScalingPolicy {
  /** By pool. */
  look(look: Look): ReadonlyMap<string, PoolDecision>;
}
