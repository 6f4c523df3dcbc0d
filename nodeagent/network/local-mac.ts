/** Derives MAC addresses for the interfaces that Gantry creates. */
import { createHash } from 'node:crypto';
import { familySyntax } from './ip-family.ts';

/**
 * Returns a locally administered MAC address for an IP address. Nodes compute the MAC addresses of each other's
 * tunnels with it instead of using ARP or NDP, so the result must be the same in every version.
 */
export function localMacOf(address: string): string {
  const isIpv6 = familySyntax(address).family === 6;
  const bytes = isIpv6
    ? [...createHash('sha256').update(address).digest().subarray(0, 4)]
    : address.split('.').map(Number);
  return `02:67:${bytes.map((byte) => byte.toString(16).padStart(2, '0')).join(':')}`;
}
