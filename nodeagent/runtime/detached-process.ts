/** Starts a detached process in its own session, so that it outlives the agent. */
// Uses child_process instead of execa, whose extra CPU cost would slow every task start (docs/design/0008).
import { type StdioOptions, spawn } from 'node:child_process';
import { once } from 'node:events';
import { toolEnvironment } from '../command.ts';
import { identify, type ProcessId } from './process-id.ts';

export interface DetachedOptions {
  stdio: StdioOptions;
  cwd?: string;
  env?: NodeJS.ProcessEnv;
  /**
   * A callback that saves the new process's PID and start time, so that the agent can find the process after
   * a restart.
   *
   * To avoid running untracked, a child whose stdin is a pipe can wait for a line on it before doing any
   * work. That line is sent once the callback succeeds. If the callback fails or the agent dies first, the
   * child reads EOF instead.
   */
  remember?: (process: ProcessId) => Promise<void>;
}

/** Starts a detached process and returns its identity. Rejects if the command cannot be started. */
export async function startDetached(
  command: string,
  args: readonly string[],
  { stdio, cwd = '/', env = toolEnvironment, remember }: DetachedOptions,
): Promise<ProcessId> {
  const child = spawn(command, args, { detached: true, stdio, cwd, env });
  await once(child, 'spawn');
  child.unref();
  // Ignore pipe errors: the child may already have been killed.
  child.stdin?.on('error', () => {});
  const identity = identify(child.pid!);
  try {
    await remember?.(identity);
    child.stdin?.write('\n');
  } finally {
    child.stdin?.end();
  }
  return identity;
}
