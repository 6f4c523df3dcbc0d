/** Finds out whether an address of a local cluster accepts TCP connections. */
import { connects } from '../../lib/sockets.ts';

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
  return connects({ host, port, timeout: timeoutMs });
}
