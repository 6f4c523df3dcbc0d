/**
 * The keywords and constants that differ between IPv4 and IPv6 in nft, ip and related tools. The rest of the
 * network code is shared by both families.
 */

import { rangeOrNone } from '../../api/kinds/nodes/node-ranges.ts';
import { type Family, familyOf, rangeFamily } from '../../lib/ip-address.ts';

export interface FamilySyntax {
  family: Family;
  /**
   * The nftables keyword for this IP family. nftables uses the same keyword to name a table's family and to
   * match fields of the IP header.
   */
  nft: 'ip' | 'ip6';
  /** The element type for an nftables set that holds addresses of this IP family. */
  element: 'ipv4_addr' | 'ipv6_addr';
  /** The option that selects this family in the `ip` command. */
  option: '-4' | '-6';
  /** The family name to pass to `conntrack -f`. */
  conntrack: 'ipv4' | 'ipv6';
  iptables: 'iptables' | 'ip6tables';
  /**
   * The length of an IP address in bits, which is also the prefix length of a CIDR that holds a single
   * address.
   */
  bits: 32 | 128;
  /**
   * What an nftables rule needs to match ICMP errors about one port, such as "port 53 unreachable". `name` is
   * the nftables keyword for the protocol. `toPort` is where the unreachable port's number is in the ICMP
   * message, as an offset in bits.
   */
  icmp: { name: 'icmp' | 'icmpv6'; toPort: number };
  multicast: string;
  /** The CIDR that matches every address. */
  everywhere: string;
}

export const syntaxByFamily: Readonly<Record<Family, FamilySyntax>> = {
  4: {
    family: 4,
    nft: 'ip',
    element: 'ipv4_addr',
    option: '-4',
    conntrack: 'ipv4',
    iptables: 'iptables',
    bits: 32,
    icmp: { name: 'icmp', toPort: 240 },
    multicast: '224.0.0.0/4',
    everywhere: '0.0.0.0/0',
  },
  6: {
    family: 6,
    nft: 'ip6',
    element: 'ipv6_addr',
    option: '-6',
    conntrack: 'ipv6',
    iptables: 'ip6tables',
    bits: 128,
    icmp: { name: 'icmpv6', toPort: 400 },
    multicast: 'ff00::/8',
    everywhere: '::/0',
  },
};

/**
 * Returns the command-line syntax for the IP family of an address or CIDR. For example, an IPv6 address needs
 * the keyword `ip6` in nftables and the option `-6` for the `ip` command. Any other text, such as
 * `localhost`, counts as IPv4.
 */
export function familySyntax(text: string): FamilySyntax {
  const range = text.includes('/') ? rangeOrNone(text) : undefined;
  return syntaxByFamily[range ? rangeFamily(range) : (familyOf(text) ?? 4)];
}

/** Returns the addresses or CIDRs that belong to the given IP family. */
export function ofFamily(texts: readonly string[], family: Family): string[] {
  return texts.filter((text) => familySyntax(text).family === family);
}

/**
 * The addresses of a node or task: a primary address and, if dual-stack, a second one in the other IP family.
 */
export interface Addresses {
  address: string;
  secondAddress?: string | undefined;
}

export function allAddresses({ address, secondAddress }: Partial<Addresses>): string[] {
  return [address, secondAddress].filter((each) => each !== undefined);
}
