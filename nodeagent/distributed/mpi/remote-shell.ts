/**
 * The program that mpirun calls instead of ssh, and the leader's end of its calls. It is a shell script that talks
 * through FIFOs, because Open MPI 5 keeps one call running for each worker, and a Node.js process for each would
 * exhaust the leader's memory and process limits.
 *
 *    DIRECTORY/requests       a FIFO to which each call writes its process ID
 *    DIRECTORY/PID.command    the host and the command
 *    DIRECTORY/PID            a FIFO from which the call reads the command's exit code
 */
import { closeSync, constants, openSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { Socket } from 'node:net';
import { join } from 'node:path';
import { createInterface } from 'node:readline';
import { execa } from 'execa';
import { shellQuoted } from '../../../lib/shell-quote.ts';

export interface RemoteCall {
  host: string;
  command: string;
  finish: (exitCode: number) => void;
}

export interface RemoteShell {
  /** The command that takes the place of `ssh`. */
  command: string;
  close: () => void;
}

/** With these flags, opening a FIFO does not wait for the other end. */
const fifoFlags = constants.O_RDWR | constants.O_NONBLOCK;

/** Creates the remote shell in `directory`, which only this user may be able to enter. */
export async function openRemoteShell(
  directory: string,
  handle: (call: RemoteCall) => void,
): Promise<RemoteShell> {
  const [script, requests] = [join(directory, 'rsh'), join(directory, 'requests')];
  writeFileSync(script, scriptFor(directory));
  await execa('mkfifo', [requests]);
  const input = new Socket({ fd: openSync(requests, fifoFlags), writable: false });
  createInterface({ input }).on('line', (pid) => handle(callAt(join(directory, pid))));
  return { command: `/bin/sh ${script}`, close: () => void input.destroy() };
}

function scriptFor(directory: string): string {
  return `cd ${shellQuoted(directory)} && mkfifo $$ && exec 3<>$$ && printf %s "$*" >$$.command || exit 255
echo $$ >requests
read -r code <&3
[ "$code" = 0 ] || echo "gantry-mpi: the command failed on $1; see that member's log" >&2
exit "$code"
`;
}

function callAt(path: string): RemoteCall {
  const [host = '', ...words] = readFileSync(`${path}.command`, 'utf8').split(' ');
  const reply = openSync(path, fifoFlags);
  // Remove the call's files at once, because a later call may get the same process ID.
  for (const file of [path, `${path}.command`]) rmSync(file);
  const finish = (exitCode: number): void => {
    writeFileSync(reply, `${exitCode}\n`);
    closeSync(reply);
  };
  return { host, command: words.join(' '), finish };
}
