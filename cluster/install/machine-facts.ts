/** Detects this machine's host name and IP addresses. */
import { once } from 'node:events';
import { readFile } from 'node:fs/promises';
import { connect } from 'node:net';
import { hostname, networkInterfaces } from 'node:os';
import { ifMissing } from '../../lib/errors.ts';
import { isInRange, parseRange } from '../../lib/ip-address.ts';
import { parseIpv6Routes, parseRoutes } from '../../nodeagent/network/service-route.ts';
import type { MachineFacts } from './plan-machine.ts';

export async function machineFacts(): Promise<MachineFacts> {
  const read = (file: string) => readFile(`/proc/net/${file}`, 'utf8').catch(ifMissing(''));
  const routes = { IPv4: parseRoutes(await read('route')), IPv6: parseIpv6Routes(await read('ipv6_route')) };
  const addresses = (['IPv4', 'IPv6'] as const).flatMap((name) => {
    const defaultDevices = routes[name].filter(({ bits }) => bits === 0).map(({ device }) => device);
    const links = Object.entries(networkInterfaces()).flatMap(([device, all = []]) =>
      all
        .filter(({ family, internal, address }) => family === name && !internal && !isLinkLocal(address))
        .map(({ address }) => ({ device, address })),
    );
    const hasDefaultRoute = ({ device }: { device: string }): boolean => defaultDevices.includes(device);
    return [...links.filter(hasDefaultRoute), ...links.filter((link) => !hasDefaultRoute(link))];
  });
  return { hostName: hostname(), addresses: addresses.map(({ address }) => address) };
}

/**
 * Returns whether an address is IPv6 link-local. Such addresses are only meaningful on one interface, so they
 * cannot identify a machine.
 */
const isLinkLocal = (address: string): boolean => isInRange(parseRange('fe80::/10'), address);

/** Returns the local IP address used to connect to `url`. Throws if the connection fails. */
export async function addressTowards(url: string): Promise<string | undefined> {
  const { hostname, port } = new URL(url);
  const socket = connect({ host: hostname.replace(/^\[|\]$/g, ''), port: Number(port || 443) });
  try {
    await once(socket, 'connect');
    return socket.localAddress;
  } finally {
    socket.destroy();
  }
}
