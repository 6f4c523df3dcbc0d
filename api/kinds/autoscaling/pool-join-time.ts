/**
 * Estimates how long a node pool's machines take to join the cluster, and decides when one is overdue. An
 * overdue machine may never join, so the pool provisions an additional one. Pure functions.
 */

/**
 * A new machine counts as overdue only after the pool's usual join time plus a margin. This is the smallest
 * margin, which applies even if the pool's machines join quickly.
 */
const marginSeconds = 30;
/**
 * The decay rate of the join time estimate. If a machine joins faster than estimated, the estimate is lowered
 * by this fraction of the difference.
 */
const decayRate = 0.05;

/**
 * Updates the estimate of how long a machine takes to join the cluster. `tookSeconds` is the time that the
 * latest machine took. The estimate rises immediately but falls slowly, so it tracks the slowest recent
 * machine.
 */
export function updateJoinTimeEstimate(known: number | undefined, tookSeconds: number): number {
  const decayed = (known ?? 0) * (1 - decayRate) + tookSeconds * decayRate;
  return Math.max(Math.ceil(tookSeconds), Math.floor(decayed));
}

/**
 * Returns how many seconds a new machine may take to join the cluster before it counts as overdue. Returns
 * infinity if no machine has joined the pool yet, because there is then no estimate of the join time.
 */
export function overdueAfterSeconds(arrivalSeconds: number | undefined): number {
  if (arrivalSeconds === undefined) return Number.POSITIVE_INFINITY;
  return arrivalSeconds + Math.max(marginSeconds, arrivalSeconds / 4);
}

interface PendingMachines {
  /** The node pool's desired number of nodes minus its current number of nodes. */
  missing: number;
  /** The seconds that the pool has waited for each requested machine that has not joined yet. */
  awaitedSeconds: readonly number[];
  arrivalSeconds: number | undefined;
}

/**
 * Returns how many more machines the node pool should request. A machine that is late in joining the cluster
 * may never join, so the pool requests an extra one in its place.
 *
 * A machine costs money even if it never joins, so the extras are limited to one per missing node. For
 * example, a pool that is 3 nodes short has at most 6 machine requests outstanding.
 */
export function machinesToRequest({ missing, awaitedSeconds, arrivalSeconds }: PendingMachines): number {
  const overdue = awaitedSeconds.filter((seconds) => seconds >= overdueAfterSeconds(arrivalSeconds)).length;
  return missing - awaitedSeconds.length + Math.min(overdue, Math.max(0, missing));
}
