/** Detects this machine's host name and IP addresses. */
import { once } from 'node:events';
import { readFile } from 'node:fs/promises';
import { connect } from 'node:net';
import { hostname, networkInterfaces } from 'node:os';
import { ifMissing } from '../../lib/errors.ts';
import { bareHost, isInRange, parseRange } from '../../lib/ip-address.ts';
import { parseIpv6Routes, parseRoutes } from '../../nodeagent/network/service-route.ts';

export interface MachineFacts {
  hostName: string;
  /**
   * The addresses of the machine's interfaces, except Gantry's own. IPv4 comes first, and within each family the
   * interface with the default route comes first.
   */
  addresses: readonly string[];
  /** The interface of each address. */
  devices?: Readonly<Record<string, string>>;
  /** The destinations of the IPv4 routes through those interfaces. */
  routes?: readonly string[];
  /** Whether the machine is connected to other networks. If not, none of its addresses counts as public. */
  hasDefaultRoute?: boolean;
  isRoot?: boolean;
  /** Whether the machine can run an etcd member, because etcd is installed or can be installed. */
  canHaveMember?: boolean;
}

const isOwnDevice = (device: string): boolean => device.startsWith('gantry-');

export async function machineFacts(): Promise<MachineFacts> {
  const read = (file: string) => readFile(`/proc/net/${file}`, 'utf8').catch(ifMissing(''));
  const routes = { IPv4: parseRoutes(await read('route')), IPv6: parseIpv6Routes(await read('ipv6_route')) };
  const addresses = (['IPv4', 'IPv6'] as const).flatMap((name) => {
    const defaultDevices = routes[name].filter(({ bits }) => bits === 0).map(({ device }) => device);
    const links = Object.entries(networkInterfaces()).flatMap(([device, all = []]) =>
      (isOwnDevice(device) ? [] : all)
        .filter(({ family, internal, address }) => family === name && !internal && !isLinkLocal(address))
        .map(({ address }) => ({ device, address })),
    );
    const hasDefaultRoute = ({ device }: { device: string }): boolean => defaultDevices.includes(device);
    return [...links.filter(hasDefaultRoute), ...links.filter((link) => !hasDefaultRoute(link))];
  });
  const foreign = routes.IPv4.filter(({ device }) => !isOwnDevice(device));
  return {
    hostName: hostname(),
    addresses: addresses.map(({ address }) => address),
    devices: Object.fromEntries(addresses.map(({ address, device }) => [address, device])),
    routes: foreign.map(({ destination, bits }) => `${destination}/${bits}`),
    hasDefaultRoute: [...routes.IPv4, ...routes.IPv6].some(
      ({ bits, device }) => bits === 0 && device !== '*',
    ),
    isRoot: process.getuid?.() === 0,
  };
}

/**
 * Returns whether an address is IPv6 link-local. Such addresses are only meaningful on one interface, so they
 * cannot identify a machine.
 */
const isLinkLocal = (address: string): boolean => isInRange(parseRange('fe80::/10'), address);

/** The addresses at the two ends of a connection to a server. */
export interface Connection {
  local: string;
  remote: string;
}

/** Connects to `url`. Throws if the connection fails. */
export async function connectionTo(url: string): Promise<Connection> {
  const { hostname, port } = new URL(url);
  const socket = connect({ host: bareHost(hostname), port: Number(port || 443) });
  try {
    await once(socket, 'connect');
    return { local: socket.localAddress ?? '', remote: socket.remoteAddress ?? '' };
  } finally {
    socket.destroy();
  }
}
