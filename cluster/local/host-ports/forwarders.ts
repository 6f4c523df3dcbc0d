/** Listens on a port of the machine, and forwards its TCP connections or UDP datagrams to an address in the cluster. */
import { createSocket, type RemoteInfo, type Socket as UdpSocket } from 'node:dgram';
import { once } from 'node:events';
import { connect, createServer, isIPv6, type Socket } from 'node:net';
import type { HostPort } from '../../../api/kinds/services/host-ports.ts';
import type { Clock } from '../../../lib/clock.ts';
import { hasCode } from '../../../lib/errors.ts';
import { Watchdog } from '../../../lib/watchdog.ts';

export interface Address {
  host: string;
  port: number;
}

/** Closes the port and its connections. */
export type Close = () => void;

/** How long a UDP client may be silent before its replies are no longer passed on. */
const udpIdleMs = 90_000;
const maxUdpClients = 1024;

/** Opens the port on its address, or on localhost in both IP families. Throws the error of the operating system. */
export async function forwardPort(
  { ip, hostPort: port, protocol }: Omit<HostPort, 'servicePort'>,
  target: Address,
  clock: Clock,
): Promise<Close> {
  const open = (host: string): Promise<Close> =>
    protocol === 'tcp' ? forwardTcp({ host, port }, target) : forwardUdp({ host, port }, target, clock);
  const closeFirst = await open(ip ?? '127.0.0.1');
  if (ip !== undefined) return closeFirst;
  try {
    const closeSecond = await open('::1');
    return () => {
      closeFirst();
      closeSecond();
    };
  } catch (error) {
    // The machine has no IPv6.
    if (hasCode(error, 'EADDRNOTAVAIL') || hasCode(error, 'EAFNOSUPPORT')) return closeFirst;
    closeFirst();
    throw error;
  }
}

async function forwardTcp(address: Address, target: Address): Promise<Close> {
  const clients = new Set<Socket>();
  const options = { allowHalfOpen: true, noDelay: true, keepAlive: true, keepAliveInitialDelay: 30_000 };
  const server = createServer(options, (client) => {
    const upstream = connect({ ...target, ...options });
    clients.add(client);
    client.once('close', () => clients.delete(client));
    for (const [from, to] of [
      [client, upstream],
      [upstream, client],
    ] as const) {
      from.pipe(to);
      from.on('error', () => to.destroy());
      // After an orderly end, the other side may still have data to write.
      from.once('close', () => from.readableEnded || to.destroy());
    }
  });
  await once(server.listen({ ...address, ipv6Only: true, exclusive: true }), 'listening');
  // A failed accept, as when no file descriptor is left, loses only that connection.
  server.on('error', () => {});
  return () => {
    server.close();
    for (const client of clients) client.destroy();
  };
}

async function forwardUdp({ host, port }: Address, target: Address, clock: Clock): Promise<Close> {
  const server = udpSocketFor(host);
  /** Each client has its own socket towards the target, which identifies the replies to it. */
  const sessions = new Map<string, { socket: UdpSocket; idle: Watchdog }>();
  const end = (key: string): void => {
    sessions.get(key)?.idle.cancel();
    sessions.get(key)?.socket.close();
    sessions.delete(key);
  };
  const sessionOf = (client: RemoteInfo) => {
    const key = `${client.address} ${client.port}`;
    const known = sessions.get(key);
    if (known) return known;
    if (sessions.size >= maxUdpClients) end(sessions.keys().next().value!);
    const session = {
      socket: udpSocketFor(target.host),
      idle: new Watchdog(clock, udpIdleMs, () => end(key)),
    };
    session.socket.on('message', (reply, from) => {
      if (from.address !== target.host || from.port !== target.port) return;
      session.idle.touch();
      server.send(reply, client.port, client.address, ignore);
    });
    sessions.set(key, session);
    return session;
  };
  server.on('message', (datagram, client) => {
    // Node.js throws if asked to reply to port 0.
    if (client.port === 0) return;
    const { socket, idle } = sessionOf(client);
    idle.touch();
    socket.send(datagram, target.port, target.host, ignore);
  });
  await once(server.bind({ address: host, port, exclusive: true }), 'listening').catch((error: unknown) => {
    server.close();
    throw error;
  });
  return () => {
    server.close();
    for (const key of [...sessions.keys()]) end(key);
  };
}

/** A datagram that cannot be delivered is dropped. */
const ignore = (): void => {};

function udpSocketFor(host: string): UdpSocket {
  return createSocket(isIPv6(host) ? { type: 'udp6', ipv6Only: true } : { type: 'udp4' }).on('error', ignore);
}
