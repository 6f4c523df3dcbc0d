/** Parses the machine's network interfaces from the output of `ip -json address show`. Pure functions. */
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

/**
 * Returns the subnets on which ARP or NDP works. These are the subnets of all interfaces that are up and
 * support broadcast. The bridge that connects the node's tasks is excluded.
 */
export function linkNetworks(links: readonly KernelLink[]): LinkNetwork[] {
  return links.flatMap(({ ifname: device = '', flags = [], addr_info: addresses = [] }) => {
    if (!flags.includes('BROADCAST') || !flags.includes('UP') || device === taskBridge) return [];
    return addresses.flatMap(({ local, prefixlen = 32 }) => {
      const network = networkOf(`${local}/${prefixlen}`);
      // Skip the IPv6 link-local subnet, which is the same on every interface.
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
