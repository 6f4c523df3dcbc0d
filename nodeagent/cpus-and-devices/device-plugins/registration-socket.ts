/**
 * Listens on kubelet.sock. Plugins register again when that socket is recreated or their own is deleted, so
 * the agent does both when it starts, as the kubelet does.
 */
import { once } from 'node:events';
import { chmodSync, existsSync, readdirSync, rmSync } from 'node:fs';
import { type FileHandle, mkdir, open } from 'node:fs/promises';
import { createServer, type Server, type Socket } from 'node:net';
import { join } from 'node:path';
import { connects } from '../../../lib/sockets.ts';
import { handlePath } from '../../volumes/safe-path.ts';

const socketName = 'kubelet.sock';

export class RegistrationSocket {
  readonly #directory: string;
  readonly #onConnection: (socket: Socket) => void;
  #handle: FileHandle | undefined;
  #server: Server | undefined;

  constructor(directory: string, onConnection: (socket: Socket) => void) {
    this.#directory = directory;
    this.#onConnection = onConnection;
  }

  /** Returns a path to a socket in the directory. The real path can exceed a socket's limit of 107 bytes. */
  pathOf(name: string): string {
    return join(this.#handle ? handlePath(this.#handle) : this.#directory, name);
  }

  /** Starts to listen, unless the socket is in place. Throws if another program listens on it. */
  async ensure(): Promise<void> {
    if (this.#server?.listening && existsSync(join(this.#directory, socketName))) return;
    await this.close();
    await mkdir(this.#directory, { recursive: true, mode: 0o755 });
    this.#handle = await open(this.#directory);
    const path = this.pathOf(socketName);
    if (await connects({ path }))
      throw new Error(
        `another program, such as a kubelet, listens on ${join(this.#directory, socketName)}, so device plugins cannot register with this node; stop that program, or set --host-root`,
      );
    for (const entry of readdirSync(this.#directory, { withFileTypes: true }))
      if (entry.isSocket()) rmSync(join(this.#directory, entry.name), { force: true });
    this.#server = createServer(this.#onConnection).listen(path);
    await once(this.#server, 'listening');
    chmodSync(path, 0o600);
  }

  async close(): Promise<void> {
    // Close the server first: it deletes the socket through a path that needs the open directory handle.
    this.#server?.close();
    await this.#handle?.close();
    [this.#server, this.#handle] = [undefined, undefined];
  }
}
