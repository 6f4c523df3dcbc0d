/**
 * Estimates how long a node pool's machines take to join the cluster, and decides when one is overdue. An
 * overdue machine may never join, so the pool provisions an additional one. Pure functions.
 */

/**
 * The minimum delay beyond the usual join time before a machine counts as overdue, even in a pool whose
 * machines join quickly.
 */
const marginSeconds = 30;
/**
 * The decay rate of the join time estimate. If a machine joins faster than estimated, the estimate is lowered
 * by this fraction of the difference.
 */
const decayRate = 0.05;

/**
 * Returns the updated join time estimate after a machine joined in `tookSeconds`. The estimate rises at once
 * and decays slowly, so it tracks the slowest recent machine.
 */
export function updateJoinTimeEstimate(known: number | undefined, tookSeconds: number): number {
  const decayed = (known ?? 0) * (1 - decayRate) + tookSeconds * decayRate;
  return Math.max(Math.ceil(tookSeconds), Math.floor(decayed));
}

/**
 * Returns the number of seconds after which a machine that has not joined is overdue, or infinity if no
 * machine has joined yet.
 */
export function overdueAfterSeconds(arrivalSeconds: number | undefined): number {
  if (arrivalSeconds === undefined) return Number.POSITIVE_INFINITY;
  return arrivalSeconds + Math.max(marginSeconds, arrivalSeconds / 4);
}

interface PendingMachines {
  /** The desired number of nodes minus the current number. */
  missing: number;
  /**
   * For each requested machine that has not joined yet, the number of seconds that the pool has waited for
   * it.
   */
  awaitedSeconds: readonly number[];
  arrivalSeconds: number | undefined;
}

/**
 * Returns how many more machines to request, including replacements for machines that are overdue to join. At
 * most two machines are outstanding for each missing node, because machines that never join still cost money.
 */
export function machinesToRequest({ missing, awaitedSeconds, arrivalSeconds }: PendingMachines): number {
  const overdue = awaitedSeconds.filter((seconds) => seconds >= overdueAfterSeconds(arrivalSeconds)).length;
  return missing - awaitedSeconds.length + Math.min(overdue, Math.max(0, missing));
}
