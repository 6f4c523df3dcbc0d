/** Opens a port of the machine. A forwarder then takes over its sockets. */
import { createSocket, type Socket as UdpSocket } from 'node:dgram';
import { once } from 'node:events';
import { createServer, isIPv6, type Server } from 'node:net';
import type { HostPort } from '../../../api/kinds/services/host-ports.ts';
import { hasCode } from '../../../lib/errors.ts';

export type Listener = Server | UdpSocket;

/** Opens the port on its address, or on localhost in both IP families. Throws the error of the operating system. */
export async function listenOn({
  ip,
  hostPort,
  protocol,
}: Omit<HostPort, 'servicePort'>): Promise<Listener[]> {
  const open = protocol === 'tcp' ? listenTcp : listenUdp;
  const first = await open(ip ?? '127.0.0.1', hostPort);
  if (ip !== undefined) return [first];
  try {
    return [first, await open('::1', hostPort)];
  } catch (error) {
    // The machine has no IPv6.
    if (hasCode(error, 'EADDRNOTAVAIL') || hasCode(error, 'EAFNOSUPPORT')) return [first];
    first.close();
    throw error;
  }
}

async function listenTcp(host: string, port: number): Promise<Server> {
  // A connection that has not been read from can still be passed to the relay.
  const server = createServer({ pauseOnConnect: true });
  await once(server.listen({ host, port, ipv6Only: true, exclusive: true }), 'listening');
  return server;
}

async function listenUdp(address: string, port: number): Promise<UdpSocket> {
  const socket = udpSocketFor(address);
  await once(socket.bind({ address, port, exclusive: true }), 'listening').catch((error: unknown) => {
    socket.close();
    throw error;
  });
  return socket;
}

/** Returns a socket of the address's IP family, which drops the datagrams that it cannot deliver. */
export function udpSocketFor(host: string): UdpSocket {
  return createSocket(isIPv6(host) ? { type: 'udp6', ipv6Only: true } : { type: 'udp4' }).on(
    'error',
    () => {},
  );
}
