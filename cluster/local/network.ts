/**
 * Sets up the network of a local cluster: one bridge, and a network namespace per node that is connected to
 * it by a veth pair. This gives each node its own address and ports. Requires root, of the machine or of a
 * rootless cluster's user namespace.
 *
 * The host gets no forwarding or NAT, and one route, to the Service CIDR (routes.ts).
 */
import { createHash } from 'node:crypto';
import { existsSync, readFileSync } from 'node:fs';
import { ApiError } from '../../api/meta/api-error.ts';
import { tryCommand } from '../../nodeagent/command.ts';
import { localMacOf } from '../../nodeagent/network/local-mac.ts';
import { pingForAll } from '../../nodeagent/rootless.ts';
import { chooseRange, machineRoutes } from './address-ranges.ts';

export interface Bridge {
  device: string;
  /** The first three octets of the bridge's /24 subnet, such as "10.201.7". */
  subnet: string;
  /** The host's IP address on the local cluster's network bridge. */
  address: string;
  /**
   * The /48 prefix of the cluster's IPv6 addresses, such as "fd3a:17c0:2be5". Unset if the cluster has no
   * IPv6.
   */
  prefix?: string;
}

/** The network namespace in which a command runs. By default, that is the caller's. */
export interface Place {
  /** The words that enter a rootless cluster, for a caller outside it. */
  enter?: readonly string[];
  /** The name of a node's or the gateway's namespace. */
  namespace?: string | undefined;
}

const namespaceDirectory = '/var/run/netns';

/**
 * Returns the reason why nodes cannot have their own network namespaces on this host, or undefined if they
 * can.
 */
export async function networkNamespacesProblem(): Promise<string | undefined> {
  const probe = `gantry-probe-${process.pid}`;
  try {
    await ip('netns', 'add', probe);
    await ip('netns', 'delete', probe);
    return undefined;
  } catch (error) {
    return (error as Error).message;
  }
}

/** Chooses the name and subnet of the cluster's network bridge. */
export async function chooseBridge(machineName: string): Promise<Bridge> {
  const pool = '10.200.0.0/13';
  const subnet = chooseRange({ pool, bits: 24 }, machineName, await machineRoutes())?.replace('.0/24', '');
  if (!subnet)
    throw new ApiError(
      'ServiceUnavailable',
      `cannot create the cluster's bridge: no free /24 left in ${pool}`,
    );
  const digest = createHash('sha256').update(machineName).digest();
  return {
    device: `gtry-${digest.toString('hex').slice(0, 8)}`,
    subnet,
    address: `${subnet}.1`,
    ...(hasIpv6() ? { prefix: prefixOf(digest) } : {}),
  };
}

/** Returns whether the kernel supports IPv6 and enables it on new interfaces. */
function hasIpv6(): boolean {
  return ['all', 'default'].every((links) => {
    const file = `/proc/sys/net/ipv6/conf/${links}/disable_ipv6`;
    return existsSync(file) && readFileSync(file, 'utf8').trim() === '0';
  });
}

/**
 * Derives a unique local IPv6 prefix (RFC 4193). The 40 pseudo-random bits that the prefix needs are taken
 * from the hash `digest`.
 */
function prefixOf(digest: Buffer): string {
  const [first, ...others] =
    digest
      .subarray(8, 13)
      .toString('hex')
      .match(/^..|.{4}/g) ?? [];
  return [`fd${first}`, ...others].map((group) => group.replace(/^0{1,3}/, '')).join(':');
}

/**
 * Returns the IPv6 address `<prefix>::<last>` on the local cluster's bridge network. The host machine's own
 * address is `<prefix>::1`. Returns undefined if the cluster has no IPv6.
 */
export function ipv6AddressOf({ prefix }: Bridge, last: number): string | undefined {
  return prefix && `${prefix}::${last}`;
}

/**
 * Returns the range of addresses for Services of type LoadBalancer. Nodes never get an address from this
 * range (see `planNode`).
 */
export function balancerAddresses({ subnet, prefix }: Pick<Bridge, 'subnet' | 'prefix'>): string {
  return `${subnet}.200-${subnet}.249${prefix ? `,${prefix}::200-${prefix}::249` : ''}`;
}

export async function ensureBridge(bridge: Bridge): Promise<void> {
  const { device, address } = bridge;
  if (hasLink(device)) return;
  const second = ipv6AddressOf(bridge, 1);
  // A bridge without its own MAC address takes the lowest one of its ports. Adding or removing a node could then
  // cut the other nodes off from the host until their ARP entries expire.
  const mac = localMacOf(address);
  await ipBatch(
    {},
    [
      `link add ${device} address ${mac} type bridge\naddr add ${address}/24 dev ${device}\n`,
      second ? `addr add ${second}/64 dev ${device} nodad\n` : '',
      `link set ${device} up\n`,
    ].join(''),
  );
}

/**
 * Returns whether a network interface exists. Reads /proc instead of /sys/class/net. /sys shows the network
 * namespace of the process that mounted it, so it lists the wrong interfaces under `nsenter --net`.
 */
export function hasLink(device: string): boolean {
  const lines = readFileSync('/proc/self/net/dev', 'utf8').split('\n');
  return lines.some((line) => line.trimStart().startsWith(`${device}:`));
}

export function namespacePath(namespace: string): string {
  return `${namespaceDirectory}/${namespace}`;
}

/**
 * Creates a node's network namespace if it is missing, with an eth0 interface whose veth peer is attached to
 * the bridge. Takes an IPv4 address and optionally an IPv6 address.
 */
export async function ensureNamespace(
  namespace: string,
  [address, second]: readonly [string, string?],
  bridge: Bridge,
): Promise<void> {
  if (existsSync(namespacePath(namespace))) return;
  const peer = peerOf(namespace);
  await ip('netns', 'add', namespace);
  try {
    // With a fixed MAC address, the neighbours' ARP entries stay valid when the namespace is created again.
    await ipBatch(
      {},
      `link add ${peer} type veth peer name eth0 address ${localMacOf(address)} netns ${namespace}\nlink set ${peer} master ${bridge.device} up\n`,
    );
    // Configure the node's network namespace:
    // - Enable IP forwarding. A connection from the host to a Service enters through one node, and may have
    //   to be forwarded to another.
    // - Allow ping without privileges, as most distributions do.
    // - For IPv6, skip duplicate address detection, which takes a second. Also keep addresses while the link
    //   is down.
    const settings = ['net.ipv4.ip_forward=1', pingForAll];
    const ofLink = ['accept_dad=0', 'keep_addr_on_down=1'].map((each) => `net.ipv6.conf.eth0.${each}`);
    if (second) settings.push('net.ipv6.conf.all.forwarding=1', ...ofLink);
    await runIn({ namespace }, ['sysctl', '-qw', ...settings]);
    const ipv6 = second ? `addr add ${second}/64 dev eth0 nodad\n` : '';
    await ipBatch(
      { namespace },
      `link set lo up\naddr add ${address}/24 dev eth0\n${ipv6}link set eth0 up\n`,
    );
  } catch (error) {
    await removeNamespace(namespace);
    throw error;
  }
}

/**
 * A veth pair connects each node's network namespace to the bridge. Returns the name of the end that is
 * attached to the bridge.
 */
function peerOf(namespace: string): string {
  return `gt${createHash('sha256').update(namespace).digest('hex').slice(0, 10)}`;
}

/**
 * Removes a node's network namespace. The veth is deleted first, because the kernel tears down namespaces
 * asynchronously and the veth's name cannot be reused until then.
 */
export async function removeNamespace(namespace: string): Promise<void> {
  const peer = peerOf(namespace);
  if (hasLink(peer)) await ip('link', 'delete', peer);
  if (existsSync(namespacePath(namespace))) await ip('netns', 'delete', namespace);
}

export async function removeBridge({ device }: Bridge): Promise<void> {
  if (hasLink(device)) await ip('link', 'delete', device);
}

const ip = (...args: string[]): Promise<string> => runIn({}, ['ip', ...args]);

/** Runs `ip -batch` with one command per line. */
export async function ipBatch(place: Place, lines: string): Promise<void> {
  await runIn(place, ['ip', '-batch', '-'], lines);
}

export async function linksOf(place: Place): Promise<{ ifname: string; flags: string[] }[]> {
  return JSON.parse(await runIn(place, ['ip', '-json', 'link']));
}

/**
 * Returns the words that run a command in that namespace. `nsenter` replaces itself with the command, so the PID
 * does not change. `ip netns exec` is not used, because it would hide the cgroup mounts from runc.
 */
export function wordsIn({ enter = [], namespace }: Place, words: readonly string[]): string[] {
  return [...enter, ...(namespace ? ['nsenter', `--net=${namespacePath(namespace)}`] : []), ...words];
}

/** Returns the command's output. Throws ApiError ServiceUnavailable if it fails. */
export async function runIn(place: Place, words: readonly string[], input = ''): Promise<string> {
  const [command = '', ...args] = wordsIn(place, words);
  const { exitCode, stdout, stderr } = await tryCommand(command, args, { input });
  if (exitCode === 0) return stdout;
  // The programs of a script name themselves in their errors.
  throw new ApiError(
    'ServiceUnavailable',
    `${words[0] === 'sh' ? '' : `${words.join(' ')}: `}${stderr.trim()}`,
  );
}
