/**
 * Runs system tools (runc, mount, umoci, …) with argument arrays, never through a shell. The tools get a
 * fixed environment, so that the agent's variables do not leak into them. For the tool calls that are made at
 * every task start, use start-command.ts, which costs the agent less CPU per call.
 */
import { ApiError } from '../api/meta/api-error.ts';
import { ownEngines, withEngines } from '../lib/engines.ts';
import { type LimitedProgram, startInGroup } from '../lib/process-group.ts';

export const toolEnvironment = {
  PATH: withEngines(ownEngines),
  LC_ALL: 'C',
};

/** Keeps mount(8) from using the kernel's newer mount API, which limits an option such as `lowerdir` to 256 bytes. */
export const overlayEnvironment = { ...toolEnvironment, LIBMOUNT_FORCE_MOUNT2: 'always' };

/**
 * The execa options for running system tools. With `cleanup: false`, execa installs no signal handlers, so a
 * tool finishes its work even if the agent exits.
 */
export const toolOptions = { env: toolEnvironment, extendEnv: false, cleanup: false, reject: false } as const;

export interface CommandOutcome {
  exitCode: number | undefined;
  stdout: string;
  stderr: string;
}

export interface CommandOptions {
  cwd?: string;
  input?: string | Buffer;
  /** The encoding of the output. `latin1` preserves every byte. */
  encoding?: 'utf8' | 'latin1';
  /** The command's timeout. It defaults to one minute, and 0 disables it. */
  timeoutMs?: number;
  signal?: AbortSignal;
  /** The command's environment. Defaults to `toolEnvironment`. */
  env?: Readonly<Record<string, string>>;
}

export const defaultTimeoutMs = 60_000;
export const maxOutputBytes = 64 * 2 ** 20;
export const toolGraceMs = 1000;

export function stopReasonOf({ stoppedBy }: LimitedProgram<unknown>, timeoutMs: number): string | undefined {
  const reason = stoppedBy();
  return reason && { timeout: `timed out after ${timeoutMs} ms`, abort: 'The operation was aborted' }[reason];
}

/**
 * Runs a command to completion without throwing on a non-zero exit code. The exit code is undefined if the
 * tool is missing.
 */
export async function tryCommand(
  command: string,
  args: readonly string[],
  {
    cwd,
    input = '',
    encoding = 'utf8',
    timeoutMs = defaultTimeoutMs,
    signal,
    env = toolEnvironment,
  }: CommandOptions = {},
): Promise<CommandOutcome> {
  const { execa } = await import('execa');
  const program = startInGroup({ timeoutMs, signal, graceMs: toolGraceMs }, (group) =>
    execa(command, args, {
      ...toolOptions,
      ...group,
      ...(cwd === undefined ? {} : { cwd }),
      env,
      input,
      encoding: 'buffer',
      stripFinalNewline: false,
      maxBuffer: maxOutputBytes,
    }),
  );
  const result = await program.child;
  const stopReason = stopReasonOf(program, timeoutMs);
  const text = (bytes: Uint8Array | undefined): string => Buffer.from(bytes ?? []).toString(encoding);
  const exitCode = stopReason !== undefined || result.isMaxBuffer ? undefined : result.exitCode;
  const cause = result.cause instanceof Error ? result.cause.message : undefined;
  const failure = stopReason ?? cause ?? `Command failed: ${[command, ...args].join(' ')}\n`;
  return {
    exitCode,
    stdout: text(result.stdout),
    stderr: text(result.stderr) || (exitCode === 0 ? '' : failure),
  };
}

/** Runs a command and returns its stdout. If it fails, throws ApiError InternalError with its stderr. */
export async function runCommand(
  command: string,
  args: readonly string[],
  options: CommandOptions = {},
): Promise<string> {
  return outputOf(command, args, await tryCommand(command, args, options));
}

/** Returns the command's stdout, or throws ApiError InternalError if the command failed. */
export function outputOf(
  command: string,
  args: readonly string[],
  { exitCode, stdout, stderr }: CommandOutcome,
): string {
  if (exitCode === 0) return stdout;
  throw new ApiError('InternalError', `${command} ${args[0] ?? ''}: ${stderr.trim() || `exit ${exitCode}`}`);
}
