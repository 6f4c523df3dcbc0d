/**
 * Opens Docker's or ufw's firewall for the bridge of a cluster that root created. Both drop the traffic between nodes,
 * which passes the FORWARD chain while br_netfilter is loaded, and ufw also drops that to the API server.
 *
 * Invariant: every rule matches only packets from the cluster's bridge, and lets none leave through another interface.
 */
import { editIptables, tablesThatMayBlock } from '../../nodeagent/network/firewall/host-firewall.ts';
import { transaction } from '../../nodeagent/network/firewall/iptables-rules.ts';
import type { ClusterRecord } from './cluster-home.ts';

type Cluster = Pick<ClusterRecord, 'bridge' | 'rootless' | 'apiPort'>;

const tag = '-m comment --comment gantry-local -j ACCEPT';

/** Adds the rules that are missing. A firewall that drops nothing gets none. */
export async function openFirewall({ bridge, rootless, apiPort }: Cluster): Promise<void> {
  if (!bridge || rootless) return;
  const { device } = bridge;
  const rules = [
    `-A FORWARD -i ${device} -o ${device} ${tag}`,
    `-A INPUT -i ${device} -p tcp -m tcp --dport ${apiPort} ${tag}`,
    `-A INPUT -i ${device} -m conntrack --ctstate RELATED,ESTABLISHED ${tag}`,
  ];
  await editIptables((listing) => changes(listing, device, / (DROP|REJECT)\b/.test(listing) ? rules : []));
}

export async function closeFirewall({ bridge, rootless }: Cluster): Promise<void> {
  if (bridge && !rootless) await editIptables((listing) => changes(listing, bridge.device, []));
}

/** Gantry does not edit a firewall that is written directly in nftables. Returns what the user must add to it. */
export async function firewallWarnings({ bridge, rootless }: Cluster): Promise<string[]> {
  if (!bridge || rootless) return [];
  return (await tablesThatMayBlock(bridge.device)).map((table) => {
    const advice = table.endsWith(' firewalld')
      ? `run: firewall-cmd --zone=trusted --add-interface=${bridge.device}`
      : `add this rule to its input and forward chains: iifname "${bridge.device}" accept`;
    return `the nftables table "${table}" drops packets by default, and may cut the nodes off; ${advice}`;
  });
}

/** Returns the input for iptables-restore that leaves exactly `wanted` for this bridge. `listing` is from `iptables -S`. */
function changes(listing: string, device: string, wanted: readonly string[]): string | undefined {
  const present = listing.split('\n').filter((line) => line.includes(` -i ${device} `) && line.endsWith(tag));
  const edits = [
    ...present.filter((rule) => !wanted.includes(rule)).map((rule) => rule.replace('-A', '-D')),
    ...wanted.filter((rule) => !present.includes(rule)).map((rule) => rule.replace('-A', '-I')),
  ];
  return edits.length === 0 ? undefined : transaction(edits);
}
