/**
 * A TCP proxy that injects faults on demand: cut connections, refused connections, a byte limit and dropped
 * responses. It is deterministic and needs no privileges.
 */
import { type AddressInfo, connect, createServer, type Server, type Socket } from 'node:net';

export class FaultProxy {
  #target = { host: '', port: 0 };
  readonly #server: Server;
  readonly #links = new Set<{ near: Socket; far: Socket }>();
  #port = 0;
  #dropResponses = false;
  #bytesUntilCut = Number.POSITIVE_INFINITY;
  /**
   * The number of connections accepted and of cuts made, so that a test can verify that its fault happened.
   */
  connections = 0;
  cuts = 0;

  private constructor(target: string) {
    this.retarget(target);
    this.#server = createServer((near) => this.#link(near));
  }

  static async start(target: string): Promise<FaultProxy> {
    const proxy = new FaultProxy(target);
    await proxy.accept();
    return proxy;
  }

  get endpoint(): string {
    return `127.0.0.1:${this.#port}`;
  }

  /** Resets all open connections. New connections are still accepted. */
  cut(): void {
    for (const { near, far } of this.#links) {
      near.resetAndDestroy();
      far.destroy();
    }
    this.#links.clear();
    this.cuts++;
  }

  /** Forwards new connections to another target. */
  retarget(target: string): void {
    const [host = '', port] = target.split(':');
    this.#target = { host, port: Number(port) };
  }

  /** Cuts open connections and refuses new ones. */
  async refuse(): Promise<void> {
    const closed = new Promise((resolve) => this.#server.close(resolve));
    this.cut();
    await closed;
  }

  async accept(): Promise<void> {
    await new Promise<void>((resolve) => this.#server.listen(this.#port, '127.0.0.1', resolve));
    this.#port = (this.#server.address() as AddressInfo).port;
  }

  /** Cuts all connections once, after the target has sent this many more bytes. */
  cutAfter(bytes: number): void {
    this.#bytesUntilCut = bytes;
  }

  /** Sets whether to discard the target's responses. Requests are still forwarded. */
  dropResponses(drop: boolean): void {
    this.#dropResponses = drop;
  }

  async stop(): Promise<void> {
    await this.refuse();
  }

  #link(near: Socket): void {
    const far = connect(this.#target);
    const link = { near, far };
    this.#links.add(link);
    this.connections++;
    const end = (): void => {
      near.destroy();
      far.destroy();
      this.#links.delete(link);
    };
    for (const socket of [near, far]) {
      socket.setNoDelay(true);
      socket.on('error', end).on('close', end);
    }
    near.on('data', (data) => far.write(data));
    far.on('data', (data: Buffer) => this.#answer(near, data));
  }

  #answer(near: Socket, data: Buffer): void {
    if (this.#dropResponses) return;
    if (data.byteLength < this.#bytesUntilCut) {
      this.#bytesUntilCut -= data.byteLength;
      near.write(data);
      return;
    }
    this.#bytesUntilCut = Number.POSITIVE_INFINITY;
    this.cut();
  }
}
