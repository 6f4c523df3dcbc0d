/** Reads the traffic counters of a process's network namespace from /proc/PID/net/dev. */

import { readIfExists } from '../cgroup/cgroup-files.ts';
import type { GroupUsage } from '../cgroup/cgroups.ts';

/**
 * Matches the names of loopback and virtual interfaces. These interfaces are skipped to avoid double
 * counting: traffic that leaves the machine also passes through the external interface.
 */
const inner = /^(?:lo|veth|bwp|ifb|gantry-|gtry-|docker|br-|virbr|cni)/;

export function networkUsage(pid: number | 'self'): Pick<GroupUsage, 'networkBytes'> {
  const table = readIfExists(`/proc/${pid}/net/dev`);
  return table === '' ? {} : { networkBytes: bytesThrough(table) };
}

/** Sums received and transmitted bytes (columns 1 and 9 of /proc/net/dev) over the external interfaces. */
export function bytesThrough(table: string): number {
  return table
    .split('\n')
    .map((line) => line.split(':'))
    .filter(([name = '', numbers]) => numbers !== undefined && !inner.test(name.trim()))
    .map(([, numbers = '']) => numbers.trim().split(/\s+/).map(Number))
    .reduce((sum, numbers) => sum + (numbers[0] ?? 0) + (numbers[8] ?? 0), 0);
}
