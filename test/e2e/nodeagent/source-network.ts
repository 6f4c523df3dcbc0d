/**
 * `source-network.ts DIRECTORY` runs in its own namespaces and builds a node with three tasks, one of which
 * spoofs another. Prints what the third task received, whether its neighbour cache and the bridge's
 * forwarding table stayed correct, and what remains of the node.
 */
import { readFileSync } from 'node:fs';
import { join } from 'node:path';
import { stderrLogger } from '../../../lib/stderr-logger.ts';
import { runCommand } from '../../../nodeagent/command.ts';
import { claimNetwork, removeNodeNetwork } from '../../../nodeagent/network/remove-network.ts';
import { SourceGuard } from '../../../nodeagent/network/source-guard.ts';
import { TaskNetworks } from '../../../nodeagent/network/task-networks.ts';
import { eventually } from '../../kit/eventually.ts';

const runDirectory = process.argv[2] ?? '';
await runCommand('ip', ['link', 'set', 'lo', 'up']);
await claimNetwork(runDirectory);
const guards = [1, 2].map(() => new SourceGuard({ runDirectory, logger: stderrLogger }));
const [guard, next] = guards as [SourceGuard, SourceGuard];
await guard.start();
const networks = new TaskNetworks({
  runDirectory,
  subnets: () => ['10.88.1.0/24', 'fd88:0:0:1::/64'],
  onLink: (link) => guard.hold(link),
});
const [listener, neighbour, forger] = await Promise.all(
  ['listener', 'neighbour', 'forger'].map((uid) => networks.ensure(uid, { ports: [] })),
);
type Network = typeof listener;

const inside = (of: Network, command: string): Promise<string> =>
  runCommand('nsenter', [`--net=${of?.namespace.path}`, 'sh', '-c', command]);
const heard = join(runDirectory, 'heard');
await inside(
  listener,
  `socat -u UDP6-RECVFROM:90,ipv6-v6only=0,fork OPEN:${heard},creat,append <&- >&- 2>&- &`,
);

const say = async (from: Network, words: string, as = from): Promise<void> => {
  const [to6, as6] = [listener, as].map((each) => `[${each?.secondAddress}]`);
  await inside(from, `echo ${words} | socat -u - UDP-SENDTO:${listener?.address}:90,bind=${as?.address}`);
  await inside(from, `echo ${words}, by IPv6 | socat -u - UDP6-SENDTO:${to6}:90,bind=${as6}`);
};
const hears = (words: string): Promise<true> =>
  eventually(`hearing ${words}`, () => {
    const lines = readFileSync(heard, 'utf8').split('\n');
    return lines.includes(words) && lines.includes(`${words}, by IPv6`);
  });

await eventually('the listener receives a message', async () => {
  await say(forger, 'as itself');
  return readFileSync(heard, 'utf8') !== '';
});
await hears('as itself');
await say(neighbour, 'before');
await hears('before');
const mac = (await inside(neighbour, 'ip -brief link show eth0')).match(/(?:\w\w:){5}\w\w/)?.[0] ?? '';
/**
 * Returns whether the listener still maps the neighbour's IP addresses to the neighbour's real MAC address.
 */
const isKnown = async (): Promise<boolean> => {
  const addresses = [neighbour?.address, neighbour?.secondAddress];
  const shown = await Promise.all(addresses.map((each) => inside(listener, `ip neighbour show ${each}`)));
  return shown.every((line) => line.includes(mac));
};
const linkOf = async (): Promise<string | undefined> =>
  (await runCommand('bridge', ['fdb', 'show', 'dynamic'])).split('\n').find((line) => line.startsWith(mac));
const link = await linkOf();
const speakAsNeighbour = async (words: string): Promise<void> => {
  await inside(
    forger,
    `busybox arping -q -U -c 1 -w 1 -I eth0 -s ${neighbour?.address} ${neighbour?.address}; true`,
  );
  await say(forger, words, neighbour);
  // Force neighbour discovery, to which both the real owner and the spoofing task can respond.
  await inside(listener, `ip -6 neighbour flush dev eth0`);
  await inside(listener, `echo | socat -u - UDP6-SENDTO:[${neighbour?.secondAddress}]:9`);
};
await inside(forger, `ip address add ${neighbour?.address}/32 dev eth0`);
await inside(forger, `ip address add ${neighbour?.secondAddress}/128 dev eth0 nodad`);
await speakAsNeighbour('under its address');
// Simulate an agent restart: a new guard takes over the rules.
await guard.stop();
await next.start();
await speakAsNeighbour('while agents change');
const isStillKnown = await isKnown();
await inside(forger, `ip link set eth0 address ${mac}`);
await speakAsNeighbour('under both its addresses');
const isStillThere = (await linkOf()) === link;
await say(neighbour, 'after');
await hears('after');
await next.stop();
for (const uid of ['listener', 'neighbour', 'forger']) await networks.remove(uid);
await removeNodeNetwork(runDirectory);
const left = await runCommand('nft', ['list', 'tables', 'bridge']);
const lines = [...new Set(readFileSync(heard, 'utf8').trim().split('\n'))].sort();
process.stdout.write(JSON.stringify({ heard: lines, isStillKnown, isStillThere, left }));
