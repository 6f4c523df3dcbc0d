/** Pure functions that format the address that a master advertises. */
import { isIP, isIPv4 } from 'node:net';
import type { MasterInfo } from '../../client/mesos/messages.ts';

/** Formats an address as `127.0.0.1:5050` or `[::1]:5050`. */
export function hostAndPort(host: string, port: number): string {
  return `${host.includes(':') ? `[${host}]` : host}:${port}`;
}

/**
 * Returns the address fields of MasterInfo. Old clients read `ip`, which holds the four IPv4 bytes as a
 * little-endian number.
 */
export function addressInfo(hostname: string, port: number): Omit<MasterInfo, 'id'> {
  const ip = isIPv4(hostname) ? Buffer.from(hostname.split('.').map(Number)).readUInt32LE() : 0;
  return { ip, port, hostname, address: { hostname, port, ...(isIP(hostname) ? { ip: hostname } : {}) } };
}
