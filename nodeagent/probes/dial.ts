/**
 * Opens connections for probes and lifecycle hooks that specify a host. The connections are made from the
 * task's network namespace, so that a probe cannot reach anything that the task itself could not reach.
 */
import { lookup } from 'node:dns/promises';
import { once } from 'node:events';
import { connect, isIP } from 'node:net';
import { Duplex } from 'node:stream';
import { unlessAborted } from '../../lib/linked-abort.ts';
import { toolOptions } from '../command.ts';

export interface Peer {
  host: string;
  port: number;
}

/**
 * Connects to the given host and port. `network` is the path of the network namespace to connect from. If it
 * is unset, the node's network namespace is used. Throws if the connection fails or `signal` aborts.
 */
export async function dial({ host, port }: Peer, signal: AbortSignal, network?: string): Promise<Duplex> {
  if (network === undefined) {
    const socket = connect({ host, port, signal });
    await once(socket, 'connect', { signal });
    return quiet(socket);
  }
  // Resolve the host name here in the agent, not in the task's network namespace. The node's DNS resolver may
  // listen on a loopback address, which is unreachable from that namespace.
  const address = isIP(host) ? host : (await unlessAborted(lookup(host), signal)).address;
  const args = [`--net=${network}`, process.execPath, '-e', relayTo({ host: address, port })];
  return connectThrough({ command: 'nsenter', args, peer: `${address} port ${port}` }, signal);
}

/**
 * Returns the script for a child process that connects to the peer and relays data through stdin and stdout.
 * A child process is needed because the agent itself cannot enter another network namespace. The script
 * writes to file descriptor 3 once it has connected.
 */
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

/** Starts a program that relays a connection to `peer`, and writes to descriptor 3 once it has connected. */
export async function connectThrough(
  { command, args, peer }: { command: string; args: readonly string[]; peer: string },
  signal: AbortSignal,
): Promise<Duplex> {
  const { execa } = await import('execa');
  const child = execa(command, args, {
    ...toolOptions,
    stdio: ['pipe', 'pipe', 'pipe', 'pipe'],
    buffer: false,
    cancelSignal: signal,
    killSignal: 'SIGKILL',
  });
  const { stdin, stdout, stderr } = child;
  // Wrap the child process's stdin and stdout in a stream immediately, because the execa library discards
  // output that has no reader.
  // @ts-expect-error: Node.js accepts a pair of its own streams, but its types list only a pair of web streams.
  const stream = quiet(Duplex.from({ readable: stdout, writable: stdin }));
  let problem = '';
  stderr.on('data', (chunk: Buffer) => {
    problem += chunk.toString();
  });
  const ended = child.then(({ isCanceled, cause }) => {
    if (isCanceled) throw new Error('The operation was aborted');
    throw child.pid === undefined
      ? cause
      : new Error(
          problem ||
            `cannot connect to ${peer} from the task's network namespace: the helper process exited without an error message`,
        );
  });
  ended.catch(() => {});
  await Promise.race([once(child.stdio[3], 'data'), ended]);
  // A child process relays the connection from inside the task's network namespace. Kill that process when
  // the stream closes. It would otherwise wait for the remote host, which may never close the connection.
  stream.once('close', () => child.kill('SIGKILL'));
  return stream;
}

/**
 * Ignores the stream's error events. A read or write that is in progress still receives the error. An error
 * that occurs after all reads and writes have finished does not matter.
 */
function quiet(stream: Duplex): Duplex {
  return stream.on('error', () => {});
}
