/**
 * Renders the nftables rules for a local cluster's outbound traffic. All of them are in the cluster's own network
 * namespaces. Pure functions.
 *
 * Invariant: on the machine's loopback interface, nodes and tasks reach only the name server and the HTTP proxy.
 */
import { type ClusterRecord, controlPlanePorts, type Gateway } from '../cluster-home.ts';
import { taskRange } from '../routes.ts';
import { uplink } from './gateway.ts';

/** The parts of the machine's network configuration that the rules depend on. They change while a cluster runs. */
export interface MachineNetwork {
  /** The name servers on loopback addresses, such as systemd-resolved's 127.0.0.53. */
  stubResolvers: readonly string[];
  /** The ports of HTTP proxies on localhost. */
  proxyPorts: readonly number[];
  /** An IPv4 address of the machine, other than a loopback address. */
  address: string | undefined;
}

type Rule = string | false | undefined;

const dns = 'meta l4proto { tcp, udp } th dport 53';
const setOf = (items: readonly (string | number)[]): string => `{ ${[...new Set(items)].join(', ')} }`;

/** Redirecting a loopback address needs `route_localnet`, which would also admit such addresses from neighbours. */
const loopbackGuard = ['daddr', 'saddr'].map((end) => `iifname != "lo" ip ${end} 127.0.0.0/8 drop`);

export function gatewayRules(record: ClusterRecord, gateway: Gateway, machine: MachineNetwork): string {
  const { rootless, serviceRange, apiPort } = record;
  const { stubResolvers, proxyPorts, address } = machine;
  const toGateway = `ip daddr ${gateway.address}`;
  const outbound = `oifname "${uplink.device}"`;
  // The machine routes Service addresses back into the cluster, so a connection to an unused one would loop.
  const toCluster = `${outbound} ip daddr ${setOf([taskRange, serviceRange ?? taskRange])} reject`;
  // Tasks expect the machine at the bridge's address, where it is in a cluster that root created.
  const toMachine =
    rootless && address && `${toGateway} meta l4proto { tcp, udp } th dport != ${apiPort} dnat to ${address}`;
  const onlyRedirected = ['ct status dnat accept', `ip daddr ${uplink.range} ct state new reject`];
  return table({
    'filter hook prerouting priority -300': loopbackGuard,
    'nat hook prerouting priority -100': [
      `${toGateway} ${dns} dnat to ${uplink.dns}`,
      proxyPorts.length > 0 && `${toGateway} tcp dport ${setOf(proxyPorts)} dnat to ${uplink.host}`,
      toMachine,
    ],
    // The control plane calls webhooks, identity providers and etcd on the machine's localhost.
    'nat hook output priority -100': rootless
      ? [
          stubResolvers.length > 0 && `ip daddr ${setOf(stubResolvers)} ${dns} dnat to ${uplink.dns}`,
          `ip daddr 127.0.0.1 tcp dport != ${setOf(controlPlanePorts(record))} dnat to ${uplink.host}`,
          toMachine,
        ]
      : [],
    'filter hook output priority 0': onlyRedirected,
    'filter hook forward priority 0': [
      `${outbound} ct state invalid drop`,
      ...onlyRedirected,
      toCluster,
      // A cloud serves the machine's credentials on a link-local address, and some serve DNS on the same one.
      `${dns} accept`,
      `${outbound} ip daddr 169.254.0.0/16 reject`,
    ],
    'nat hook postrouting priority 100': [`${outbound} masquerade`],
  });
}

/** A node reads the machine's resolv.conf, but has its own loopback interface, where no name server listens. */
export function nodeRules(gateway: Gateway, { stubResolvers }: MachineNetwork): string {
  return table({
    'filter hook prerouting priority -300': loopbackGuard,
    'nat hook output priority -110': [
      stubResolvers.length > 0 && `ip daddr ${setOf(stubResolvers)} ${dns} dnat to ${gateway.address}`,
    ],
    'nat hook postrouting priority 90': [`ip saddr 127.0.0.0/8 ip daddr ${gateway.address} masquerade`],
  });
}

/** Without a gateway, no rule may redirect to one. */
export const offlineRules: string = table({ 'filter hook prerouting priority -300': loopbackGuard });

/** Returns a script that replaces the table in one transaction. Each key is the type, hook and priority of a chain. */
function table(chains: Record<string, Rule[]>): string {
  const name = 'table ip local-outbound';
  const bodies = Object.entries(chains).map(([kind, rules]) => {
    const [type, , hook] = kind.split(' ');
    return [`chain ${type}-${hook} {`, `type ${kind}`, ...rules.filter(Boolean), '}'].join('\n');
  });
  return [name, `delete ${name}`, `${name} {`, ...bodies, '}', ''].join('\n');
}
