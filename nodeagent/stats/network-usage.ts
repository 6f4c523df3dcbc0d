/** Reads the traffic counters of a process's network namespace from /proc/PID/net/dev. */

import { readIfExists } from '../cgroup/cgroup-files.ts';
import type { GroupUsage } from '../cgroup/cgroups.ts';

export interface Traffic {
  bytes: number;
  packets: number;
  errors: number;
  dropped: number;
}

export interface InterfaceTraffic {
  name: string;
  receive: Traffic;
  transmit: Traffic;
}

/**
 * Matches the names of loopback and virtual interfaces. These interfaces are skipped to avoid double
 * counting: traffic that leaves the machine also passes through the external interface.
 */
const inner = /^(?:lo|veth|bwp|ifb|gantry-|gtry-|docker|br-|virbr|cni)/;

export function networkUsage(pid: number | 'self'): Pick<GroupUsage, 'networkBytes'> {
  const table = tableOf(pid);
  return table === '' ? {} : { networkBytes: bytesThrough(table) };
}

/** Returns the traffic of each external interface, or nothing if the process has exited. */
export function interfaceTraffic(pid: number | 'self'): InterfaceTraffic[] {
  return interfacesIn(tableOf(pid));
}

/** Sums received and transmitted bytes over the external interfaces. */
export function bytesThrough(table: string): number {
  return interfacesIn(table).reduce((sum, { receive, transmit }) => sum + receive.bytes + transmit.bytes, 0);
}

/** Each row has eight columns for received traffic, and then eight for transmitted traffic. */
export function interfacesIn(table: string): InterfaceTraffic[] {
  return table.split('\n').flatMap((line) => {
    const [name = '', row] = line.trim().split(':');
    if (row === undefined || inner.test(name)) return [];
    const columns = row.trim().split(/\s+/).map(Number);
    return [{ name, receive: trafficOf(columns), transmit: trafficOf(columns.slice(8)) }];
  });
}

function trafficOf([bytes = 0, packets = 0, errors = 0, dropped = 0]: readonly number[]): Traffic {
  return { bytes, packets, errors, dropped };
}

function tableOf(pid: number | 'self'): string {
  return readIfExists(`/proc/${pid}/net/dev`);
}
