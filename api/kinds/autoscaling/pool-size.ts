/** How many nodes a pool is to have. Loads no schema. */
import type { NodePool } from './node-pool-schema.ts';

/** What the scheduler wants, within the bounds of the pool: those hold from the moment they are written. */
export function wantedNodes({ metadata, spec, status }: NodePool): number {
  if (metadata.deletionTimestamp !== undefined) return 0;
  return Math.min(spec.max, Math.max(spec.min, status.wanted ?? spec.min));
}
