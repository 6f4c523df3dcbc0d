/**
 * Computes the desired size of a node pool. Clients can use this file without loading the NodePool schema.
 */
import type { NodePool } from './node-pool-schema.ts';

/**
 * Returns the size that the scheduler chose, clamped to `spec.min` and `spec.max` so that a change of those
 * limits takes effect immediately. Returns 0 for a pool that is being deleted.
 */
export function desiredNodeCount({ metadata, spec, status }: NodePool): number {
  if (metadata.deletionTimestamp !== undefined) return 0;
  return Math.min(spec.max, Math.max(spec.min, status.wanted ?? spec.min));
}
