/**
 * The network of a local cluster: one bridge, and per node a network namespace with one veth to it, so
 * that every node has an address and ports of its own. Needs root on Linux.
 *
 * Nothing on the machine's own interfaces is touched: no forwarding, no filter rules, no NAT. It has one route, to the
 * addresses of services (routes.ts).
 */
import { createHash } from 'node:crypto';
import { existsSync, readFileSync } from 'node:fs';
import { execa } from 'execa';
import { ApiError } from '../../api/meta/api-error.ts';

export interface Bridge {
  device: string;
  /** The first three bytes, such as "10.201.7". */
  subnet: string;
  /** The machine's own address on it. */
  address: string;
  /** The first 48 bits of all IPv6 addresses of the cluster, such as "fd3a:17c0:2be5"; absent: it has none. */
  prefix?: string;
}

const namespaceDirectory = '/var/run/netns';

/** Undefined when nodes can have namespaces of their own here, else why not. */
export async function networkNamespacesProblem(): Promise<string | undefined> {
  if (process.platform !== 'linux') return 'this is not Linux';
  if (process.getuid?.() !== 0) return 'not root';
  const probe = `gantry-probe-${process.pid}`;
  try {
    await ip('netns', 'add', probe);
    await ip('netns', 'delete', probe);
    return undefined;
  } catch (error) {
    return `network namespaces cannot be made: ${(error as Error).message}`;
  }
}

/** A /24 out of 10.200.0.0/13 that no route of this machine covers; the same cluster tries the same one first. */
export async function chooseBridge(machineName: string): Promise<Bridge> {
  const routes = JSON.parse((await ip('-json', 'route', 'show')).stdout) as { dst: string }[];
  const taken = new Set(routes.map(({ dst }) => dst.split('.').slice(0, 3).join('.')));
  const digest = createHash('sha256').update(machineName).digest();
  for (let attempt = 0; attempt < 2048; attempt++) {
    const at = (digest.readUInt16BE(0) + attempt) % 2048;
    const subnet = `10.${200 + (at >> 8)}.${at & 255}`;
    if (!taken.has(subnet))
      return {
        device: `gtry-${digest.toString('hex').slice(0, 8)}`,
        subnet,
        address: `${subnet}.1`,
        ...(hasIpv6() ? { prefix: prefixOf(digest) } : {}),
      };
  }
  throw new ApiError('ServiceUnavailable', 'no free /24 left in 10.200.0.0/13 for the bridge of the cluster');
}

/** Whether the kernel has IPv6, and new links get addresses of it. */
function hasIpv6(): boolean {
  return ['all', 'default'].every((links) => {
    const file = `/proc/sys/net/ipv6/conf/${links}/disable_ipv6`;
    return existsSync(file) && readFileSync(file, 'utf8').trim() === '0';
  });
}

/** Of addresses that are nobody else's (RFC 4193): 40 bits by chance make it so. */
function prefixOf(digest: Buffer): string {
  const [first, ...others] =
    digest
      .subarray(8, 13)
      .toString('hex')
      .match(/^..|.{4}/g) ?? [];
  return [`fd${first}`, ...others].map((group) => group.replace(/^0{1,3}/, '')).join(':');
}

/** Of the machine (1) or a node on the bridge. */
export function ipv6AddressOf({ prefix }: Bridge, last: number): string | undefined {
  return prefix && `${prefix}::${last}`;
}

/** For services of type LoadBalancer: no node has one of these (planNode). */
export function balancerAddresses({ subnet, prefix }: Pick<Bridge, 'subnet' | 'prefix'>): string {
  return `${subnet}.200-${subnet}.249${prefix ? `,${prefix}::200-${prefix}::249` : ''}`;
}

export async function ensureBridge(bridge: Bridge): Promise<void> {
  const { device, address } = bridge;
  if (hasLink(device)) return;
  const second = ipv6AddressOf(bridge, 1);
  await ipBatch(
    [],
    [
      `link add ${device} type bridge\naddr add ${address}/24 dev ${device}\n`,
      second ? `addr add ${second}/64 dev ${device} nodad\n` : '',
      `link set ${device} up\n`,
    ].join(''),
  );
}

/** Not from /sys/class/net: that shows the network namespace of the process that mounted it, which differs under `nsenter --net`. */
export function hasLink(device: string): boolean {
  const lines = readFileSync('/proc/self/net/dev', 'utf8').split('\n');
  return lines.some((line) => line.trimStart().startsWith(`${device}:`));
}

export function namespacePath(namespace: string): string {
  return `${namespaceDirectory}/${namespace}`;
}

/** Idempotent. The namespace's interface is eth0, its peer hangs on the bridge. `addresses`: one, or also one of IPv6. */
export async function ensureNamespace(
  namespace: string,
  [address, second]: readonly [string, string?],
  bridge: Bridge,
): Promise<void> {
  if (existsSync(namespacePath(namespace))) return;
  const peer = peerOf(namespace);
  await ip('netns', 'add', namespace);
  try {
    await ip('link', 'add', peer, 'type', 'veth', 'peer', 'name', 'eth0', 'netns', namespace);
    await ip('link', 'set', peer, 'master', bridge.device, 'up');
    // This machine's connections to services come in by a node, and go on to whichever has the task. As on most
    // machines, everybody may ping. Nobody asks for a second whether somebody else has an address, and one stays while the link is down.
    const settings = ['net.ipv4.ip_forward=1', 'net.ipv4.ping_group_range=0 2147483647'];
    const ofLink = ['accept_dad=0', 'keep_addr_on_down=1'].map((each) => `net.ipv6.conf.eth0.${each}`);
    if (second) settings.push('net.ipv6.conf.all.forwarding=1', ...ofLink);
    await ip('netns', 'exec', namespace, 'sysctl', '-qw', ...settings);
    const ipv6 = second ? `addr add ${second}/64 dev eth0 nodad\n` : '';
    await ipBatch(
      ['-n', namespace],
      `link set lo up\naddr add ${address}/24 dev eth0\n${ipv6}link set eth0 up\n`,
    );
  } catch (error) {
    await removeNamespace(namespace);
    throw error;
  }
}

/** The end on the bridge of the veth into the namespace. */
function peerOf(namespace: string): string {
  return `gt${createHash('sha256').update(namespace).digest('hex').slice(0, 10)}`;
}

/**
 * The veth goes first: the kernel takes a namespace apart some time after its removal, and the name of a veth that is
 * still there cannot be given to the next.
 */
export async function removeNamespace(namespace: string): Promise<void> {
  const peer = peerOf(namespace);
  if (hasLink(peer)) await ip('link', 'delete', peer);
  if (existsSync(namespacePath(namespace))) await ip('netns', 'delete', namespace);
}

export async function removeBridge({ device }: Bridge): Promise<void> {
  if (hasLink(device)) await ip('link', 'delete', device);
}

async function ip(...args: string[]): Promise<{ stdout: string }> {
  return run(args);
}

/** Commands of `ip`, a line each. */
export async function ipBatch(args: string[], lines: string): Promise<void> {
  await run([...args, '-batch', '-'], lines);
}

async function run(args: string[], input?: string): Promise<{ stdout: string }> {
  const options = {
    env: { PATH: '/usr/sbin:/usr/bin:/sbin:/bin' },
    extendEnv: false,
    ...(input === undefined ? {} : { input }),
  };
  try {
    return await execa('ip', args, options);
  } catch (error) {
    const { stderr = '', shortMessage = '' } = error as { stderr?: string; shortMessage?: string };
    throw new ApiError(
      'ServiceUnavailable',
      `ip ${args.join(' ')}: ${stderr.trim() || shortMessage}`,
      {},
      error,
    );
  }
}
