/**
 * Runs the system's tools (runc, mount, umoci, …): argument arrays, never a shell, and an environment of
 * our own so that nothing in the agent's leaks into them. Node's own execFile: a library around it costs the agent
 * more than the fork (docs/design/0008).
 */
import { execFile } from 'node:child_process';
import { ApiError } from '../api/meta/api-error.ts';

export const toolEnvironment = {
  PATH: '/usr/local/sbin:/usr/local/bin:/usr/sbin:/usr/bin:/sbin:/bin',
  LC_ALL: 'C',
};

export interface CommandOutcome {
  exitCode: number | undefined;
  stdout: string;
  stderr: string;
}

export interface CommandOptions {
  cwd?: string;
  input?: string | Buffer;
  /** Of the output; `latin1` keeps every byte. */
  encoding?: 'utf8' | 'latin1';
  /** Default: a minute; 0: none. */
  timeoutMs?: number;
  signal?: AbortSignal;
  /** Instead of `toolEnvironment`. */
  env?: Readonly<Record<string, string>>;
}

const maxOutputBytes = 64 * 2 ** 20;

/** Runs to the end and never throws for an exit code; a missing tool has exit code undefined. */
export function tryCommand(
  command: string,
  args: readonly string[],
  { cwd, input, encoding = 'utf8', timeoutMs = 60_000, signal, env = toolEnvironment }: CommandOptions = {},
): Promise<CommandOutcome> {
  return new Promise((resolve) => {
    const limits = { timeout: timeoutMs, killSignal: 'SIGKILL', maxBuffer: maxOutputBytes } as const;
    const options = { cwd, env, signal, encoding, ...limits };
    const child = execFile(command, args, options, (error, stdout, stderr) => {
      const exitCode = error ? error.code : 0;
      const why = error?.killed ? `ended after ${timeoutMs} ms` : (error?.message ?? '');
      resolve({
        exitCode: typeof exitCode === 'number' ? exitCode : undefined,
        stdout,
        stderr: stderr || why,
      });
    });
    // Whoever ends without reading its input has no need of it.
    child.stdin?.on('error', () => {}).end(input);
  });
}

/** Gives the output; throws ApiError InternalError with what the tool said when it fails. */
export async function runCommand(
  command: string,
  args: readonly string[],
  options: CommandOptions = {},
): Promise<string> {
  const { exitCode, stdout, stderr } = await tryCommand(command, args, options);
  if (exitCode === 0) return stdout;
  throw new ApiError('InternalError', `${command} ${args[0] ?? ''}: ${stderr.trim() || `exit ${exitCode}`}`);
}
