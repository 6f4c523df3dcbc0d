/** Reads the machine's network interfaces from the output of `ip -json address show`. */

import { announcerTimeoutSeconds } from '../../../api/kinds/services/load-balancer.ts';
import { type AddressRange, isInRange, networkOf, rangeText } from '../../../lib/ip-address.ts';
import { runStartCommand } from '../../start-command.ts';
import { familySyntax } from '../ip-family.ts';
import { taskBridge } from '../service-table.ts';

export interface KernelLink {
  ifname?: string;
  flags?: readonly string[];
  addr_info?: readonly { local?: string; prefixlen?: number; valid_life_time?: number }[];
}

export interface LinkNetwork {
  device: string;
  network: AddressRange;
}

export async function readLinks(): Promise<KernelLink[]> {
  return JSON.parse(await runStartCommand('ip', ['-json', 'address', 'show'])) as KernelLink[];
}

/**
 * Returns the addresses that the machine has without Gantry. Those that an announcer has added, also in an earlier
 * agent, are recognized by having no subnet and a lifetime of a few seconds.
 */
export function machineAddressesOf(links: readonly KernelLink[]): string[] {
  return links
    .flatMap(({ addr_info: addresses = [] }) => addresses)
    .flatMap(({ local, prefixlen, valid_life_time: seconds = Number.POSITIVE_INFINITY }) =>
      !local || (prefixlen === familySyntax(local).bits && seconds <= announcerTimeoutSeconds) ? [] : [local],
    );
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
