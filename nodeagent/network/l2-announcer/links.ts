/** The links of a machine, as `ip -json address show` tells them. Pure. */
import { type AddressRange, isInRange, networkOf, rangeText } from '../../../lib/ip-address.ts';
import { taskBridge } from '../service-table.ts';

export interface KernelLink {
  ifname?: string;
  flags?: readonly string[];
  addr_info?: readonly { local?: string; prefixlen?: number }[];
}

export interface LinkNetwork {
  device: string;
  network: AddressRange;
}

/** Networks whose machines ask each other for addresses. */
export function linkNetworks(links: readonly KernelLink[]): LinkNetwork[] {
  return links.flatMap(({ ifname: device = '', flags = [], addr_info: addresses = [] }) => {
    if (!flags.includes('BROADCAST') || !flags.includes('UP') || device === taskBridge) return [];
    return addresses.flatMap(({ local, prefixlen = 32 }) => {
      const network = networkOf(`${local}/${prefixlen}`);
      // Every link has the same one of these.
      const isLinkLocal = /^fe80:/.test(local ?? '');
      return network && network.size > 2n && !isLinkLocal ? [{ device, network }] : [];
    });
  });
}

export function deviceOf(networks: readonly LinkNetwork[], address: string): string | undefined {
  return networks.find(({ network }) => isInRange(network, address))?.device;
}

export function networksText(networks: readonly LinkNetwork[]): string {
  return [...new Set(networks.map(({ network }) => rangeText(network)))].join(',');
}
