/**
 * Runs the system tools that are needed to start a task, including those that update the node's routes and packet
 * filter. This module behaves like command.ts, but uses Node's `execFile` instead of the execa library. For each
 * call, execa's overhead costs the agent more CPU time than the fork itself (docs/design/0008).
 */
import { execFile } from 'node:child_process';
import {
  type CommandOptions,
  type CommandOutcome,
  defaultTimeoutMs,
  maxOutputBytes,
  outputOf,
  toolEnvironment,
} from './command.ts';

/** Like `tryCommand` in command.ts: runs a tool without throwing on a non-zero exit code. */
export function tryStartCommand(
  command: string,
  args: readonly string[],
  {
    cwd,
    input,
    encoding = 'utf8',
    timeoutMs = defaultTimeoutMs,
    signal,
    env = toolEnvironment,
  }: CommandOptions = {},
): Promise<CommandOutcome> {
  return new Promise((resolve) => {
    const limits = { timeout: timeoutMs, killSignal: 'SIGKILL', maxBuffer: maxOutputBytes } as const;
    const options = { cwd, env, signal, encoding, ...limits };
    const child = execFile(command, args, options, (error, stdout, stderr) => {
      const exitCode = error ? error.code : 0;
      const why = error?.killed ? `timed out after ${timeoutMs} ms` : (error?.message ?? '');
      resolve({
        exitCode: typeof exitCode === 'number' ? exitCode : undefined,
        stdout,
        stderr: stderr || why,
      });
    });
    // Ignore pipe errors: a tool may exit without reading its input.
    child.stdin?.on('error', () => {}).end(input);
  });
}

/**
 * Runs a system command that is needed to start a task, such as `mount`, and returns its stdout. Throws if
 * the command fails. It costs the agent less CPU time than `runCommand` in command.ts, and otherwise behaves
 * the same.
 */
export async function runStartCommand(
  command: string,
  args: readonly string[],
  options: CommandOptions = {},
): Promise<string> {
  return outputOf(command, args, await tryStartCommand(command, args, options));
}
