/**
 * Keeps tests and benchmarks off the real network. Each Vitest worker (test/tiers/isolated-forks.ts) and each
 * benchmark runs in a network namespace of its own, which has no route out. The clusters and programs that they start
 * inherit it, so they also cannot collide over ports or bridges.
 *
 * This needs root. A user namespace would not do, because a rootless cluster cannot map subordinate IDs inside one.
 */
import { spawn, spawnSync } from 'node:child_process';
import { once } from 'node:events';
import { execa, type Options } from 'execa';
import { outboundVariables } from './outbound-variables.ts';

type Command = [string, ...string[]];
type RegistryOptions = Pick<Options, 'cwd' | 'env' | 'detached'>;

/** Set in isolated processes. Holds the path of the network namespace that they have left. */
const hostNetworkVariable = 'GANTRY_TEST_HOST_NETWORK';
const hostNetwork: string | undefined = process.env[hostNetworkVariable];

export const isIsolated: boolean = hostNetwork !== undefined;

/** Every `gantry up` needs these flags, so that its cluster stays offline even if this process is not isolated. */
export const offlineUnlessIsolated: string[] = isIsolated ? [] : ['--offline'];

/** The namespace's address other than loopback. */
export const isolatedAddress = '192.0.2.2';

/** Some programs refuse to use loopback, so the namespace also has an interface that leads nowhere. */
const setUp = `ip -batch - <<END
link set lo up
link add eth0 type veth peer name eth0-peer
address add ${isolatedAddress}/24 dev eth0
link set eth0-peer up
link set eth0 up
END
ip address add 2001:db8:ffff::2/64 dev eth0 nodad 2>/dev/null || true
export ${hostNetworkVariable}="$0"
exec "$@"`;

/** Returns the words before a command that run it in a new namespace, or undefined if none can be created. */
export function isolationPrefix(): Command | undefined {
  const args = ['--net', 'sh', '-ec', setUp, hostNetwork ?? `/proc/${process.pid}/ns/net`];
  return spawnSync('unshare', [...args, 'true']).status === 0 ? ['unshare', ...args] : undefined;
}

/** Runs this program again in a new namespace, and exits with it. Returns if that is unnecessary or impossible. */
export async function restartIsolated(): Promise<void> {
  const prefix = isIsolated ? undefined : isolationPrefix();
  if (!prefix) return;
  const [command, ...args] = prefix;
  const self = [process.execPath, ...process.execArgv, ...process.argv.slice(1)];
  const child = spawn(command, [...args, ...self], { stdio: 'inherit' });
  for (const signal of ['SIGINT', 'SIGTERM'] as const) process.on(signal, () => child.kill(signal));
  const [exitCode] = await once(child, 'exit');
  process.exit(exitCode ?? 1);
}

/**
 * Runs a package manager, or a script that calls one, with the machine's network, proxy and CAs. The command must not
 * start a cluster.
 */
export async function withRegistries(command: Command, options: RegistryOptions = {}): Promise<string> {
  const [file, ...args]: Command = hostNetwork ? ['nsenter', `--net=${hostNetwork}`, ...command] : command;
  return (await execa(file, args, { ...options, env: { ...outboundVariables(), ...options.env } })).stdout;
}
