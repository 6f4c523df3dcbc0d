/** The address of a Unix socket has at most 107 bytes, which a path in a task's or a cluster's directory can exceed. */
import { open } from 'node:fs/promises';
import { basename, dirname } from 'node:path';

export interface SocketAddress {
  address: string;
  release(): Promise<void>;
}

/** Returns a short address that leads through an open handle of the socket's directory, until it is released. */
export async function shortSocketAddress(path: string): Promise<SocketAddress> {
  const directory = await open(dirname(path));
  return { address: `/proc/self/fd/${directory.fd}/${basename(path)}`, release: () => directory.close() };
}
