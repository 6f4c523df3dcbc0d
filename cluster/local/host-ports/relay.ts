/**
 * Forwards ports of the machine into the network namespace of a rootless cluster. A socket stays in the network in
 * which it was opened, so a child process inside the namespace can accept on the machine's sockets and connect to the
 * cluster's addresses. Only the listening sockets pass between the two processes.
 */
import { type ChildProcess, spawn } from 'node:child_process';
import { once } from 'node:events';
import { Server, type Socket } from 'node:net';
import type { Forward, Target } from './forwarder.ts';
import type { Listener } from './listeners.ts';

/** `add` comes with a socket. The child responds to `close` with the ID. */
export type RelayRequest = { id: number } & (
  | { verb: 'setTarget'; target: Target }
  | { verb: 'add' | 'close' }
);

export class Relay {
  /** Rejects when the child has ended, which closes all ports. */
  readonly ended: Promise<never>;
  readonly #child: ChildProcess;
  readonly #closing = new Map<number, () => void>();
  /** Resolves with the child's first message, which says that it handles requests. */
  readonly #ready: Promise<void>;
  #lastId = 0;

  /** Starts the command that runs relay-main.ts inside the namespace. */
  constructor([command = '', ...args]: readonly string[]) {
    this.#child = spawn(command, args, { stdio: ['ignore', 'inherit', 'inherit', 'ipc'] });
    this.#child.on('message', (id: number) => {
      this.#closing.get(id)?.();
      this.#closing.delete(id);
    });
    this.#ready = new Promise((resolve) => this.#child.once('message', () => resolve()));
    this.ended = once(this.#child, 'exit').then(([code, signal]) => {
      throw new Error(`the relay into the cluster's network ended with ${signal ?? `exit code ${code}`}`);
    });
    this.ended.catch(() => {
      for (const resolve of this.#closing.values()) resolve();
    });
  }

  readonly forward: Forward = async (listeners, target) => {
    const id = ++this.#lastId;
    const setTarget = (target: Target): void => this.#send({ id, verb: 'setTarget', target });
    setTarget(target);
    const handOver = async (listener: Listener): Promise<void> => {
      // This process accepts connections until the listener has been sent.
      if (listener instanceof Server)
        listener.on('connection', (client) => this.#send({ id, verb: 'add' }, client));
      await new Promise<void>((resolve) => this.#send({ id, verb: 'add' }, listener, resolve));
      listener.close();
    };
    await Promise.all(listeners.map(handOver));
    return { setTarget, close: () => this.#close(id) };
  };

  async stop(): Promise<void> {
    this.#child.kill();
    await this.ended.catch(() => {});
  }

  async #close(id: number): Promise<void> {
    if (!this.#child.connected) return;
    this.#send({ id, verb: 'close' });
    await new Promise<void>((resolve) => this.#closing.set(id, resolve));
  }

  /** A request fails only if the child has ended, which `ended` reports. */
  #send(request: RelayRequest, socket?: Listener | Socket, onSent: () => void = () => {}): void {
    void this.#ready.then(() => this.#child.send(request, socket, onSent));
  }
}
