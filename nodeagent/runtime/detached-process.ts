/** A process that outlives the agent: in a session of its own, nobody waits for it. */
// Not execa: this runs at the start of a task (docs/design/0008).
import { type StdioOptions, spawn } from 'node:child_process';
import { toolEnvironment } from '../command.ts';
import { identify, type ProcessId } from './process-id.ts';

export interface DetachedOptions {
  stdio: StdioOptions;
  cwd?: string;
  env?: NodeJS.ProcessEnv;
  /**
   * Writes down which process it is. When that is done, and the standard input is a pipe, a line comes through; the
   * pipe ends without one when it cannot be done, or the agent dies before.
   */
  remember?: (process: ProcessId) => Promise<void>;
}

/** Rejects when the command cannot be started. */
export async function startDetached(
  command: string,
  args: readonly string[],
  { stdio, cwd = '/', env = toolEnvironment, remember }: DetachedOptions,
): Promise<ProcessId> {
  const child = spawn(command, args, { detached: true, stdio, cwd, env });
  const pid = await new Promise<number>((resolve, reject) => {
    child.once('spawn', () => resolve(child.pid as number));
    child.once('error', reject);
  });
  child.unref();
  // It may have been killed already.
  child.stdin?.on('error', () => {});
  const identity = identify(pid);
  try {
    await remember?.(identity);
    child.stdin?.write('\n');
  } finally {
    child.stdin?.end();
  }
  return identity;
}
