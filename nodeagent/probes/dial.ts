/**
 * Connections to others than the task itself, for probes and hooks that name a host. They are made from the network of the task:
 * nobody reaches anything by them that the task could not ask itself.
 */
import { lookup } from 'node:dns/promises';
import { once } from 'node:events';
import { connect, isIP } from 'node:net';
import { Duplex } from 'node:stream';
import { toolOptions } from '../command.ts';

export interface Peer {
  host: string;
  port: number;
}

/** `network`: path of the network namespace; absent: the node's. Throws an Error when nobody answers, or `signal` aborts. */
export async function dial({ host, port }: Peer, signal: AbortSignal, network?: string): Promise<Duplex> {
  if (network === undefined) {
    const socket = connect({ host, port, signal });
    await once(socket, 'connect', { signal });
    return quiet(socket);
  }
  // A resolver on the node's loopback is out of reach of the task's network.
  const address = isIP(host) ? host : (await unlessAborted(lookup(host), signal)).address;
  return dialFrom(network, { host: address, port }, signal);
}

/** A process of its own enters the network, since the agent cannot, and passes on what it gets: its descriptor 3 says when. */
const relayTo = (peer: Peer): string => `
const socket = require('node:net').connect(${JSON.stringify({ ...peer, allowHalfOpen: true })});
socket.once('connect', () => {
  require('node:fs').writeSync(3, '+');
  process.stdin.pipe(socket).pipe(process.stdout);
});
socket.once('error', ({ message }) => {
  process.stderr.write(message);
  process.exit(1);
});`;

async function dialFrom(network: string, peer: Peer, signal: AbortSignal): Promise<Duplex> {
  const args = [`--net=${network}`, process.execPath, '-e', relayTo(peer)];
  const { execa } = await import('execa');
  const child = execa('nsenter', args, {
    ...toolOptions,
    stdio: ['pipe', 'pipe', 'pipe', 'pipe'],
    buffer: false,
    cancelSignal: signal,
    killSignal: 'SIGKILL',
  });
  const { stdin, stdout, stderr } = child;
  // At once, because execa discards output that has no reader.
  const stream = quiet(Duplex.from({ readable: stdout, writable: stdin }));
  let problem = '';
  stderr.on('data', (chunk: Buffer) => {
    problem += chunk.toString();
  });
  const ended = child.then(({ isCanceled, cause }) => {
    if (isCanceled) throw new Error('The operation was aborted');
    throw child.pid === undefined ? cause : new Error(problem || 'given up');
  });
  ended.catch(() => {});
  await Promise.race([once(child.stdio[3], 'data'), ended]);
  // The other side need not end the connection, and the relay waits for that.
  stream.once('close', () => child.kill('SIGKILL'));
  return stream;
}

/** Whoever reads or writes is told by that; what breaks when nobody does any more is no failure. */
function quiet(stream: Duplex): Duplex {
  return stream.on('error', () => {});
}

function unlessAborted<T>(promise: Promise<T>, signal: AbortSignal): Promise<T> {
  return new Promise((resolve, reject) => {
    signal.addEventListener('abort', () => reject(new Error('given up')), { once: true });
    promise.then(resolve, reject);
  });
}
