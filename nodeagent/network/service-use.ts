/**
 * Builds the nftables rules that detect traffic to Services. The rules inspect every packet, so they are
 * created only for Services whose jobs can scale to zero. Pure functions.
 */
import { familySyntax } from './ip-family.ts';
import type { ServicePortRule } from './virtual-ips.ts';

/**
 * Returns the nftables rules that show whether a job is idle and may scale to zero. Each rule counts the
 * packets sent to one port of the job's Service. It matches on the connection's destination before NAT, which
 * is the Service's address and port.
 */
export function useOfServices(rules: readonly ServicePortRule[]): string[] {
  return [
    'type filter hook prerouting priority mangle; policy accept;',
    ...rules
      .filter(({ wakes }) => wakes)
      .map(
        ({ address, protocol, port }) =>
          `meta l4proto ${protocol.toLowerCase()} ct original ${familySyntax(address).nft} daddr ${address} ct original proto-dst ${port} counter`,
      ),
  ];
}

const countingRule = /ct original ip6? daddr (\S+) ct original proto-dst (\d+) counter packets (\d+)/g;

/**
 * Parses the packet counters in a listing of the nftables table. Returns the counts keyed by Service address
 * and port (`10.96.0.7 80`). The counters cover the time since the table was last replaced.
 */
export function countedPackets(listed: string): Map<string, number> {
  const counted = new Map<string, number>();
  // Add up the packet counts for each address and port, because TCP and UDP have separate nftables rules for
  // the same port.
  for (const [, address, port, packets] of listed.matchAll(countingRule)) {
    const key = `${address} ${port}`;
    counted.set(key, (counted.get(key) ?? 0) + Number(packets));
  }
  return counted;
}
