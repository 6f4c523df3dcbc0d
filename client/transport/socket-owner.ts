/**
 * Finds the user and the process at the other end of a TCP connection within this machine, by reading Linux's
 * /proc. A connection from a loopback address is not necessarily trustworthy, because every task that uses
 * the host network can connect over loopback.
 */
import { readdir, readFile, readlink } from 'node:fs/promises';
import type { Socket } from 'node:net';
import { familyOf, rangeOfAddress } from '../../lib/ip-address.ts';

export type ConnectionEndpoints = Pick<Socket, 'remoteAddress' | 'remotePort' | 'localAddress' | 'localPort'>;

export interface PeerSocket {
  /** The ID of the user that opened the socket. */
  uid: number;
  inode: string;
}

/** The prefix of an IPv4-mapped address in /proc/net/tcp6. */
const mappedPrefix = '0000000000000000FFFF0000';
/**
 * How many times to read the socket table in /proc/net while looking for a socket. One read may not be
 * enough: the kernel produces the table in chunks, and can skip a line if sockets close between chunks.
 */
const tableReads = 3;

/**
 * Looks up the socket at the other end of a TCP connection in the kernel's socket table. Returns undefined if
 * that socket is closed, is in another network namespace, or is on another machine.
 */
export async function peerSocket(ends: ConnectionEndpoints): Promise<PeerSocket | undefined> {
  const theirs = endText(ends.remoteAddress, ends.remotePort);
  const ours = endText(ends.localAddress, ends.localPort);
  const prefix = ours.length > mappedPrefix.length ? '' : mappedPrefix;
  for (let read = 0; read < tableReads; read++) {
    const found =
      (await socketIn('tcp', ` ${theirs} ${ours} `)) ??
      (await socketIn('tcp6', ` ${prefix}${theirs} ${prefix}${ours} `));
    if (found) return found;
  }
  return undefined;
}

/** Returns whether any of the given processes holds the socket at the other end of the connection. */
export async function isHeldBy(pids: readonly number[], ends: ConnectionEndpoints): Promise<boolean> {
  const socket = await peerSocket(ends);
  return socket !== undefined && (await Promise.all(pids.map((pid) => holds(pid, socket)))).includes(true);
}

/**
 * Returns whether the process has the socket open. Returns false if the process has exited, or if the current
 * user may not inspect the process.
 */
export async function holds(pid: number, { inode }: PeerSocket): Promise<boolean> {
  const directory = `/proc/${pid}/fd`;
  const names = await readdir(directory).catch(() => []);
  const links = await Promise.all(names.map((name) => readlink(`${directory}/${name}`).catch(() => '')));
  return links.includes(`socket:[${inode}]`);
}

async function socketIn(table: string, addresses: string): Promise<PeerSocket | undefined> {
  const text = await readFile(`/proc/self/net/${table}`, 'latin1').catch(() => '');
  const at = text.indexOf(addresses);
  if (at < 0) return undefined;
  const [, , , , , , uid, , inode = ''] = text.slice(at, text.indexOf('\n', at)).trim().split(/\s+/);
  return { uid: Number(uid), inode };
}

/**
 * Formats an endpoint as in /proc/net/tcp: `127.0.0.1` and 5051 become `0100007F:13BB`. Each 32-bit word of
 * the address is little-endian.
 */
export function endText(address = '', port = 0): string {
  const plain = address.replace(/^::ffff:(?=.*\.)/, '');
  const digits = familyOf(plain) === 6 ? 32 : 8;
  const hex = (rangeOfAddress(plain)?.base ?? 0n).toString(16).padStart(digits, '0').slice(-digits);
  const swapped = Buffer.from(hex, 'hex').swap32().toString('hex');
  return `${swapped}:${port.toString(16).padStart(4, '0')}`.toUpperCase();
}
