/**
 * What arping does for IPv4, for IPv6 (RFC 4861). The messages are made and read here; socat has the raw socket that Node.js lacks,
 * and the kernel adds the checksum.
 */
import { addressText, rangeOfAddress } from '../../../lib/ip-address.ts';
import { type CommandOutcome, tryCommand } from '../../command.ts';

const types = { solicitation: 135, advertisement: 136 } as const;
/** Of the option that has the link's address of who asks, and of who is asked for. */
const options = { source: 1, target: 2 } as const;
/** Who knows the address by another machine is to forget that. */
const overrides = 0x20;
const allNodes = 'ff02::1';

/** Tells all on the link, unasked, a second apart. Resolves with why nothing could be said. */
export async function advertise(address: string, device: string, times: number): Promise<string | undefined> {
  const head = [types.advertisement, 0, 0, 0, overrides, 0, 0, 0];
  const input = await message(head, { address, device, option: options.target });
  if (!input) return `${device} has no address of Ethernet`;
  for (let count = 0; count < times; count++) {
    const { exitCode, stderr } = await exchange(input, { to: allNodes, device });
    if (exitCode !== 0) return stderr;
  }
  return undefined;
}

/** Asks the link. This machine does not hear itself, so it may have the address meanwhile. */
export async function isAdvertised(address: string, device: string): Promise<boolean> {
  const head = [types.solicitation, 0, 0, 0, 0, 0, 0, 0];
  const input = await message(head, { address, device, option: options.source });
  if (!input) return false;
  const { stdout } = await exchange(input, { to: solicitedGroup(address), device });
  // All of ICMPv6 that came meanwhile, one message behind the other.
  const heard = Buffer.from(stdout, 'latin1');
  const target = bytesOf(address);
  for (let at = heard.indexOf(target, head.length); at >= 0; at = heard.indexOf(target, at + 1))
    if (heard[at - head.length] === types.advertisement && heard[at - head.length + 1] === 0) return true;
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

/** Where whoever has the address listens for questions (RFC 4291, 2.7.1). */
const solicitedGroup = (address: string): string =>
  addressText(numberOf('ff02::1:ff00:0') | (numberOf(address) & 0xff_ffffn));

/** IPV6_MULTICAST_HOPS, as no other number is believed, and IPV6_MULTICAST_LOOP. */
const socketOptions = 'setsockopt-int=41:18:255,setsockopt-int=41:19:0';

/** Sends one message, and listens until the link has been silent for a second, or for two at most. */
async function exchange(
  input: Buffer,
  { to, device }: { to: string; device: string },
): Promise<CommandOutcome> {
  const socket = `IP6-DATAGRAM:[${to}]:58,so-bindtodevice=${device},${socketOptions}`;
  const limits = { input, encoding: 'latin1', timeoutMs: 2_000 } as const;
  const outcome = await tryCommand('socat', ['-t', '1', '-', socket], limits);
  return outcome.stdout === '' ? outcome : { ...outcome, exitCode: 0 };
}
