/**
 * Installs a route for the Service CIDR. The route is needed on a machine without a default route, because
 * the kernel looks up a route before it applies NAT rules. Without one, clients on the host network would get
 * "network is unreachable".
 */

import { networkInterfaces } from 'node:os';
import { ifMissing } from '../../lib/errors.ts';
import { addressText, isInRange, parseRange } from '../../lib/ip-address.ts';
import { readPolledFile } from '../../lib/polled-file.ts';
import { runStartCommand, tryStartCommand } from '../start-command.ts';
import { familySyntax, syntaxByFamily } from './ip-family.ts';

/**
 * The `ip route` arguments that tag a route with Gantry's own routing protocol number. The tag marks the
 * route as created by Gantry.
 */
const ownMark = ['proto', '78'];

interface Route {
  device: string;
  /** The route's destination CIDR, without its prefix length: `10.96.0.0` for `10.96.0.0/12`. */
  destination: string;
  bits: number;
}

/**
 * Installs the route for the Service CIDR, unless the machine already has an address or a route within that
 * range. Idempotent.
 */
export async function ensureServiceRoute(range: string, nodeAddress: string): Promise<void> {
  if (await isOnNetwork(range)) return;
  const { option, family } = familySyntax(range);
  // Use a real interface for IPv6, because the kernel treats an IPv6 route through loopback as unreachable.
  const over = family === 4 ? ['dev', 'lo', 'scope', 'link'] : ['dev', await deviceWith(nodeAddress)];
  await runStartCommand('ip', [option, 'route', 'replace', range, ...over, 'src', nodeAddress, ...ownMark]);
}

async function deviceWith(address: string): Promise<string> {
  const { option, bits } = familySyntax(address);
  const text = await runStartCommand('ip', ['-json', option, 'address', 'show', 'to', `${address}/${bits}`]);
  const links = JSON.parse(text || '[]') as { ifname?: string }[];
  return links.find(({ ifname }) => ifname !== undefined)?.ifname ?? 'lo';
}

/**
 * Installs a route of type `unreachable` for the Service CIDR. This is for machines of the cluster that run
 * no node agent. Connections to Service IPs then fail immediately instead of leaking out through the default
 * route. Idempotent. If an agent starts on the machine later, it replaces the route.
 */
export async function refuseServiceAddresses(range: string): Promise<void> {
  if (await isOnNetwork(range)) return;
  const { option } = familySyntax(range);
  await runStartCommand('ip', [option, 'route', 'replace', 'unreachable', range, ...ownMark]);
}

export async function removeServiceRoute(): Promise<void> {
  for (const { option } of Object.values(syntaxByFamily))
    await tryStartCommand('ip', [option, 'route', 'flush', ...ownMark]);
}

/**
 * Returns an address or a route of this machine that lies inside the Service CIDR, or undefined if there is
 * none. If there is one, other machines use addresses of the range, and Gantry must not block it as a whole.
 */
export async function ownNetworkIn(range: string): Promise<string | undefined> {
  const own = Object.values(networkInterfaces())
    .flat()
    .find((each) => each && isInRange(parseRange(range), each.address));
  if (own) return own.cidr ?? own.address;
  const route = (await routesWithin(range)).find(({ bits }) => bits > bitsOf(range));
  return route && `${route.destination}/${route.bits}`;
}

async function isOnNetwork(range: string): Promise<boolean> {
  return (await routesWithin(range)).length > 0 || (await ownNetworkIn(range)) !== undefined;
}

/** Returns the routes whose destination lies within the CIDR, except unreachable ones (device `*`). */
async function routesWithin(range: string): Promise<Route[]> {
  const routes =
    familySyntax(range).family === 4
      ? parseRoutes(await readPolledFile('/proc/net/route'))
      : parseIpv6Routes(await readPolledFile('/proc/net/ipv6_route').catch(ifMissing('')));
  return routes.filter(
    ({ device, destination, bits }) =>
      device !== '*' && bits >= bitsOf(range) && isInRange(parseRange(range), destination),
  );
}

const bitsOf = (range: string): number => Number(range.split('/')[1]);

/** Parses /proc/net/route, which lists addresses and masks in little-endian hexadecimal. */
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

/** RTF_REJECT, the flag of an unreachable route. */
const rejecting = 0x0200;

/** Parses /proc/net/ipv6_route, which lists addresses as 32 hexadecimal digits. */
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
