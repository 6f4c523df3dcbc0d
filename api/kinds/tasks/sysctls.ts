/**
 * The kernel parameters (sysctls) that a task sets: their validation, and which of them are safe. Pod
 * Security admission and the node agent use the same definition of safe. Pure functions.
 */
import type { Cause } from '../../meta/api-error.ts';
import { requiredValue } from '../causes.ts';

/** The parameters that cannot affect other tasks or the node, as defined by Kubernetes 1.34. */
const safeSysctls: ReadonlySet<string> = new Set([
  'kernel.shm_rmid_forced',
  'net.ipv4.ip_local_port_range',
  'net.ipv4.ip_local_reserved_ports',
  'net.ipv4.ip_unprivileged_port_start',
  'net.ipv4.ping_group_range',
  'net.ipv4.tcp_fin_timeout',
  'net.ipv4.tcp_keepalive_intvl',
  'net.ipv4.tcp_keepalive_probes',
  'net.ipv4.tcp_keepalive_time',
  'net.ipv4.tcp_rmem',
  'net.ipv4.tcp_syncookies',
  'net.ipv4.tcp_wmem',
]);

const ipcSysctls = /^(kernel\.(shm|msg|sem$)|fs\.mqueue\.)/;
const namePattern = /^([a-z0-9]([-_a-z0-9]*[a-z0-9])?[./])*[a-z0-9]([-_a-z0-9]*[a-z0-9])?$/;
const maxNameLength = 253;

/** Returns the name with dots as separators. A name whose first separator is a slash is a path. */
export function dottedSysctl(name: string): string {
  return /^[^.]*\//.test(name) ? swapSeparators(name) : name;
}

/** Returns the parameter's file, such as /proc/sys/net/ipv4/tcp_rmem. */
export function sysctlFile(name: string): string {
  return `/proc/sys/${swapSeparators(dottedSysctl(name))}`;
}

function swapSeparators(name: string): string {
  return name.replaceAll(/[./]/g, (separator) => (separator === '.' ? '/' : '.'));
}

export function isSafeSysctl(name: string): boolean {
  return safeSysctls.has(dottedSysctl(name));
}

/** Returns the Linux namespace that holds the parameter, or undefined if it applies to the whole node. */
export function sysctlNamespace(name: string): 'network' | 'ipc' | undefined {
  const dotted = dottedSysctl(name);
  if (dotted.startsWith('net.')) return 'network';
  return ipcSysctls.test(dotted) ? 'ipc' : undefined;
}

/** Validates the sysctls of a task. `path` is the field path of the list. */
export function validateSysctls(
  sysctls: readonly { name?: string }[],
  { hostNetwork, hostIPC }: { hostNetwork?: boolean; hostIPC?: boolean },
  path: string,
): Cause[] {
  const seen = new Set<string>();
  return sysctls.flatMap(({ name }, index): Cause[] => {
    const field = `${path}[${index}].name`;
    if (!name) return [requiredValue(field)];
    if (name.length > maxNameLength || !namePattern.test(name)) {
      const message = `must be a name such as net.ipv4.tcp_rmem, with at most ${maxNameLength} characters`;
      return [{ field, message }];
    }
    if (seen.has(name)) return [{ field, message: `Duplicate value: ${JSON.stringify(name)}` }];
    seen.add(name);
    const namespace = sysctlNamespace(name);
    if (namespace === 'network' && hostNetwork)
      return [{ field, message: "may not be specified when 'hostNetwork' is true" }];
    if (namespace === 'ipc' && hostIPC)
      return [{ field, message: "may not be specified when 'hostIPC' is true" }];
    return [];
  });
}
