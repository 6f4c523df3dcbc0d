/** What differs between IPv4 and IPv6 in the words of the kernel's tools. All else of the network is written once, for both. */

import { rangeOrNone } from '../../api/kinds/nodes/node-ranges.ts';
import { type Family, familyOf, rangeFamily } from '../../lib/ip-address.ts';

export interface FamilyWords {
  family: Family;
  /** In nftables: of the table, and of the header that is looked at. */
  nft: 'ip' | 'ip6';
  /** What sets of nftables have in them. */
  element: 'ipv4_addr' | 'ipv6_addr';
  /** For `ip`. */
  option: '-4' | '-6';
  /** For `conntrack -f`. */
  conntrack: 'ipv4' | 'ipv6';
  iptables: 'iptables' | 'ip6tables';
  /** Of one address alone. */
  bits: 32 | 128;
  /** In an error of ICMP, after how many bits the port is that the datagram in it was from and for. */
  icmp: { name: 'icmp' | 'icmpv6'; toPort: number };
  multicast: string;
  /** The rest of the world. */
  everywhere: string;
}

export const wordsOf: Readonly<Record<Family, FamilyWords>> = {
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

/** Of an address or a range; names that lead to this machine are taken for IPv4. */
export function familyWords(text: string): FamilyWords {
  const range = text.includes('/') ? rangeOrNone(text) : undefined;
  return wordsOf[range ? rangeFamily(range) : (familyOf(text) ?? 4)];
}

/** Those of the family. */
export function ofFamily(texts: readonly string[], family: Family): string[] {
  return texts.filter((text) => familyWords(text).family === family);
}

/** Of a node or a task: one address, or a second one of the other IP family beside it. */
export interface Addresses {
  address: string;
  secondAddress?: string | undefined;
}

export function allAddresses({ address, secondAddress }: Partial<Addresses>): string[] {
  return [address, secondAddress].filter((each) => each !== undefined);
}
