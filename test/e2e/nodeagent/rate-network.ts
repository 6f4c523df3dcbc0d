/**
 * `rate-network.ts DIRECTORY` runs in its own namespaces and builds a node with two tasks. It limits the
 * bandwidth of one task and then changes the limit. Prints the configured rates, the measured throughput, and
 * the links that remain at the end.
 */
import { runCommand } from '../../../nodeagent/command.ts';
import { TaskNetworks } from '../../../nodeagent/network/task-networks.ts';

const directory = process.argv[2] ?? '';
await runCommand('ip', ['link', 'set', 'lo', 'up']);
const networks = new TaskNetworks({ runDirectory: directory, subnets: () => ['10.88.1.0/24'] });
const links = async (): Promise<string[]> =>
  (JSON.parse(await runCommand('ip', ['-json', 'link'])) as { ifname: string }[]).map(({ ifname }) => ifname);

interface Queue {
  kind: string;
  dev: string;
  options: { rate?: number };
}

/**
 * Returns the rate limit of each network device on the node in bytes per second, keyed by the prefix of its
 * name.
 */
async function rates(): Promise<Record<string, number>> {
  const queues = JSON.parse(await runCommand('tc', ['-json', 'qdisc', 'show'])) as Queue[];
  return Object.fromEntries(
    queues
      .filter(({ kind }) => kind === 'tbf')
      .map(({ dev, options: { rate = 0 } }) => [dev.replace(/(?<=^veth|^bwp).*/, ''), rate]),
  );
}

const free = await networks.ensure('free', { ports: [] });
const before = await links();
const limited = await networks.ensure('limited', {
  ports: [],
  rates: { ingress: 80_000_000, egress: 16_000_000 },
});

/** Measures the throughput from one task to another over two seconds, in bytes per second. */
async function speed(from: typeof free, to: typeof free): Promise<number> {
  const sink = runCommand('nsenter', [
    `--net=${to.namespace.path}`,
    ...['sh', '-c', 'sleep 4 | busybox timeout 4 busybox nc -l -p 9000 | wc -c'],
  ]);
  const source = 'sleep 0.5; busybox timeout 2 busybox nc "$0" 9000 < /dev/zero; true';
  await runCommand('nsenter', [`--net=${from.namespace.path}`, 'sh', '-c', source, to.address]);
  return Number(await sink) / 2;
}

const first = { told: await rates(), out: await speed(limited, free), in: await speed(free, limited) };
await networks.limit('limited', { egress: 40_000_000 });
const second = { told: await rates(), out: await speed(limited, free), in: await speed(free, limited) };
await networks.limit('limited', {});
const third = await rates();
await networks.limit('limited', { egress: 40_000_000 });
// Replace the MAC addresses of the bridge and the veths, as udev does.
for (const [index, name] of (await links()).filter((each) => /^(veth|gantry)/.test(each)).entries())
  await runCommand('ip', ['link', 'set', name, 'address', `02:00:00:00:00:0${index}`]);
const problem = await networks.check('limited');
await networks.remove('limited');
const left = (await links()).filter((name) => !before.includes(name));
await networks.remove('free');
process.stdout.write(JSON.stringify({ first, second, third, problem, left }));
