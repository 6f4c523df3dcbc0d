/**
 * Limits the number of open connections of a listener without blocking new clients. At the limit, a new
 * connection is still accepted. To compensate, the table finds the source address with the most connections
 * and closes that address's oldest connection.
 *
 * Invariant: connections from nodes, system components and administrators neither count toward the limit nor are
 * closed to enforce it. The agents of a large cluster would exceed the limit by themselves.
 */
import type { Socket } from 'node:net';
import { DroppedConnection } from '../../meta/dropped-connection.ts';

export class ConnectionTable {
  readonly #limit: number;
  #total = 0;
  /** The connections that may be closed at the limit, keyed by source address and port, oldest first. */
  readonly #byAddress = new Map<string, Map<number, Socket>>();

  constructor(limit: number) {
    this.#limit = limit;
  }

  /** Registers a new TCP connection. Call it before the TLS handshake. */
  add(socket: Socket): void {
    const { remoteAddress: address = '', remotePort: port = 0 } = socket;
    const sockets = this.#byAddress.get(address) ?? new Map<number, Socket>();
    if (!sockets.has(port)) this.#total++;
    this.#byAddress.set(address, sockets.set(port, socket));
    socket.once('close', () => {
      if (this.#byAddress.get(address)?.get(port) === socket) this.#forget(address, port);
    });
    if (this.#total > this.#limit) this.#evict();
  }

  /**
   * Protects a connection from being closed when the connection limit is reached. `socket` may be the TCP
   * socket that was passed to `add`, or the TLS socket that wraps it.
   */
  protect({ remoteAddress = '', remotePort = 0 }: Socket): void {
    this.#forget(remoteAddress, remotePort);
  }

  #forget(address: string, port: number): void {
    const sockets = this.#byAddress.get(address);
    if (sockets?.delete(port)) this.#total--;
    if (sockets?.size === 0) this.#byAddress.delete(address);
  }

  #evict(): void {
    let largest: [address: string, sockets: Map<number, Socket>] | undefined;
    for (const entry of this.#byAddress) if (!largest || entry[1].size > largest[1].size) largest = entry;
    const [address, sockets] = largest!;
    const [port, oldest] = sockets.entries().next().value!;
    this.#forget(address, port);
    oldest.destroy(
      new DroppedConnection(
        'connection_limit',
        `the server is at its limit of ${this.#limit} connections, and ${address} has the most`,
      ),
    );
  }
}
