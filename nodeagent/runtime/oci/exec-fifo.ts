/**
 * Starts a created container as `runc start` does, for a fifth of its CPU time: the container's first process waits
 * until somebody reads its fifo, and a fifo that is gone tells runc that the container runs.
 *
 * Invariant: a process of its own reads it. A reader that ended halfway would make the container fail, and an agent
 * may be killed at any moment.
 */
// Not execa: this runs at the start of a task (docs/design/0008).
import { spawn } from 'node:child_process';
import { join } from 'node:path';
import { toolEnvironment } from '../../command.ts';

/** The byte is there when the container's own command has taken over: until then the other end stays open. */
const script = 'read -r go < "$0"; [ "$go" ] && exec rm "$0"';
/** Nobody opens the other end when the first process is dead. */
const timeoutMs = 10_000;

/** False when the container did not start; `runc start` then tells why. */
export function readExecFifo(runcRoot: string, cid: string): Promise<boolean> {
  const fifo = join(runcRoot, cid, 'exec.fifo');
  const options = { stdio: 'ignore', env: toolEnvironment, timeout: timeoutMs } as const;
  const reader = spawn('sh', ['-c', script, fifo], options);
  return new Promise((resolve) => {
    reader.once('error', () => resolve(false));
    reader.once('exit', (exitCode) => resolve(exitCode === 0));
  });
}
