/** Finds out whether an address of a local cluster accepts TCP connections. */
import { connect } from 'node:net';

interface Probe {
  host: string;
  port: number;
  timeoutMs: number;
}

/** Retries until the timeout, because a process for each attempt would take the CPU from the starting task. */
const script = `const [host, port, timeoutMs] = process.argv.slice(1);
const dial = () => require('net').connect(+port, host, () => process.exit(0)).on('error', () => setTimeout(dial, 50));
dial();
setTimeout(() => process.exit(1), +timeoutMs);`;

/** `enter` has the words that run a command in the cluster's network, or none if that is the machine's. */
export async function accepts(
  { host, port, timeoutMs }: Probe,
  [command, ...enter]: readonly string[],
): Promise<boolean> {
  if (command !== undefined) {
    const { execa } = await import('execa');
    const args = [...enter, process.execPath, '-e', script, host, `${port}`, `${timeoutMs}`];
    return !(await execa(command, args, { reject: false, stdio: 'ignore' })).failed;
  }
  const socket = connect({ host, port, timeout: timeoutMs });
  return new Promise<boolean>((resolve) => {
    socket.once('connect', () => resolve(true));
    socket.once('timeout', () => resolve(false));
    socket.on('error', () => resolve(false));
  }).finally(() => socket.destroy());
}
