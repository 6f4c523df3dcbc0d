/**
 * The node's DNS server: one UDP and one TCP socket on the node's address, which the tasks' resolv.conf
 * points to. Queries from other hosts are ignored, so that the server cannot be used for reflection attacks.
 */
import { createSocket, type Socket as UdpSocket } from 'node:dgram';
import { once } from 'node:events';
import { createServer, isIP, type Server, type Socket } from 'node:net';
import type { Logger } from '../../lib/logger.ts';
import { answerMessage, type ResolverOptions } from './dns-message.ts';
import { FrameReader, framed, type Transport } from './forwarder.ts';

export interface DnsServerOptions extends ResolverOptions {
  /** Whether a client address belongs to this node or one of its tasks. */
  isOwn: (address: string) => boolean;
  /** Whether a client address belongs to a task that has its own nameservers for names outside the cluster. */
  hasOwnResolvers?: (address: string) => boolean;
  logger: Logger;
}

const maxConnections = 256;
const idleMs = 10_000;

export class DnsServer {
  readonly #options: DnsServerOptions;
  readonly #connections = new Set<Socket>();
  #udp: UdpSocket | undefined;
  #tcp: Server | undefined;

  constructor(options: DnsServerOptions) {
    this.#options = options;
  }

  /**
   * Starts listening on UDP and TCP, and returns the port. If either socket cannot be bound, closes both
   * sockets and rejects.
   */
  async listen(address: string, port: number): Promise<number> {
    try {
      const bound = await this.#listenUdp(address, port);
      await this.#listenTcp(address, bound);
      return bound;
    } catch (error) {
      await this.close();
      throw error;
    }
  }

  async close(): Promise<void> {
    const [udp, tcp] = [this.#udp, this.#tcp];
    this.#udp = this.#tcp = undefined;
    for (const connection of this.#connections) connection.destroy();
    await Promise.all([
      udp && new Promise<void>((resolve) => udp.close(() => resolve())),
      tcp?.listening && new Promise<void>((resolve) => tcp.close(() => resolve())),
    ]);
  }

  async #listenUdp(address: string, port: number): Promise<number> {
    const socket = createSocket(isIP(address) === 6 ? 'udp6' : 'udp4');
    socket.on('message', (message, { address: from, port: fromPort }) => {
      if (!this.#options.isOwn(from)) return;
      void this.#respond(message, { transport: 'udp', from }, (answer) => {
        if (this.#udp === socket) socket.send(answer, fromPort, from, () => {});
      });
    });
    await once(socket.bind({ address, port, exclusive: true }), 'listening');
    socket.on('error', (error) =>
      this.#options.logger.warn({ err: error }, "error on the DNS server's UDP socket"),
    );
    this.#udp = socket;
    return socket.address().port;
  }

  async #listenTcp(address: string, port: number): Promise<void> {
    const server = createServer((connection) => this.#serve(connection));
    server.maxConnections = maxConnections;
    this.#tcp = server;
    await once(server.listen({ host: address, port, exclusive: true }), 'listening');
    server.on('error', (err) => this.#options.logger.warn({ err }, "error on the DNS server's TCP socket"));
  }

  #serve(connection: Socket): void {
    if (!this.#options.isOwn(connection.remoteAddress ?? '')) {
      connection.destroy();
      return;
    }
    const frames = new FrameReader();
    this.#connections.add(connection);
    connection.setTimeout(idleMs, () => connection.destroy());
    connection.on('close', () => this.#connections.delete(connection));
    connection.on('error', () => connection.destroy());
    connection.on('data', (chunk: Buffer) => {
      for (const message of frames.read(chunk))
        void this.#respond(
          message,
          { transport: 'tcp', from: connection.remoteAddress ?? '' },
          (answer) => connection.writable && connection.write(framed(answer)),
        );
    });
  }

  async #respond(
    message: Buffer,
    { transport, from }: { transport: Transport; from: string },
    reply: (answer: Buffer) => void,
  ): Promise<void> {
    try {
      const isRecursive = !this.#options.hasOwnResolvers?.(from);
      const answer = await answerMessage({ ...this.#options, isRecursive, from }, message, transport);
      if (answer) reply(answer);
    } catch (error) {
      this.#options.logger.warn({ err: error }, 'failed to respond to a DNS query');
    }
  }
}
