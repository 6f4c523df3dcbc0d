/**
 * The IPv6 equivalent of arping, using Neighbor Discovery (RFC 4861). This file builds and parses the
 * messages. socat provides the raw socket that Node.js lacks, and the kernel adds the checksum.
 */
import { addressText, rangeOfAddress } from '../../../lib/ip-address.ts';
import { type CommandOutcome, tryCommand } from '../../command.ts';

const types = { solicitation: 135, advertisement: 136 } as const;
/** The NDP option types for the source and target link-layer addresses. */
const options = { source: 1, target: 2 } as const;
/** The Override flag, which makes neighbors replace their cached link-layer address. */
const overrides = 0x20;
const allNodes = 'ff02::1';

/**
 * Sends `times` unsolicited neighbor advertisements, one second apart, to the IPv6 all-nodes multicast
 * address. Returns an error message on failure.
 */
export async function advertise(address: string, device: string, times: number): Promise<string | undefined> {
  const head = [types.advertisement, 0, 0, 0, overrides, 0, 0, 0];
  const input = await message(head, { address, device, option: options.target });
  if (!input) return `interface ${device} has no Ethernet address`;
  for (let count = 0; count < times; count++) {
    const { exitCode, stderr } = await exchange(input, { to: allNodes, device });
    if (exitCode !== 0) return stderr;
  }
  return undefined;
}

/**
 * Sends a neighbor solicitation for the address, and returns whether another machine responds. Multicast
 * loopback is off, so this machine does not respond to itself even if it holds the address.
 */
export async function isAdvertised(address: string, device: string): Promise<boolean> {
  const head = [types.solicitation, 0, 0, 0, 0, 0, 0, 0];
  const input = await message(head, { address, device, option: options.source });
  if (!input) return false;
  const { stdout } = await exchange(input, { to: solicitedGroup(address), device });
  // `stdout` contains all ICMPv6 messages that were received, one after another.
  const received = Buffer.from(stdout, 'latin1');
  const target = bytesOf(address);
  for (let at = received.indexOf(target, head.length); at >= 0; at = received.indexOf(target, at + 1))
    if (received[at - head.length] === types.advertisement && received[at - head.length + 1] === 0)
      return true;
  return false;
}

async function message(
  head: readonly number[],
  { address, device, option }: { address: string; device: string; option: number },
): Promise<Buffer | undefined> {
  const { stdout } = await tryCommand('ip', ['-oneline', 'link', 'show', 'dev', device]);
  const [, own] = /link\/ether (\S+)/.exec(stdout) ?? [];
  if (own === undefined) return undefined;
  const ofLink = Buffer.from(own.replaceAll(':', ''), 'hex');
  return Buffer.concat([Buffer.from(head), bytesOf(address), Buffer.from([option, 1]), ofLink]);
}

const numberOf = (address: string): bigint => rangeOfAddress(address)?.base ?? 0n;

const bytesOf = (address: string): Buffer =>
  Buffer.from(numberOf(address).toString(16).padStart(32, '0'), 'hex');

/**
 * Returns the solicited-node multicast address for an IPv6 address (RFC 4291, section 2.7.1). The machine
 * that owns the IPv6 address listens on this multicast address.
 */
const solicitedGroup = (address: string): string =>
  addressText(numberOf('ff02::1:ff00:0') | (numberOf(address) & 0xff_ffffn));

/**
 * Sets IPV6_MULTICAST_HOPS to 255, the only hop limit that NDP accepts, and turns IPV6_MULTICAST_LOOP off.
 */
const socketOptions = 'setsockopt-int=41:18:255,setsockopt-int=41:19:0';

/**
 * Sends one NDP message and collects the responses. Stops after one second without a response, or after two
 * seconds in total.
 */
async function exchange(
  input: Buffer,
  { to, device }: { to: string; device: string },
): Promise<CommandOutcome> {
  const socket = `IP6-DATAGRAM:[${to}]:58,so-bindtodevice=${device},${socketOptions}`;
  const limits = { input, encoding: 'latin1', timeoutMs: 2_000 } as const;
  const outcome = await tryCommand('socat', ['-t', '1', '-', socket], limits);
  return outcome.stdout === '' ? outcome : { ...outcome, exitCode: 0 };
}
