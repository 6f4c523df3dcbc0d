/**
 * Renders the nftables table, one per IP family, for traffic between nodes and out of the cluster. Pure
 * functions that produce input for `nft -f -`. The chains are:
 * - `leaving` masquerades traffic that leaves the cluster, because outside hosts have no route to tasks.
 *   Task-to-task traffic is unchanged. Other traffic that enters the VXLAN tunnel is masqueraded, so that
 *   replies return through it.
 * - `crossing` clamps the TCP MSS to the tunnel's MTU.
 * - `arriving` accepts tunnel packets only from nodes of the cluster.
 */
import { familySyntax } from '../ip-family.ts';
import { type NodeRoute, tunnelDevices } from './decide-routes.ts';

export const interNodeTableName = 'gantry-nodes';

/** The UDP port of the VXLAN tunnel. It avoids 4789 and 8472, which other programs use. */
export const tunnelPort = 8473;

export function interNodeTable(own: string, ways: readonly NodeRoute[], others: readonly string[]): string {
  const ranges = [own, ...others].join(', ');
  const ends = ways.filter(({ isTunnelled }) => isTunnelled).map(({ address }) => address);
  const tunnel = ends.length > 0;
  const { nft, multicast, family } = familySyntax(own);
  const tunnelDevice = tunnelDevices[family];
  return [
    `add table ${nft} ${interNodeTableName}`,
    `delete table ${nft} ${interNodeTableName}`,
    `table ${nft} ${interNodeTableName} {`,
    'chain leaving {',
    'type nat hook postrouting priority srcnat; policy accept;',
    `${nft} saddr ${own} ${nft} daddr != { ${ranges}, ${multicast} } masquerade`,
    ...(tunnel ? [`oifname "${tunnelDevice}" ${nft} saddr != { ${ranges} } masquerade`] : []),
    '}',
    ...(tunnel
      ? [
          'chain crossing {',
          'type filter hook forward priority mangle; policy accept;',
          `oifname "${tunnelDevice}" tcp flags & (syn | rst) == syn tcp option maxseg size set rt mtu`,
          '}',
          'chain arriving {',
          'type filter hook input priority filter; policy accept;',
          `udp dport ${tunnelPort} ${nft} saddr != { ${ends.join(', ')} } drop`,
          '}',
        ]
      : []),
    '}',
    '',
  ].join('\n');
}
