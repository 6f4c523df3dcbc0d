/** Finds and reserves free TCP ports on 127.0.0.1, and finds the process that listens on a port. */
import { createSocket, type Socket } from 'node:dgram';
import { once } from 'node:events';
import { readdirSync, readFileSync, readlinkSync } from 'node:fs';
import { createServer } from 'node:net';
import { ApiError } from '../../api/meta/api-error.ts';
import { tryOrUndefined } from '../../lib/errors.ts';
import { succeeds } from '../../lib/succeeds.ts';

const address = '127.0.0.1';

/**
 * Reserves TCP ports for components that are not listening yet. This keeps clusters that start concurrently
 * from choosing the same port.
 *
 * A TCP port is reserved by binding the UDP port with the same number. No component uses those UDP ports. The
 * kernel lets only one process on the machine bind each of them, and releases the port when that process
 * exits.
 */
export class ReservedPorts {
  readonly #sockets: Socket[] = [];

  /** Reserves and returns the first free port at or above the given port. */
  async reserve(wanted: number): Promise<number> {
    for (let port = wanted; port <= 65535; port++) if (await this.tryReserve(port)) return port;
    throw new ApiError('ServiceUnavailable', `no free port at or above ${wanted}`);
  }

  async tryReserve(port: number): Promise<boolean> {
    const socket = await claimUdpPort(port);
    if (!socket) return false;
    if (await isPortFree(port)) this.#sockets.push(socket);
    else socket.close();
    return this.#sockets.includes(socket);
  }

  release(): void {
    for (const socket of this.#sockets.splice(0)) socket.close();
  }
}

/** Binds the UDP port exclusively. Returns undefined if the port is already in use. */
export async function claimUdpPort(port: number): Promise<Socket | undefined> {
  const socket = createSocket('udp4');
  const isBound = succeeds(once(socket, 'listening'));
  socket.bind({ address, port, exclusive: true });
  if (await isBound) return socket;
  socket.close();
  return undefined;
}

/** Returns whether no process is listening on the TCP port. */
export async function isPortFree(port: number): Promise<boolean> {
  return (await listenError(address, port)) === undefined;
}

/** Returns whether a process listens on the TCP port of `host`. A port that only root may bind is not taken. */
export async function isPortTaken(host: string, port: number): Promise<boolean> {
  return (await listenError(host, port))?.code === 'EADDRINUSE';
}

async function listenError(host: string, port: number): Promise<NodeJS.ErrnoException | undefined> {
  const server = createServer((connection) => connection.destroy());
  const outcome = once(server, 'listening').then(
    () => undefined,
    (error: NodeJS.ErrnoException) => error,
  );
  server.listen({ host, port, exclusive: true });
  const error = await outcome;
  if (!error) await new Promise((resolve) => server.close(resolve));
  return error;
}

export interface Listener {
  pid: number;
  /** The name of the process, such as `etcd`. */
  command: string;
  /** The systemd system service that the process belongs to, such as `etcd.service`. */
  service?: string | undefined;
}

/** Returns a process that listens on the TCP port, or undefined if /proc shows none to this user. */
export function listenerOn(port: number): Listener | undefined {
  try {
    const inodes = listeningInodes(process.pid, port);
    const pid = readdirSync('/proc').find((name) => /^\d+$/.test(name) && holdsSocket(Number(name), inodes));
    if (pid === undefined) return undefined;
    const read = (file: string): string => readFileSync(`/proc/${pid}/${file}`, 'utf8');
    const [, service] = /:\/system\.slice\/(?:.*\/)?([^/\n]+\.service)$/m.exec(read('cgroup')) ?? [];
    return { pid: Number(pid), command: read('comm').trim(), service };
  } catch {
    return undefined;
  }
}

/**
 * Returns whether the process has a listening TCP socket on `port`. Returns undefined if /proc is unavailable
 * (not Linux, or another user's process).
 */
export function listensOn(pid: number, port: number): boolean | undefined {
  return tryOrUndefined(() => holdsSocket(pid, listeningInodes(pid, port)));
}

function holdsSocket(pid: number, inodes: ReadonlySet<string>): boolean | undefined {
  const descriptors = tryOrUndefined(() => readdirSync(`/proc/${pid}/fd`));
  return descriptors?.some((fd) => inodes.has(socketInode(`/proc/${pid}/fd/${fd}`)));
}

/** Inodes of sockets that listen on the port, in the process's network namespace. */
function listeningInodes(pid: number, port: number): Set<string> {
  const inodes = new Set<string>();
  const wanted = `:${port.toString(16).toUpperCase().padStart(4, '0')}`;
  for (const table of ['tcp', 'tcp6']) {
    for (const line of readFileSync(`/proc/${pid}/net/${table}`, 'latin1').split('\n').slice(1)) {
      const [, local = '', , state, , , , , , inode = ''] = line.trim().split(/\s+/);
      if (state === '0A' && local.endsWith(wanted)) inodes.add(inode);
    }
  }
  return inodes;
}

function socketInode(fd: string): string {
  return tryOrUndefined(() => readlinkSync(fd))?.match(/^socket:\[(\d+)\]$/)?.[1] ?? '';
}
