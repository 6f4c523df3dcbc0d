/**
 * `node-networks.ts DIRECTORY` runs in its own namespaces and builds two nodes on one link and a third behind
 * a router that has no routes to tasks. Prints the source address seen on each connection, and what remains
 * after the nodes leave.
 */
import { mkdirSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { runCommand, tryCommand } from '../../../nodeagent/command.ts';
import { nodes } from './routed-node.ts';

const directory = process.argv[2] ?? '';
const script = join(import.meta.dirname, 'routed-node.ts');
const networkOf = (name: string): string => join(directory, `${name}.net`);
const inside = (name: string, ...command: string[]): Promise<string> =>
  runCommand('nsenter', [`--net=${networkOf(name)}`, ...command]);
const batch = (name: string, lines: string[]): Promise<string> =>
  runCommand('nsenter', [`--net=${networkOf(name)}`, 'ip', '-batch', '-'], {
    input: `${lines.join('\n')}\n`,
  });

for (const name of ['router', ...nodes.map(({ node }) => node)]) {
  mkdirSync(join(directory, name));
  writeFileSync(networkOf(name), '');
  await runCommand('unshare', [`--net=${networkOf(name)}`, 'true']);
  await inside(name, 'ip', 'link', 'set', 'lo', 'up');
}
await batch('router', [
  'link add near type bridge',
  'link set near up',
  'address add 192.0.2.1/24 dev near',
  'link add beyond type bridge',
  'link set beyond up',
  'address add 198.51.100.1/24 dev beyond',
]);
await inside('router', 'sysctl', '-qw', 'net.ipv4.ip_forward=1');
for (const { node, address } of nodes) {
  const [bridge, gateway] = node === 'far' ? ['beyond', '198.51.100.1'] : ['near', '192.0.2.1'];
  await batch('router', [
    `link add ${node} mtu 1400 type veth peer name eth0 mtu 1400 netns ${networkOf(node)}`,
    `link set ${node} master ${bridge} up`,
  ]);
  await batch(node, [
    `address add ${address}/24 dev eth0`,
    'link set eth0 up',
    `route add default via ${gateway}`,
    `route add 203.0.113.0/24 via ${gateway}`,
  ]);
}

const run = (name: string, ...args: string[]): Promise<string> =>
  inside(name, process.execPath, script, ...args);
const addresses = Object.fromEntries(
  await Promise.all(nodes.map(async ({ node }) => [node, await run(node, directory, node)] as const)),
);
const taskOf = (name: string): string => join(directory, name, 'netns', 'task');
await inside(
  'router',
  'sh',
  '-c',
  "socat TCP-LISTEN:80,fork,reuseaddr SYSTEM:'echo $SOCAT_PEERADDR' <&- >&- 2>&- &",
);

async function ask(network: string, address: string, port = 80): Promise<string> {
  const command = `socat -T 5 -u TCP:${address}:${port},connect-timeout=5 - ${port === 81 ? '| wc -c' : ''}`;
  const { stdout, stderr } = await tryCommand('nsenter', [`--net=${network}`, 'sh', '-c', command]);
  return stdout.trim() || stderr.trim();
}

/** The source address that the server sees, for each pair of client and server. */
const seen: Record<string, string> = {};
const bytes: Record<string, string> = {};
for (const from of ['n1', 'far']) {
  for (const to of ['n2', 'far', 'n1'].filter((name) => name !== from)) {
    seen[`task ${from} → task ${to}`] = await ask(taskOf(from), addresses[to]!);
    seen[`node ${from} → task ${to}`] = await ask(networkOf(from), addresses[to]!);
    bytes[`${from} ← ${to}`] = await ask(taskOf(from), addresses[to]!, 81);
  }
  seen[`task ${from} → outside`] = await ask(taskOf(from), from === 'far' ? '198.51.100.1' : '192.0.2.1');
}
const look = 'ip route show; ip link show; nft list ruleset; iptables-save';
// Imitate a Service's DNAT rule, which applies after the client has chosen its source address.
const lead = `add table ip services
add chain ip services output { type nat hook output priority -100; }
add rule ip services output ip daddr 10.96.0.7 dnat to ${addresses['far']}
`;
await runCommand('nsenter', [`--net=${networkOf('n1')}`, 'nft', '-f', '-'], { input: lead });
seen['node n1 → service on far'] = await ask(networkOf('n1'), '10.96.0.7');

const left = await Promise.all(
  nodes.map(async ({ node }) => {
    await run(node, directory, node, 'leave');
    return inside(node, 'sh', '-c', look);
  }),
);
process.stdout.write(JSON.stringify({ addresses, seen, bytes, left }));
