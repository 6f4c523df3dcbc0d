/** Where a master is, as others are told. Pure. */
import { isIP, isIPv4 } from 'node:net';
import type { MasterInfo } from '../../client/mesos/messages.ts';

/** `127.0.0.1:5050`, `[::1]:5050` */
export function hostAndPort(host: string, port: number): string {
  return `${host.includes(':') ? `[${host}]` : host}:${port}`;
}

/** Old clients read the address from a number: the four bytes as they lie in the memory of most machines. */
export function addressInfo(hostname: string, port: number): Omit<MasterInfo, 'id'> {
  const ip = isIPv4(hostname) ? Buffer.from(hostname.split('.').map(Number)).readUInt32LE() : 0;
  return { ip, port, hostname, address: { hostname, port, ...(isIP(hostname) ? { ip: hostname } : {}) } };
}
