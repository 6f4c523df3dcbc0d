/**
 * A route for the addresses of services. Nobody has these addresses, and the kernel asks for a route before it looks at its
 * rules: without one, whoever is on the node's own network gets "network is unreachable" where there is no default route.
 */
import { readFile } from 'node:fs/promises';
import { addressText, isInRange, parseRange } from '../../lib/ip-address.ts';
import { runCommand, tryCommand } from '../command.ts';
import { familyWords, wordsOf } from './ip-family.ts';

/** Says who made the route (its field `protocol`). */
const ownMark = ['proto', '78'];

interface Route {
  device: string;
  /** `10.96.0.0`, and the number of its leading bits that count. */
  destination: string;
  bits: number;
}

/** Repeatable. Addresses that the network of this machine really has stay where they are. */
export async function ensureServiceRoute(range: string, nodeAddress: string): Promise<void> {
  if (await isOnNetwork(range)) return;
  const { option, family } = familyWords(range);
  // Over the loopback, the kernel takes a route of IPv6 for one that leads nowhere.
  const over = family === 4 ? ['dev', 'lo', 'scope', 'link'] : ['dev', await deviceWith(nodeAddress)];
  await runCommand('ip', [option, 'route', 'replace', range, ...over, 'src', nodeAddress, ...ownMark]);
}

async function deviceWith(address: string): Promise<string> {
  const { option, bits } = familyWords(address);
  const text = await runCommand('ip', ['-json', option, 'address', 'show', 'to', `${address}/${bits}`]);
  const links = JSON.parse(text || '[]') as { ifname?: string }[];
  return links.find(({ ifname }) => ifname !== undefined)?.ifname ?? 'lo';
}

/**
 * For a machine of the cluster that runs no agent, where nothing leads these addresses: who asks for one is refused at once, and
 * does not come to whoever has it beyond the default route. Repeatable; an agent that starts here takes over.
 */
export async function refuseServiceAddresses(range: string): Promise<void> {
  if (await isOnNetwork(range)) return;
  const { option } = familyWords(range);
  await runCommand('ip', [option, 'route', 'replace', 'unreachable', range, ...ownMark]);
}

export async function removeServiceRoute(): Promise<void> {
  for (const { option } of Object.values(wordsOf))
    await tryCommand('ip', [option, 'route', 'flush', ...ownMark]);
}

async function isOnNetwork(range: string): Promise<boolean> {
  const routes =
    familyWords(range).family === 4
      ? parseRoutes(await readFile('/proc/net/route', 'utf8'))
      : parseIpv6Routes(await readFile('/proc/net/ipv6_route', 'utf8').catch(() => ''));
  return routes.some((route) => isWithin(route, range));
}

/** A route that leads nowhere has no device. */
function isWithin({ device, destination, bits }: Route, range: string): boolean {
  return device !== '*' && bits >= Number(range.split('/')[1]) && isInRange(parseRange(range), destination);
}

/** What /proc/net/route says: addresses and masks as the processor keeps them, lowest byte first, in hexadecimal. */
export function parseRoutes(text: string): Route[] {
  return text
    .split('\n')
    .slice(1)
    .filter((line) => line !== '')
    .map((line) => {
      const [device = '', destination = '', , , , , , mask = ''] = line.split('\t');
      const bytes = [6, 4, 2, 0].map((at) => Number.parseInt(destination.slice(at, at + 2), 16));
      const bits = Number.parseInt(mask, 16).toString(2).replaceAll('0', '').length;
      return { device, destination: bytes.join('.'), bits };
    });
}

/** Of a route that leads nowhere. */
const rejecting = 0x0200;

/** What /proc/net/ipv6_route says: addresses in 32 hexadecimal digits. */
export function parseIpv6Routes(text: string): Route[] {
  return text
    .split('\n')
    .filter((line) => line !== '')
    .map((line) => {
      const [destination = '0', bits = '0', , , , , , , flags = '0', device = ''] = line.trim().split(/\s+/);
      const isRejecting = (Number.parseInt(flags, 16) & rejecting) !== 0;
      return {
        device: isRejecting ? '*' : device,
        destination: addressText(BigInt(`0x${destination}`)),
        bits: Number.parseInt(bits, 16),
      };
    });
}
