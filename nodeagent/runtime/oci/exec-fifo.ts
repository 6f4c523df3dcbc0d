/**
 * Starts a container that runc has created. This has the same effect as `runc start`, but takes a fifth of
 * the CPU time. The container's init process blocks until its exec FIFO is read. runc treats the container as
 * running once that FIFO is deleted.
 *
 * Invariant: a child process reads the FIFO, not the agent itself. The agent can be killed at any time, and
 * an interrupted read would make the container fail.
 */
// Uses child_process instead of execa, whose extra CPU cost would slow every task start (docs/design/0008).
import { spawn } from 'node:child_process';
import { join } from 'node:path';
import { toolEnvironment } from '../../command.ts';

/**
 * A shell script that reads runc's exec FIFO and then deletes it. The read returns when the container
 * executes its command, because that closes the FIFO's write end.
 */
const script = 'read -r go < "$0"; [ "$go" ] && exec rm "$0"';
/**
 * The timeout for reading runc's exec FIFO. If the container's init process has died, it never opens the FIFO
 * for writing, and the read would block forever.
 */
const timeoutMs = 10_000;

/**
 * Starts a container that runc has created, by reading the container's exec FIFO. Returns false if the
 * container did not start. The caller then runs `runc start` to get an error message.
 */
export function readExecFifo(runcRoot: string, cid: string): Promise<boolean> {
  const fifo = join(runcRoot, cid, 'exec.fifo');
  const options = { stdio: 'ignore', env: toolEnvironment, timeout: timeoutMs } as const;
  const reader = spawn('sh', ['-c', script, fifo], options);
  return new Promise((resolve) => {
    reader.once('error', () => resolve(false));
    reader.once('exit', (exitCode) => resolve(exitCode === 0));
  });
}
