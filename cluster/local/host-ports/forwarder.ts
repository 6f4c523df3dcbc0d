/** Forwards the TCP connections or UDP datagrams of an open port to an address in the cluster. */
import type { RemoteInfo, Socket as UdpSocket } from 'node:dgram';
import { connect, Server, Socket } from 'node:net';
import type { Clock, Timer } from '../../../lib/clock.ts';
import { Watchdog } from '../../../lib/watchdog.ts';
import { type Listener, udpSocketFor } from './listeners.ts';

export interface Target {
  /** A connection goes to any address that accepts it, and a datagram to the first address. */
  hosts: readonly string[];
  port: number;
}

export interface Forwarder {
  /** Changes the target of new connections. */
  setTarget(target: Target): void;
  /** Closes the port and its connections. Afterwards, the port can be opened again. */
  close(): Promise<void>;
}

/** Resolves when the forwarder has taken over the sockets. */
export type Forward = (listeners: readonly Listener[], target: Target) => Promise<Forwarder>;

/** How long an address may take to accept a connection, if there is another address to try. */
const failoverMs = 1000;
/** How long a connection waits for the target to get an address, as while the first ingress proxy starts. */
const addressWaitMs = 20_000;
const keepAliveMs = 30_000;
/** How long a UDP client may be silent before its replies are no longer passed on. */
const udpIdleMs = 90_000;
const maxUdpClients = 1024;

const ignore = (): void => {};

/** Forwards to targets in the network of this process. */
export function forwardDirectly(clock: Clock): Forward {
  return async (listeners, target) => {
    const forwarder = new DirectForwarder(target, clock);
    for (const listener of listeners) forwarder.add(listener);
    return forwarder;
  };
}

interface UdpSession {
  socket: UdpSocket;
  idle: Watchdog;
}

export class DirectForwarder implements Forwarder {
  readonly #listeners: Listener[] = [];
  readonly #connections = new Set<Socket>();
  /** Each client has its own socket towards the target, which identifies the replies to it. */
  readonly #sessions = new Map<string, UdpSession>();
  readonly #waiting = new Map<Socket, Timer>();
  readonly #clock: Clock;
  #target: Target;
  /** The address that accepted the last connection. It is tried first, so that a lost node delays few clients. */
  #lastHost: string | undefined;

  constructor(target: Target, clock: Clock) {
    this.#target = target;
    this.#clock = clock;
  }

  /** Takes over a listening socket, or a connection that was accepted on one. */
  add(socket: Listener | Socket): void {
    if (socket instanceof Socket) {
      this.#accept(socket);
      return;
    }
    this.#listeners.push(socket);
    // A failed accept, as when no file descriptor is left, loses only that connection.
    if (socket instanceof Server)
      socket.on('error', ignore).on('connection', (client) => this.#accept(client));
    else socket.on('error', ignore).on('message', (datagram, client) => this.#pass(socket, datagram, client));
  }

  setTarget(target: Target): void {
    this.#target = target;
    this.#endSessions();
    if (target.hosts.length === 0) return;
    for (const client of this.#waiting.keys()) {
      this.#endWait(client);
      this.#dial(client, target.hosts);
    }
  }

  async close(): Promise<void> {
    for (const listener of this.#listeners) listener.close();
    for (const connection of this.#connections) connection.destroy();
    this.#endSessions();
  }

  #accept(client: Socket): void {
    const isLast = (host: string): number => Number(host === this.#lastHost);
    const hosts = this.#target.hosts.toSorted((left, right) => isLast(right) - isLast(left));
    this.#track(client).once('close', () => this.#endWait(client));
    if (hosts.length > 0) this.#dial(client, hosts);
    else
      this.#waiting.set(
        client,
        this.#clock.after(addressWaitMs, () => client.destroy()),
      );
  }

  #endWait(client: Socket): void {
    this.#waiting.get(client)?.cancel();
    this.#waiting.delete(client);
  }

  #dial(client: Socket, [host, ...others]: readonly string[]): void {
    if (host === undefined || client.destroyed) {
      client.destroy();
      return;
    }
    const upstream = this.#track(connect({ host, port: this.#target.port }));
    const timer = others.length > 0 ? this.#clock.after(failoverMs, () => upstream.destroy()) : undefined;
    const tryNext = (): void => {
      timer?.cancel();
      this.#dial(client, others);
    };
    upstream.once('close', tryNext).once('connect', () => {
      timer?.cancel();
      upstream.off('close', tryNext);
      this.#lastHost = host;
      if (client.destroyed) upstream.destroy();
      else splice(client, upstream);
    });
  }

  /** Sets the options on each connection, because a server that arrives from another process has lost its own. */
  #track(socket: Socket): Socket {
    this.#connections.add(socket);
    socket.allowHalfOpen = true;
    socket.setNoDelay(true).setKeepAlive(true, keepAliveMs);
    return socket.on('error', ignore).once('close', () => this.#connections.delete(socket));
  }

  #pass(server: UdpSocket, datagram: Buffer, client: RemoteInfo): void {
    const [host] = this.#target.hosts;
    // Node.js throws if asked to reply to port 0.
    if (client.port === 0 || host === undefined) return;
    const { socket, idle } = this.#sessionOf(server, client, host);
    idle.touch();
    socket.send(datagram, this.#target.port, host, ignore);
  }

  #sessionOf(server: UdpSocket, client: RemoteInfo, host: string): UdpSession {
    const key = `${client.address} ${client.port}`;
    const known = this.#sessions.get(key);
    if (known) return known;
    if (this.#sessions.size >= maxUdpClients) this.#endSession(this.#sessions.keys().next().value!);
    const session = {
      socket: udpSocketFor(host),
      idle: new Watchdog(this.#clock, udpIdleMs, () => this.#endSession(key)),
    };
    session.socket.on('message', (reply, from) => {
      if (from.address !== host || from.port !== this.#target.port) return;
      session.idle.touch();
      server.send(reply, client.port, client.address, ignore);
    });
    this.#sessions.set(key, session);
    return session;
  }

  #endSession(key: string): void {
    this.#sessions.get(key)?.idle.cancel();
    this.#sessions.get(key)?.socket.close();
    this.#sessions.delete(key);
  }

  #endSessions(): void {
    for (const key of [...this.#sessions.keys()]) this.#endSession(key);
  }
}

function splice(client: Socket, upstream: Socket): void {
  for (const [from, to] of [
    [client, upstream],
    [upstream, client],
  ] as const) {
    from.pipe(to);
    from.on('error', () => to.destroy());
    // After an orderly end, the other side may still have data to write.
    from.once('close', () => from.readableEnded || to.destroy());
  }
}
