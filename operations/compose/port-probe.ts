/** Finds out whether an address of a local cluster accepts TCP connections. */
import { connect } from 'node:net';

interface Probe {
  host: string;
  port: number;
  timeoutMs: number;
}

const scriptFor = (options: object): string =>
  `require('net').connect(${JSON.stringify(options)}, () => process.exit(0)).on('timeout', () => process.exit(1))`;

/** `enter` has the words that run a command in the cluster's network, or none if that is the machine's. */
export async function accepts(
  { host, port, timeoutMs }: Probe,
  [command, ...enter]: readonly string[],
): Promise<boolean> {
  if (command !== undefined) {
    const { execa } = await import('execa');
    const args = [...enter, process.execPath, '-e', scriptFor({ host, port, timeout: timeoutMs })];
    return !(await execa(command, args, { reject: false, stdio: 'ignore' })).failed;
  }
  const socket = connect({ host, port, timeout: timeoutMs });
  return new Promise<boolean>((resolve) => {
    socket.once('connect', () => resolve(true));
    socket.once('timeout', () => resolve(false));
    socket.on('error', () => resolve(false));
  }).finally(() => socket.destroy());
}
