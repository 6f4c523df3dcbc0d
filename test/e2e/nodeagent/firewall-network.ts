/**
 * `firewall-network.ts DIRECTORY` runs in its own namespaces and builds a node with a task, an external
 * client and an endpoint on another machine. Prints which connections pass the node's firewall.
 */
import { writeFileSync } from 'node:fs';
import { join } from 'node:path';
import type { Client } from '../../../client/client.ts';
import { systemClock } from '../../../lib/clock.ts';
import { silentLogger } from '../../../lib/logger.ts';
import { runCommand, tryCommand } from '../../../nodeagent/command.ts';
import { HostFirewall, removeFirewallRules } from '../../../nodeagent/network/firewall/host-firewall.ts';
import { ruleChanges } from '../../../nodeagent/network/firewall/iptables-rules.ts';
import type { ServiceData } from '../../../nodeagent/network/service-data.ts';
import { ServiceProxy } from '../../../nodeagent/network/service-proxy.ts';
import { TaskNetworks } from '../../../nodeagent/network/task-networks.ts';
import { eventually } from '../../kit/eventually.ts';
import { service, slice } from '../../nodeagent/dns/names.ts';

const directory = process.argv[2] ?? '';
const [nodeAddress, remoteAddress, balanced] = ['192.0.2.1', '198.51.100.9', '203.0.113.7'];
const taskRange = '10.88.1.0/24';
const node = '/proc/self/ns/net';
const sh = (network: string, script: string): Promise<string> =>
  runCommand('nsenter', [`--net=${network}`, 'sh', '-ec', script]);
const listen = (network: string, port: number): Promise<string> =>
  sh(network, `busybox nc -ll -p ${port} -e echo open <&- >&- 2>&- &`);

/** Creates a machine with the address `subnet.9`, on its own link to the node. */
async function machine(name: string, subnet: string): Promise<string> {
  const network = join(directory, name);
  writeFileSync(network, '');
  await runCommand('unshare', [`--net=${network}`, 'true']);
  await sh(
    node,
    `ip link add ${name} type veth peer name eth0 netns ${network}
    ip address add ${subnet}.1/24 dev ${name}; ip link set ${name} up`,
  );
  await sh(
    network,
    `ip address add ${subnet}.9/24 dev eth0; ip link set eth0 up; ip route add default via ${subnet}.1`,
  );
  return network;
}

await sh(node, 'ip link set lo up');
const outside = await machine('outside', '192.0.2');
const remote = await machine('remote', '198.51.100');
const networks = new TaskNetworks({ runDirectory: directory, subnets: () => [taskRange] });
const task = (await networks.ensure('task', { ports: [] })).namespace.path;
await listen(remote, 8080);
for (const port of [22, 53]) await listen(node, port);

const kubernetes = service('kubernetes', { clusterIP: '10.96.0.1' });
kubernetes.metadata.annotations = { 'gantry.dev/service-range': '10.96.0.0/16' };
const exposed = (nodePort: number) => [{ name: 'http', port: 80, protocol: 'TCP', nodePort }];
const slices = {
  web: [slice([{ addresses: [remoteAddress] }])],
  ssh: [slice([{ addresses: [nodeAddress] }], 22)],
};
const data = {
  isKnown: true,
  services: () => [
    kubernetes,
    {
      ...service('web', { type: 'LoadBalancer', clusterIP: '10.96.0.7', ports: exposed(30_080) }),
      status: { loadBalancer: { ingress: [{ ip: balanced }] } },
    },
    service('ssh', { type: 'NodePort', clusterIP: '10.96.0.8', ports: exposed(30_022) }),
  ],
  slicesOf: (_namespace: string, name: keyof typeof slices) => slices[name] ?? [],
  onChange: () => {},
};
const proxy = new ServiceProxy({
  node: 'n1',
  nodeAddresses: [nodeAddress],
  taskRanges: () => [taskRange],
  data: data as unknown as ServiceData,
  client: {} as Client,
  logger: silentLogger,
});
await proxy.start();
await proxy.stop();

async function connects(network: string, address: string, port: number, seconds = 1): Promise<boolean> {
  const command = ['busybox', 'nc', '-w', String(seconds), address, String(port)];
  return (await tryCommand('nsenter', [`--net=${network}`, ...command])).stdout.includes('open');
}

const connections: Record<string, [network: string, address: string, port: number]> = {
  'node port': [outside, nodeAddress, 30_080],
  'load balancer': [outside, balanced, 80],
  'task to Service': [task, '10.96.0.7', 80],
  'task to DNS': [task, nodeAddress, 53],
  'outside to DNS': [outside, nodeAddress, 53],
  'task to host port': [task, nodeAddress, 22],
  'Service to host port': [outside, nodeAddress, 30_022],
  'routed through': [outside, remoteAddress, 8080],
};
const needed = Object.keys(connections).slice(0, 4);

/** Returns the names of the connections that succeed. Those in `patient` get more time, for a busy machine. */
async function open(patient: readonly string[]): Promise<string[]> {
  const tries = Object.entries(connections).map(async ([name, way]) =>
    (await connects(...way, patient.includes(name) ? 20 : 1)) ? [name] : [],
  );
  return (await Promise.all(tries)).flat();
}

const ports = { dns: 53, tcp: [31_000], udp: [8473] };
let flushes = 0;
const firewall = new HostFirewall({
  families: [4],
  ports: () => ports,
  onFlush: () => flushes++,
  logger: silentLogger,
  clock: systemClock,
});
const seen: Record<string, unknown> = {};
await eventually(
  'the servers listen',
  async () => (await open([])).length === Object.keys(connections).length,
);
await firewall.sync();
for (const iptables of ['iptables-nft', 'iptables-legacy']) {
  // Replace all rules, as a reload of the firewall does.
  const input =
    '*filter\n:INPUT DROP [0:0]\n:FORWARD DROP [0:0]\n-A FORWARD -i gantry-tasks -j ACCEPT\nCOMMIT\n';
  await runCommand(`${iptables}-restore`, [], { input });
  const before = await open([]);
  await firewall.sync();
  const isSettled = ruleChanges(await runCommand(iptables, ['-S']), ports) === undefined;
  seen[iptables] = { before, after: await open(needed), isSettled, condition: firewall.condition.status };
}
await removeFirewallRules();
seen['left'] = await sh(node, 'iptables-nft -S; iptables-legacy -S');
await sh(
  node,
  'for each in nft legacy; do iptables-$each -P INPUT ACCEPT; iptables-$each -P FORWARD ACCEPT; done',
);

await sh(
  node,
  `nft flush ruleset; nft add table inet filter
  nft 'add chain inet filter input { type filter hook input priority 0; policy drop; }'`,
);
await firewall.sync();
seen['nftables'] = { flushes, ...firewall.condition };
await sh(node, 'nft add rule inet filter input iifname gantry-tasks accept');
await firewall.sync();
seen['nftables with a rule'] = firewall.condition.status;
await sh(node, 'nft flush ruleset');

const neighbour = await machine('neighbour', '10.96.5');
await proxy.start();
await proxy.stop();
seen['overlap'] = { text: proxy.overlap, isReachable: await connects(neighbour, '10.96.5.1', 22, 20) };
process.stdout.write(JSON.stringify(seen));
