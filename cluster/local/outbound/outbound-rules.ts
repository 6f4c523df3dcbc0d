/** Keeps the rules of the gateway and the nodes in step with the machine's network, which changes on a laptop. */
import { networkInterfaces } from 'node:os';
import { allDone } from '../../../lib/all-done.ts';
import { machineResolvers } from '../../../nodeagent/dns/machine-resolvers.ts';
import { savedOutboundSettings } from '../../host/outbound-settings.ts';
import type { ClusterHome, ClusterRecord } from '../cluster-home.ts';
import { type Place, runIn } from '../network.ts';
import { gatewayRules, type MachineNetwork, nodeRules } from './gateway-rules.ts';
import { localProxyPorts } from './local-proxy.ts';

export class OutboundRules {
  readonly #home: ClusterHome;
  /** The script that each network namespace last received. */
  readonly #applied = new Map<string | undefined, string>();

  constructor(home: ClusterHome) {
    this.#home = home;
  }

  /** Makes the next `sync` load all rules, because a command may have recreated a namespace. */
  invalidate(): void {
    for (const namespace of this.#applied.keys()) this.#applied.set(namespace, '');
  }

  async sync(record: ClusterRecord, enter: readonly string[]): Promise<void> {
    const { gateway, nodes } = record;
    if (!gateway) return;
    const machine = await machineNetwork(this.#home);
    const namespaces = nodes
      .flatMap((node) => (node.machine?.isLeaving ? [] : (node.networkNamespace ?? [])))
      .filter((namespace) => machine.stubResolvers.length > 0 || this.#applied.has(namespace));
    await allDone([
      this.#apply({ enter, namespace: gateway.namespace }, gatewayRules(record, gateway, machine)),
      ...namespaces.map((namespace) => this.#apply({ enter, namespace }, nodeRules(gateway, machine))),
    ]);
  }

  async #apply(place: Place, script: string): Promise<void> {
    if (this.#applied.get(place.namespace) === script) return;
    const load = 'nft -f - && sysctl -qw net.ipv4.ip_forward=1 net.ipv4.conf.all.route_localnet=1';
    await runIn(place, ['sh', '-c', load], script);
    this.#applied.set(place.namespace, script);
  }
}

async function machineNetwork(home: ClusterHome): Promise<MachineNetwork> {
  const nameservers = machineResolvers().map(({ address }) => address);
  return {
    stubResolvers: nameservers.filter((address) => /^127(\.\d+){3}$/.test(address)),
    proxyPorts: localProxyPorts(await savedOutboundSettings(home)),
    address: Object.values(networkInterfaces())
      .flat()
      .find((each) => each?.family === 'IPv4' && !each.internal)?.address,
  };
}
